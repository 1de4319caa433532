"""Choose the bits that a check flips, and their order, from the seed.

This module does no I/O.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence
from itertools import islice

import msgspec

from straybit.apps.scan.tails import flips_in_tail
from straybit.engine.capture.candidates import Candidate, MovingValue, PlannedFlip, ValueKey
from straybit_faults.values import Leaf, plausible_bits

MAX_PLACES = 100
"""Maximum number of places of one value that are flipped, such as the prices in a long list."""

MAX_BITS = 10
"""Maximum number of bits that are flipped in each place."""

MAX_CHOICES = 500
"""Number of the proxy's plausible flips from which those by path are drawn."""

LARGEST_CHANGE = 0
"""The first choice of a flip by path. It is the least likely to be lost in rounding."""

_Place = tuple[Candidate, Leaf | MovingValue]


def draw(
    targets: Sequence[Candidate],
    seed: int,
    *,
    is_settled: Callable[[ValueKey], bool] = lambda _: False,
    control: bool = False,
    reaches_tails: bool = False,
) -> Iterator[PlannedFlip]:
    """Yield plausible flips in rounds, with one flip in each value that is not settled yet.

    The order within a round is random. The rounds end when every value is settled,
    or has no plausible bits left. For `reaches_tails`, see `tails`.
    """
    rng = random.Random(seed)
    places_by_value: dict[ValueKey, list[_Place]] = {}
    for candidate in sorted(targets, key=lambda candidate: candidate.key):
        for value in candidate.values:
            key = (*candidate.row, value.name)
            places_by_value.setdefault(key, []).append((candidate, value))
        for moving in candidate.moving:
            key = (*candidate.row, moving.leaf.name)
            places_by_value.setdefault(key, []).append((candidate, moving))

    remaining = {}
    for key, places in sorted(places_by_value.items()):
        chosen_places = rng.sample(places, min(len(places), MAX_PLACES))
        remaining[key] = _choose_flips(chosen_places, rng)
        if reaches_tails:
            remaining[key] = _with_tail(remaining[key], chosen_places, rng)

    while remaining:
        for key in rng.sample(list(remaining), len(remaining)):
            flip = None if is_settled(key) else next(remaining[key], None)
            if flip is None:
                del remaining[key]
                continue
            yield msgspec.structs.replace(flip, control=control)


def _with_tail(
    flips: Iterator[PlannedFlip], places: Sequence[_Place], rng: random.Random
) -> Iterator[PlannedFlip]:
    """Yield the first flip, then those in the tail of one long place, and then the others."""
    yield from islice(flips, 1)
    for candidate, value in places:
        if isinstance(value, Leaf) and (tail := flips_in_tail(candidate, value, rng)):
            yield from tail
            break
    yield from flips


def _choose_flips(places: Sequence[_Place], rng: random.Random) -> Iterator[PlannedFlip]:
    """Yield plausible flips of a value: one in each of its places, then a second one, and so on."""
    remaining: list[list[PlannedFlip]] = []
    for candidate, value in places:
        if flips := _flips_in(candidate, value, rng):
            yield flips.pop()
            remaining.append(flips)
    for index in range(MAX_BITS):
        for flips in remaining:
            if index < len(flips):
                yield flips[index]


def _flips_in(
    candidate: Candidate, value: Leaf | MovingValue, rng: random.Random
) -> list[PlannedFlip]:
    """Return the flips in one place. The last of them is tried first."""
    if isinstance(value, MovingValue):
        bits = list(islice(plausible_bits(candidate.sent, value.leaf), MAX_CHOICES))
        if not bits:
            return []
        others = rng.sample(range(1, len(bits)), min(len(bits), MAX_BITS) - 1)
        return [
            candidate.flip_by_path(value, choice, bits[choice], control=False)
            for choice in (*others, LARGEST_CHANGE)
        ]
    plausible = list(plausible_bits(candidate.sent, value))
    bits = rng.sample(plausible, min(len(plausible), MAX_BITS))
    return [candidate.flip_at(value.field, bit, value.name, control=False) for bit in bits]
