"""Data from the earlier rounds of a storm, which later faults must not harm either.

Reading all of it after each round would take quadratic time, so each round reads a sample.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from straybit.chaos.workload.protocol import Workload

T = TypeVar("T")
_Place = tuple[type, str]

MAX_LAST_SAMPLES = 15
"""The last round reads a sample for each earlier one, and all data that costs nothing to read."""


class EarlierData:
    """What each kind of workload has stored in each store, oldest first."""

    def __init__(self, seed: int) -> None:
        self.is_last_round = False
        self._round_count = 0
        self._dice = random.Random(seed)
        self._first: dict[_Place, Workload[Any]] = {}
        self._data: dict[_Place, list[object]] = defaultdict(list)

    def add(self, workloads: Iterable[Workload[Any]]) -> None:
        """Remember what the workloads of a round have stored. They must have stopped."""
        self._round_count += 1
        for workload in workloads:
            place = _place_of(workload)
            self._first.setdefault(place, workload)
            self._data[place] += workload.stored()

    def hand_to(self, workloads: Iterable[Workload[Any]]) -> None:
        """Make new workloads read a sample back with their own data."""
        factor = min(self._round_count, MAX_LAST_SAMPLES) if self.is_last_round else 1
        for workload in workloads:
            place = _place_of(workload)
            if place not in self._first:
                continue
            data = self._data[place]
            if not (self.is_last_round and workload.reads_all_anyway):
                data = self._sample(data, workload.sample_size * factor)
            workload.adopt(data, self._first[place])

    def _sample(self, items: Sequence[T], size: int) -> list[T]:
        """Take one from each of `size` equal parts, so that every age is there."""
        if len(items) <= size:
            return list(items)
        bounds = [len(items) * part // size for part in range(size + 1)]
        return [items[self._dice.randrange(*bounds[part : part + 2])] for part in range(size)]


def _place_of(workload: Workload[Any]) -> _Place:
    return type(workload), workload.layout.name
