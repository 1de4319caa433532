"""Choose the bits that a check flips, and their order, from the seed.

This module does no I/O.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterator, Sequence

from straybit.capture.candidates import Candidate, PlannedFlip, ValueKey
from straybit_faults.about import Value
from straybit_faults.values import plausible_bits

MAX_PLACES = 100
"""Maximum number of places of one value that are flipped, such as the prices in a long list."""

MAX_BITS = 10
"""Maximum number of bits that are flipped in each place."""


def draw(
    targets: Sequence[Candidate],
    seed: int,
    *,
    is_settled: Callable[[ValueKey], bool] = lambda _: False,
    control: bool = False,
) -> Iterator[PlannedFlip]:
    """Yield plausible flips in rounds, with one flip in each value that is not settled yet.

    The order within a round is random. The rounds end when every value is settled,
    or has no plausible bits left.
    """
    rng = random.Random(seed)
    places_by_value: dict[ValueKey, list[tuple[Candidate, Value]]] = {}
    for candidate in sorted(targets, key=lambda candidate: candidate.key):
        for value in candidate.values:
            key = (*candidate.row, value.name)
            places_by_value.setdefault(key, []).append((candidate, value))

    remaining = {}
    for key, places in sorted(places_by_value.items()):
        chosen_places = rng.sample(places, min(len(places), MAX_PLACES))
        remaining[key] = _choose_bits(chosen_places, rng)

    while remaining:
        for key in rng.sample(list(remaining), len(remaining)):
            choice = None if is_settled(key) else next(remaining[key], None)
            if choice is None:
                del remaining[key]
                continue
            candidate, value, bit = choice
            yield candidate.flip_at(value.field, bit, value.name, control=control)


def _choose_bits(
    places: Sequence[tuple[Candidate, Value]], rng: random.Random
) -> Iterator[tuple[Candidate, Value, int]]:
    """Yield plausible bits of a value: one in each of its places, then a second one, and so on."""
    remaining: list[tuple[Candidate, Value, list[int]]] = []
    for candidate, value in places:
        plausible = list(plausible_bits(candidate.sent, value))
        bits = rng.sample(plausible, min(len(plausible), MAX_BITS))
        if bits:
            yield candidate, value, bits.pop()
            remaining.append((candidate, value, bits))
    for index in range(MAX_BITS):
        for candidate, value, bits in remaining:
            if index < len(bits):
                yield candidate, value, bits[index]
