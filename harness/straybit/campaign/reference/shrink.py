"""Shrink a trial to the fewest nodes, bits and steps that still give the same outcome.

Try one dimension after another, the largest reduction first,
until no smaller trial has the same outcome.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Iterator

import msgspec

from straybit.campaign.spec import TrialSpec
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.quoting import gate
from straybit.targets.reference.settings import format_defences
from straybit_faults.flip import FieldAim, Flip, Link

MAX_TRIALS = 500
MAX_CANDIDATE_BITS = 3
"""A candidate keeps at most this many of a flip's bits; more are rarely needed."""
MAX_REASON_LENGTH = 70
_MEMBER = "gossip-"


class NothingToShrinkError(ValueError):
    """The original trial is INVALID."""


class ShrinkResult(msgspec.Struct, frozen=True, omit_defaults=True):
    """The smallest trial found, its record, and the number of trials that were played.

    `untried` is the next candidate, if the search ran out of time.
    """

    spec: TrialSpec
    trial: Trial
    played: int
    untried: TrialSpec | None = None


def shrink(
    spec: TrialSpec,
    play: Callable[[TrialSpec], Trial],
    *,
    time_s: float | None = None,
    on_step: Callable[[ShrinkResult], None] = lambda _: None,
) -> ShrinkResult:
    """Return the smallest trial with the same outcome as `spec` that is found within `time_s`.

    `on_step` gets the original trial, and then each smaller one.
    Raises NothingToShrinkError.
    """
    began = time.monotonic()
    original = play(spec)
    if original.outcome is Outcome.INVALID:
        raise NothingToShrinkError(
            f"the trial is INVALID, and shrinking it proves nothing: {original.why}"
        )
    played = 1
    best = ShrinkResult(spec, original, played)
    on_step(best)

    candidates = _candidates(spec)
    while played < MAX_TRIALS:
        candidate = next(candidates, None)
        if candidate is None:
            break
        if time_s is not None and time.monotonic() - began >= time_s:
            return ShrinkResult(best.spec, best.trial, played, untried=candidate)
        trial = play(candidate)
        played += 1
        if (trial.outcome, trial.detected_by) == (original.outcome, original.detected_by):
            best = ShrinkResult(candidate, trial, played)
            on_step(best)
            candidates = _candidates(candidate)
    return ShrinkResult(best.spec, best.trial, played)


def _candidates(spec: TrialSpec) -> Iterator[TrialSpec]:
    """Yield smaller trials, the largest reduction first."""
    setup = spec.setup
    yield from _smaller_clusters(spec)
    single = [(flip,) for flip in spec.flips] if len(spec.flips) > 1 else []
    for flips in (*single, *_smaller_aims(spec)):
        yield msgspec.structs.replace(spec, flips=flips)
    if setup.aftershock:
        yield _replace_setup(spec, aftershock=False)
    for rounds in range(setup.rounds):
        yield _replace_setup(spec, rounds=rounds)


def _replace_setup(spec: TrialSpec, **changes: object) -> TrialSpec:
    return msgspec.structs.replace(spec, setup=msgspec.structs.replace(spec.setup, **changes))


def _smaller_clusters(spec: TrialSpec) -> Iterator[TrialSpec]:
    """Yield the same flips on fewer members, the fewest first.

    The members that they name are numbered from 1.
    """
    flips = spec.parsed()
    names: dict[str, str] = {}
    for flip in flips:
        owner = flip.aim.field.partition(".")[0] if isinstance(flip.aim, FieldAim) else ""
        for name in (flip.link.caller, flip.link.callee, owner):
            if name.startswith(_MEMBER) and name not in names:
                names[name] = f"{_MEMBER}{len(names) + 1}"
    for nodes in range(max(2, len(names)), spec.setup.nodes):
        renamed = tuple(str(_rename_flip(flip, names)) for flip in flips)
        yield _replace_setup(msgspec.structs.replace(spec, flips=renamed), nodes=nodes)


def _rename_flip(flip: Flip, names: dict[str, str]) -> Flip:
    link = Link(names[flip.link.caller], names[flip.link.callee])
    aim = flip.aim
    if isinstance(aim, FieldAim):
        owner, dot, field = aim.field.partition(".")
        aim = msgspec.structs.replace(aim, field=f"{names.get(owner, owner)}{dot}{field}")
    return msgspec.structs.replace(flip, link=link, aim=aim)


def _smaller_aims(spec: TrialSpec) -> Iterator[tuple[str, ...]]:
    """Yield the flips with one aimed at an earlier message, and then with one at fewer bits."""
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


def paste(shrunk: ShrinkResult) -> str:
    """Return the source of a test of at most 15 lines.

    The test fails while the outcome is dangerous, or once a harmless outcome changes.
    """
    spec = shrunk.spec
    trial = shrunk.trial
    setup = spec.setup
    signature = f"def test_{_test_name(spec)}"
    docstring = f'    """It ended {trial.outcome}: {_shorten(gate.quote(trial.why))}"""\n'
    if setup.target:
        flips = "".join(f'        Flip.parse("{flip}"),\n' for flip in spec.flips)
        return (
            "from straybit import Flip\n\n\n"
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


def _shorten(why: str) -> str:
    if len(why) <= MAX_REASON_LENGTH:
        return f"{why}."
    return f"{why[: MAX_REASON_LENGTH - 3]}..."
