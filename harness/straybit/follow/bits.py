"""Choose the bits to flip in one place of a value.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

MAX_FLIPS_PER_PLACE = 12
"""A hop is protected if this many flips are noticed, or all plausible ones if there are fewer."""

ALWAYS_SMALLEST = 2
"""Number of the smallest changes that are tried with every seed."""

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
