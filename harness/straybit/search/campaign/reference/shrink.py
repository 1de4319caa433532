"""Shrink a trial to the fewest nodes, bits and steps that still give the same outcome.

Try one dimension after another, the largest reduction first,
until no smaller trial has the same outcome.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Iterator

import msgspec

from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.quoting import gate
from straybit.search.campaign.spec import TrialSpec
from straybit.targets.command_trials import parse_event
from straybit.targets.reference.settings import format_defences
from straybit_faults.flip import FieldAim, Flip, Link

MAX_TRIALS = 500
MAX_CANDIDATE_BITS = 3
"""A candidate keeps at most this many of a flip's bits; more are rarely needed."""
MAX_REASON_LENGTH = 70
_MEMBER_PREFIX = "gossip-"


class NothingToShrinkError(ValueError):
    """The original trial is INVALID."""


class ShrinkResult(msgspec.Struct, frozen=True, omit_defaults=True):
    """The smallest trial found, and its record.

    `played` is the number of trials that were run.
    `untried` is the next candidate, if the search ran out of time.
    """

    spec: TrialSpec
    trial: Trial
    played: int
    untried: TrialSpec | None = None


def shrink(
    spec: TrialSpec,
    run_trial: Callable[[TrialSpec], Trial],
    *,
    time_s: float | None = None,
    on_step: Callable[[ShrinkResult], None] = lambda _: None,
) -> ShrinkResult:
    """Return the smallest trial with the same outcome as `spec`. Search for at most `time_s`.

    `on_step` is called with the original trial, and then with each smaller one.
    Raises NothingToShrinkError if the original trial is INVALID.
    """
    began = time.monotonic()
    original = run_trial(spec)
    if original.outcome is Outcome.INVALID:
        raise NothingToShrinkError(
            f"the trial has no verdict, and shrinking it proves nothing: {original.why}"
        )
    trial_count = 1
    best = ShrinkResult(spec, original, trial_count)
    on_step(best)

    candidates = _candidates(spec)
    while trial_count < MAX_TRIALS:
        candidate = next(candidates, None)
        if candidate is None:
            break
        if time_s is not None and time.monotonic() - began >= time_s:
            return ShrinkResult(best.spec, best.trial, trial_count, untried=candidate)
        trial = run_trial(candidate)
        trial_count += 1
        if (trial.outcome, trial.detected_by) == (original.outcome, original.detected_by):
            best = ShrinkResult(candidate, trial, trial_count)
            on_step(best)
            candidates = _candidates(candidate)
    return ShrinkResult(best.spec, best.trial, trial_count)


def _candidates(spec: TrialSpec) -> Iterator[TrialSpec]:
    """Yield smaller trials, the largest reduction first."""
    setup = spec.setup
    yield from _smaller_clusters(spec)
    if len(spec.flips) > 1:
        for flip in spec.flips:
            yield msgspec.structs.replace(spec, flips=(flip,))
    for flips in _smaller_aims(spec):
        yield msgspec.structs.replace(spec, flips=flips)
    if setup.aftershock:
        yield _replace_setup(spec, aftershock=False)
    for rounds in range(setup.rounds):
        yield _replace_setup(spec, rounds=rounds)


def _replace_setup(spec: TrialSpec, **changes: object) -> TrialSpec:
    return msgspec.structs.replace(spec, setup=msgspec.structs.replace(spec.setup, **changes))


def _smaller_clusters(spec: TrialSpec) -> Iterator[TrialSpec]:
    """Yield the same flips on fewer members, the fewest first.

    Renumber the members used by the flips from 1, so that they exist in the smaller cluster.
    """
    flips = spec.parsed()
    names: dict[str, str] = {}
    for flip in flips:
        for name in (flip.link.caller, flip.link.callee, _field_owner(flip)):
            if name.startswith(_MEMBER_PREFIX) and name not in names:
                names[name] = f"{_MEMBER_PREFIX}{len(names) + 1}"
    for nodes in range(max(2, len(names)), spec.setup.nodes):
        renamed = tuple(str(_rename_flip(flip, names)) for flip in flips)
        yield _replace_setup(msgspec.structs.replace(spec, flips=renamed), nodes=nodes)


