"""The timers of a core in one heap; outdated ones are skipped."""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from heapq import heappop, heappush


class Due(IntEnum):
    """The purpose of a timer; the comments say what its number refers to."""

    ROUND = 1  # period in which ticks are on
    BEAT = 2  # period in which ticks are on
    CONNECT = 3  # job that is connecting
    ANSWER = 4  # job that waits for its peer's answer
    VERIFY = 5  # verification
    IDLE = 6  # inbound connection


class Timers:
    """`live` returns whether a (due, number) is still needed; other timers are removed without waking the core."""

    def __init__(self, live: Callable[[Due, int], bool]) -> None:
        self._live = live
        self._heap: list[tuple[float, int, Due, int]] = []
        self._seq = 0

    def add(self, at: float, due: Due, number: int) -> None:
        """Add a timer for the time `at`; timers with equal times run in the order they were added."""
        self._seq += 1
        heappush(self._heap, (at, self._seq, due, number))

    @property
    def next(self) -> float | None:
        """Return the time of the next timer, or None if there is none."""
        heap = self._heap
        while heap:
            at, _, due, number = heap[0]
            if self._live(due, number):
                return at
            heappop(heap)
        return None

    def pop(self, now: float) -> tuple[Due, int] | None:
        """Remove and return the next timer that is due and still needed."""
        at = self.next
        if at is None or at > now:
            return None
        _, _, due, number = heappop(self._heap)
        return due, number

    def clear(self) -> None:
        """Remove all timers."""
        self._heap.clear()
