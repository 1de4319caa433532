"""Choose the bits to flip in one place of a value.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import zip_longest
from random import Random

from straybit_faults.values.flips import to_decimal

MAX_FLIPS_PER_PLACE = 12
"""A hop is protected if this many flips are noticed, or all plausible ones if there are fewer."""

ALWAYS_SMALLEST = 2
"""Number of the smallest changes that are tried with every seed."""

LOWEST_AT = 2
"""The lowest number is tried after this many flips: the largest changes may all be increases."""

PlausibleFlip = tuple[int, str]
"""A bit, and what the value becomes when it is flipped."""


def choose_flips(plausible: Sequence[PlausibleFlip], seed: int = 0) -> list[PlausibleFlip]:
    """Return large changes, then small ones. `plausible` must be sorted with the largest first.

    A range check misses the small changes, so it cannot be mistaken for a checksum.
    Seed 0 takes the largest and the smallest. Other seeds draw from each half at random.
    """
    per_half = MAX_FLIPS_PER_PLACE // 2
    middle = max(per_half, len(plausible) // 2)
    large = list(plausible[:middle])
    small = list(plausible[middle:])
    if seed:
        random = Random(seed)
        random.shuffle(large)
        drawn = small[:-ALWAYS_SMALLEST]
        random.shuffle(drawn)
        small[:-ALWAYS_SMALLEST] = drawn
    return large[:per_half] + small[-per_half:]


def order_flips(
    plausible: Sequence[PlausibleFlip], seed: int, is_left_over: Callable[[str], bool]
) -> list[PlausibleFlip]:
    """Return the flips to try: the largest change, the smallest, the second largest, and so on.

    Wrong values that earlier flips have left behind come last. A single flip is tried twice.
    """
    fresh: list[PlausibleFlip] = []
    stale: list[PlausibleFlip] = []
    for flip in choose_flips(plausible, seed):
        (stale if is_left_over(flip[1]) else fresh).append(flip)
    ordered = [*_from_both_ends(fresh), *_from_both_ends(stale)]
    numbers = {flip: number for flip in fresh if (number := to_decimal(flip[1])) is not None}
    lowest = min(numbers, key=numbers.__getitem__, default=None)
    if lowest is not None and ordered.index(lowest) > LOWEST_AT:
        ordered.remove(lowest)
        ordered.insert(LOWEST_AT, lowest)
    return ordered * 2 if len(ordered) == 1 else ordered


def _from_both_ends(flips: list[PlausibleFlip]) -> list[PlausibleFlip]:
    middle = (len(flips) + 1) // 2
    pairs = zip_longest(flips[:middle], reversed(flips[middle:]))
    return [flip for pair in pairs for flip in pair if flip is not None]