def _field_owner(flip: Flip) -> str:
    """Return the first part of the flipped field's name: `gossip-1` for `gossip-1.version`."""
    if not isinstance(flip.aim, FieldAim):
        return ""
    return flip.aim.field.partition(".")[0]


def _rename_flip(flip: Flip, names: dict[str, str]) -> Flip:
    link = Link(names[flip.link.caller], names[flip.link.callee])
    aim = flip.aim
    if isinstance(aim, FieldAim):
        owner, dot, field = aim.field.partition(".")
        aim = msgspec.structs.replace(aim, field=f"{names.get(owner, owner)}{dot}{field}")
    return msgspec.structs.replace(flip, link=link, aim=aim)


def _smaller_aims(spec: TrialSpec) -> Iterator[tuple[str, ...]]:
    """Yield variants of the flips in which one flip is simplified.

    Try earlier messages first, then fewer bits.
    """
    aimed = [
        (index, flip, flip.aim)
        for index, flip in enumerate(spec.parsed())
        if isinstance(flip.aim, FieldAim)
    ]
    for index, flip, aim in aimed:
        for ordinal in range(aim.ordinal):
            yield _replace_aim(spec, index, flip, ordinal=ordinal)
    for index, flip, aim in aimed:
        for count in range(1, min(len(aim.bits), MAX_CANDIDATE_BITS + 1)):
            for bits in itertools.combinations(aim.bits, count):
                yield _replace_aim(spec, index, flip, bits=bits)


def _replace_aim(spec: TrialSpec, index: int, flip: Flip, **changes: object) -> tuple[str, ...]:
    changed = msgspec.structs.replace(flip, aim=msgspec.structs.replace(flip.aim, **changes))
    return (*spec.flips[:index], str(changed), *spec.flips[index + 1 :])


def format_test(shrunk: ShrinkResult) -> str:
    """Return the source of a regression test, at most 15 lines long, for the user to paste.

    For a dangerous outcome, the test asserts a safe one. Otherwise it asserts the same outcome.
    """
    spec = shrunk.spec
    trial = shrunk.trial
    setup = spec.setup
    signature = f"def test_{_test_name(spec)}"
    docstring = f'    """It ended {trial.outcome.label}: {_shorten(gate.quote(trial.why))}"""\n'
    if setup.target:
        flips = "".join(f'        Flip.parse("{flip}"),\n' for flip in spec.flips)
        imports = "Flip"
        if setup.provoke:
            imports += ", Provoke"
            flips += f"        {parse_event(setup.provoke)!r},\n        trace=True,\n"
        return (
            f"from straybit import {imports}\n\n\n"
            f"{signature}(cluster):  # pytest --straybit-target={setup.target}\n{docstring}"
            f"    with cluster.trial(\n{flips}    ):\n"
            "        pass\n"
        )

    options = [
        f"nodes={setup.nodes}",
        f'defences="{format_defences(setup.defences)}"',
        f"seed={setup.seed}",
        f"rounds={setup.rounds}",
    ]
    if not setup.aftershock:
        options.append("aftershock=False")
    if trial.outcome in DANGEROUS:
        imports = "DANGEROUS, stepped"
        condition = "trial.outcome not in DANGEROUS"
    else:
        imports = "stepped"
        condition = f'trial.outcome == "{trial.outcome}"'
    flips = "".join(f'        "{flip}",\n' for flip in spec.flips)
    return (
        f"from straybit import {imports}\n\n\n"
        f"{signature}():\n{docstring}"
        f"    trial = stepped(\n{flips}        {', '.join(options)},\n    )\n"
        f"    assert {condition}, trial.why\n"
    )


def _test_name(spec: TrialSpec) -> str:
    aim = spec.parsed()[0].aim
    if not isinstance(aim, FieldAim):
        return "flip"
    words = (aim.kind, aim.field.rpartition(".")[2], *map(str, aim.bits))
    return "_".join(words).replace("-", "_").replace(".", "_")


def _shorten(reason: str) -> str:
    if len(reason) <= MAX_REASON_LENGTH:
        return f"{reason}."
    return f"{reason[: MAX_REASON_LENGTH - 3]}..."
