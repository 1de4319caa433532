"""The result of a check: what was flipped and what happened, with everything that reports need."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.check.plan import Candidate
from straybit.check.repetition import Repetition


class Skipped(msgspec.Struct, frozen=True):
    """A subject that is not repeated, or no longer, and why."""

    subject: str
    why: str


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a check.

    `began` is on the monotonic clock, like the times of receipts.
    `ignored` names what is not compared, because it differs between unharmed runs.
    `left_nothing` has the subjects that leave nothing behind that can be compared.
    `command` has the arguments of `straybit check`; it is empty for tests.
    `options` are the pytest options without which a repeated flip may end differently.
    """

    seed: int
    began: float = 0.0
    targets: tuple[Candidate, ...]
    repetitions: tuple[Repetition, ...]
    skipped: tuple[Skipped, ...] = ()
    not_reached: tuple[str, ...] = ()
    has_state: bool = False
    ignored: tuple[str, ...] = ()
    left_nothing: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    options: tuple[str, ...] = ()


def merge(results: Sequence[Result]) -> Result:
    """Add up the results of several processes, at least one."""
    return Result(
        seed=results[0].seed,
        began=min(result.began for result in results),
        targets=tuple(target for result in results for target in result.targets),
        repetitions=tuple(one for result in results for one in result.repetitions),
        skipped=tuple(skipped for result in results for skipped in result.skipped),
        not_reached=tuple(sorted({kind for result in results for kind in result.not_reached})),
        has_state=any(result.has_state for result in results),
        ignored=tuple(dict.fromkeys(text for result in results for text in result.ignored)),
        left_nothing=tuple(subject for result in results for subject in result.left_nothing),
    )
