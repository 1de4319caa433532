"""Shrink a trial: the fewest nodes and bits,
the earliest message and the shortest run with the same outcome.

Try one dimension after another, the largest reduction first,
until no smaller trial has the same outcome.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator

import msgspec

from straybit.campaign.spec import TrialSpec
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.targets.reference.settings import defences_word
from straybit_faults.flip import FieldAim, Flip, Link

TRIALS_MAX = 500
"""Maximum number of candidates to play."""
BITS_MAX = 3
"""Candidates have at most this many of a flip's bits:
larger combinations are rarely worse or needed.
"""
_MEMBER = "gossip-"


class Shrunk(msgspec.Struct, frozen=True):
    """The smallest trial found, its record, and the number of candidates that were played."""

    spec: TrialSpec
    trial: Trial
    played: int


def shrink(spec: TrialSpec, play: Callable[[TrialSpec], Trial]) -> Shrunk:
    """Return the smallest trial with the same outcome as `spec`.

    Raises ValueError if `spec` is INVALID.
    """
    first = play(spec)
    if first.outcome is Outcome.INVALID:
        raise ValueError(f"the trial is INVALID, and shrinking it proves nothing: {first.why}")
    best, record, played = spec, first, 1
    candidates = _candidates(best)
    while played < TRIALS_MAX and (candidate := next(candidates, None)) is not None:
        played += 1
        trial = play(candidate)
        if (trial.outcome, trial.detected_by) == (first.outcome, first.detected_by):
            best, record = candidate, trial
            candidates = _candidates(best)
    return Shrunk(best, record, played)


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
    """Yield the flips with one of them aimed at an earlier message of its kind,
    then with one of them at fewer bits.
    """
    aimed = [
        (place, flip, flip.aim)
        for place, flip in enumerate(spec.parsed())
        if isinstance(flip.aim, FieldAim)
    ]
    for place, flip, aim in aimed:
        for ordinal in range(aim.ordinal):
            yield _replace_aim(spec, place, flip, ordinal=ordinal)
    for place, flip, aim in aimed:
        for count in range(1, min(len(aim.bits), BITS_MAX + 1)):
            for bits in itertools.combinations(aim.bits, count):
                yield _replace_aim(spec, place, flip, bits=bits)


def _replace_aim(spec: TrialSpec, place: int, flip: Flip, **changes: object) -> tuple[str, ...]:
    changed = msgspec.structs.replace(flip, aim=msgspec.structs.replace(flip.aim, **changes))
    return (*spec.flips[:place], str(changed), *spec.flips[place + 1 :])


def paste(shrunk: Shrunk) -> str:
    """Return a test of at most 15 lines that fails while the outcome is dangerous,
    or once a harmless one changes.
    """
    spec, trial = shrunk.spec, shrunk.trial
    setup, name = spec.setup, _test_name(spec)
    docstring = f'    """It ended {trial.outcome}: {_shorten(trial.why)}"""\n'
    if setup.target:
        flips = "".join(f'        Flip.parse("{flip}"),\n' for flip in spec.flips)
        return (
            "from straybit import Flip\n\n\n"
            f"def test_{name}(cluster):  # pytest --straybit-target={setup.target}\n{docstring}"
            f"    with cluster.trial(\n{flips}    ):\n"
            "        pass\n"
        )
    options = [f"nodes={setup.nodes}", f'defences="{defences_word(setup.defences)}"']
    options += [f"seed={setup.seed}", f"rounds={setup.rounds}"] + (
        [] if setup.aftershock else ["aftershock=False"]
    )
    flips = "".join(f'        "{flip}",\n' for flip in spec.flips)
    dangerous = trial.outcome in DANGEROUS
    check = "trial.outcome not in DANGEROUS" if dangerous else f'trial.outcome == "{trial.outcome}"'
    names = "DANGEROUS, stepped" if dangerous else "stepped"
    return (
        f"from straybit import {names}\n\n\n"
        f"def test_{name}():\n{docstring}"
        f"    trial = stepped(\n{flips}        {', '.join(options)},\n    )\n"
        f"    assert {check}, trial.why\n"
    )


def _test_name(spec: TrialSpec) -> str:
    aim = spec.parsed()[0].aim
    words = (
        (aim.kind, aim.field.rpartition(".")[2], *map(str, aim.bits))
        if isinstance(aim, FieldAim)
        else ("flip",)
    )
    return "_".join(word.replace("-", "_").replace(".", "_") for word in words)


def _shorten(why: str) -> str:
    return f"{why}." if len(why) <= 70 else f"{why[:67]}..."
