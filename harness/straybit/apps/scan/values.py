"""The verdict on each value, from the results of all flips in it.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from enum import StrEnum

import msgspec

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.result import Repetition
from straybit.engine.capture.candidates import PlannedFlip

FLIPS_TO_SETTLE = 5
"""Number of flips that must all be noticed before a value counts as protected.

Fewer flips suffice if the value has fewer plausible bits.
"""

MAX_FLIPS_PER_VALUE = 20
"""Maximum number of flips in a value. It applies if flips are not delivered or never read."""

MAX_INCONCLUSIVE_FLIPS = 3
"""Number of inconclusive flips after which a value is given up."""

MIN_LONG_FIELD_BYTES = 256
"""In a field of this many bytes or more, one harmless flip says nothing about the rest of it."""

_UNNOTICED = (FlipResult.PASSED, FlipResult.RETURNED, FlipResult.STORED)


class Protection(StrEnum):
    """What happens to damage in one value."""

    THROUGH = "through"
    UNCLEAR = "unclear"
    PROTECTED = "protected"


class JudgedValue(msgspec.Struct, frozen=True, kw_only=True):
    """One value in one kind of message, with its flips; `example` decided the verdict."""

    planned: PlannedFlip
    verdict: Protection
    flips: int
    example: Repetition

    @property
    def name(self) -> str:
        """The value's name."""
        return self.planned.value

    @property
    def noticed_by(self) -> str:
        """What refused the damage; empty if the value lets it through."""
        if self.verdict is Protection.THROUGH:
            return ""
        if self.example.evidence.is_unread:
            return "nobody, but it has a checksum and no test reads it"
        return "; ".join(self.example.evidence.noticed_by) or self.example.ending.value


def lets_through(repetition: Repetition) -> bool:
    """Return whether the damage went unnoticed, or was noticed only by the test."""
    evidence = repetition.evidence
    if not repetition.confirmed or repetition.planned.control:
        return False
    if evidence.is_harmless or evidence.is_unread or evidence.is_inconclusive:
        return False
    return repetition.ending in _UNNOTICED or evidence.is_wrong


def judge_values(
    repetitions: Iterable[Repetition],
    key: Callable[[PlannedFlip], object] = lambda flip: flip.value_key,
) -> tuple[JudgedValue, ...]:
    """Judge each value that matters for the result, in the order of their first flips.

    Flips with the same `key` count together.
    """
    flips_by_value: dict[object, list[Repetition]] = defaultdict(list)
    for repetition in repetitions:
        if _counts(repetition):
            flips_by_value[key(repetition.planned)].append(repetition)
    return tuple(_judge_value(flips) for flips in flips_by_value.values())


def _counts(repetition: Repetition) -> bool:
    """Return whether a flip really changed a value that the subject uses."""
    if not repetition.planned.value or repetition.planned.control:
        return False
    if repetition.evidence.is_inconclusive:
        return False
    return repetition.ending is not FlipResult.INVALID and not repetition.evidence.is_harmless


def is_settled(flips: Sequence[Repetition]) -> bool:
    """Return whether another flip in the same value would not change its verdict."""
    if any(map(lets_through, flips)):
        return True
    harmless = [flip for flip in flips if flip.evidence.is_harmless]
    telling_count = sum(map(is_telling, flips))
    if telling_count > len(harmless):
        telling_count -= len(harmless)  # the value matters, so the verdict needs harmful flips
    elif any(map(_is_in_short_field, harmless)):
        return True
    if sum(flip.evidence.is_inconclusive for flip in flips) >= MAX_INCONCLUSIVE_FLIPS:
        return True
    return telling_count >= FLIPS_TO_SETTLE or len(flips) >= MAX_FLIPS_PER_VALUE


def is_telling(repetition: Repetition) -> bool:
    """Return whether the flip arrived, and a check had a chance to notice it."""
    evidence = repetition.evidence
    return evidence.delivered and not (evidence.is_unread or evidence.is_inconclusive)


def _is_in_short_field(repetition: Repetition) -> bool:
    if repetition.receipt is None:
        return True
    size = repetition.receipt.field_size or MIN_LONG_FIELD_BYTES
    return size < MIN_LONG_FIELD_BYTES


def _is_noticed_by_check(repetition: Repetition, flip_count: int) -> bool:
    """Return whether a check noticed a flip, which is one of `flip_count` in its value."""
    if repetition.evidence.by_check:
        return True
    # A rule of the business may refuse every flip in a value, but it cannot read ciphertext.
    is_noticed = repetition.ending is FlipResult.NOTICED
    return repetition.evidence.is_ciphertext and is_noticed and flip_count >= FLIPS_TO_SETTLE


def _judge_value(flips: Sequence[Repetition]) -> JudgedValue:
    # Unread flips count only if there are no other flips.
    flips = [flip for flip in flips if is_telling(flip)] or flips

    def judged(verdict: Protection, example: Repetition) -> JudgedValue:
        return JudgedValue(
            planned=example.planned, verdict=verdict, flips=len(flips), example=example
        )

    for flip in flips:
        if lets_through(flip):
            return judged(Protection.THROUGH, flip)
    for flip in flips:
        if not _is_noticed_by_check(flip, len(flips)):
            return judged(Protection.UNCLEAR, flip)
    return judged(Protection.PROTECTED, flips[0])
