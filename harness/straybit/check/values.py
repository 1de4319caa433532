"""What becomes of damage in each value that the product sends or receives:
the judgement that counts; pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from enum import StrEnum

import msgspec

from straybit.capture.candidates import PlannedFlip
from straybit.check.judge import FlipResult
from straybit.check.result import Repetition

ENOUGH = 5
"""Number of flips that must all be noticed before a value counts as protected,
unless it has fewer plausible ones.
"""

MAX_FLIPS = 20
"""Maximum number of flips in a value, if they do not arrive or no test reads it again."""

LONG = 256
"""In a field of this many bytes or more, one harmless flip says nothing about the rest of it."""


class Protection(StrEnum):
    """What happens to damage in one value."""

    THROUGH = "through"
    UNCLEAR = "unclear"
    PROTECTED = "protected"


class JudgedValue(msgspec.Struct, frozen=True, kw_only=True):
    """One value in one kind of message, with its flips; `example` is the one that decides."""

    shot: PlannedFlip
    verdict: Protection
    flips: int
    example: Repetition

    @property
    def name(self) -> str:
        """Return the value's name."""
        return self.shot.value

    @property
    def noticed_by(self) -> str:
        """Return what refused the damage."""
        if self.verdict is Protection.THROUGH:
            return ""
        if self.example.evidence.is_unread:
            return "nobody, but it has a checksum and no test reads it"
        return "; ".join(self.example.evidence.noticed_by) or self.example.ending.value


def lets_through(one: Repetition) -> bool:
    """Return whether damage passed:
    nothing noticed it, or only the test did, because it knows the right value.
    """
    if not one.confirmed or one.shot.control or one.evidence.is_harmless or one.evidence.is_unread:
        return False
    return (
        one.ending in (FlipResult.PASSED, FlipResult.RETURNED, FlipResult.STORED)
        or one.evidence.is_wrong
    )


def judge_values(
    repetitions: Iterable[Repetition],
    key: Callable[[PlannedFlip], object] = lambda shot: shot.value_key,
) -> tuple[JudgedValue, ...]:
    """Judge each value that matters for the result,
    in the order in which values were first flipped.

    Flips with the same `key` count together.
    """
    found: dict[object, list[Repetition]] = defaultdict(list)
    for one in repetitions:
        is_void = one.ending is FlipResult.INVALID or one.shot.control or one.evidence.is_harmless
        if one.shot.value and not is_void:
            found[key(one.shot)].append(one)
    return tuple(_judge_value(flips) for flips in found.values())


def is_settled(flips: Sequence[Repetition]) -> bool:
    """Return whether another flip in the same value would tell nothing new."""
    if any(lets_through(one) or (one.evidence.is_harmless and _is_short(one)) for one in flips):
        return True
    return sum(map(is_telling, flips)) >= ENOUGH or len(flips) >= MAX_FLIPS


def is_telling(one: Repetition) -> bool:
    """Return whether the flip arrived, and a check had a chance to notice it."""
    return one.evidence.delivered and not one.evidence.is_unread


def _is_short(one: Repetition) -> bool:
    return one.receipt is None or (one.receipt.field_size or LONG) < LONG


def _is_check(one: Repetition, flips: int) -> bool:
    """Return whether a check noticed.

    If a subject knows no right values, whatever refuses every flip is one.
    """
    return one.evidence.by_check or (
        one.evidence.is_impartial and one.ending is FlipResult.NOTICED and flips >= ENOUGH
    )


def _judge_value(flips: Sequence[Repetition]) -> JudgedValue:
    flips = [*filter(is_telling, flips)] or flips
    through = next(filter(lets_through, flips), None)
    doubtful = next((one for one in flips if not _is_check(one, len(flips))), None)
    if through is not None:
        verdict, example = Protection.THROUGH, through
    elif doubtful is not None:
        verdict, example = Protection.UNCLEAR, doubtful
    else:
        verdict, example = Protection.PROTECTED, flips[0]
    return JudgedValue(shot=example.shot, verdict=verdict, flips=len(flips), example=example)
