"""The timers of a core in one heap; outdated ones are skipped."""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count


class Timers:
    """Actions that are due at certain times. Timers are never cancelled: each says whether it is still needed."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[[float], None], Callable[[], bool]]] = []
        self._order = count()

    def add(self, at: float, action: Callable[[float], None], needed: Callable[[], bool]) -> None:
        """Call `action` with the current time when `at` is reached, provided that `needed` still returns True.

        Timers with equal times run in the order in which they were added.
        """
        heappush(self._heap, (at, next(self._order), action, needed))

    @property
    def next(self) -> float | None:
        """Return the time of the next timer that is needed, or None if there is none."""
        while self._heap:
            at, _, _, needed = self._heap[0]
            if needed():
                return at
            heappop(self._heap)
        return None

    def run(self, now: float) -> None:
        """Call the actions of all timers that are due."""
        while (at := self.next) is not None and at <= now:
            _, _, action, _ = heappop(self._heap)
            action(now)

    def clear(self) -> None:
        """Remove all timers."""
        self._heap.clear()
