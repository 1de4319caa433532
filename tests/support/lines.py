"""What tests of an editor share:
a line without sockets, whose clock a test moves, and choices read from bytes.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable
from typing import Any

from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


class Timer:
    """A callback of the line's own clock."""

    def __init__(self, callback: Callable[[], None]) -> None:
        self.callback: Callable[[], None] | None = callback

    def cancel(self) -> None:
        self.callback = None


class Line:
    """What an editor works on, and what it hands its bytes to:
    no sockets, and a clock that a test moves.
    """

    number = 0
    accepted = 0
    closing = False

    def __init__(self, direction: Direction = Direction.UP) -> None:
        self.direction = direction
        self.out = bytearray()
        self.watched: list[tuple[int, Receipt]] = []
        self.time = 0.0
        self.timers: list[tuple[float, int, Timer]] = []

    def now(self) -> float:
        return self.time

    def at(self, when: float, callback: Callable[[], None]) -> Timer:
        timer = Timer(callback)
        heapq.heappush(self.timers, (when, len(self.timers), timer))
        return timer

    def later(self, callback: Callable[[], None]) -> None:
        self.at(self.time, callback)

    def wait(self, seconds: float) -> None:
        """Let time pass, and timers fire."""
        self.time += seconds
        while self.timers and self.timers[0][0] <= self.time:
            timer = heapq.heappop(self.timers)[2]
            if timer.callback is not None:
                timer.callback()

    def add(self, offset: int, receipt: Receipt) -> None:
        self.watched.append((offset, receipt))

    def push(self, data: Any) -> None:
        self.out += data

    def end(self) -> None:
        pass


class Choices:
    """Decisions read from bytes: Hypothesis draws them at once, and still finds a short example."""

    def __init__(self, data: bytes) -> None:
        self.left = iter(data)

    def below(self, limit: int) -> int:
        return next(self.left, 0) % limit

    def of(self, options: Any) -> Any:
        return options[self.below(len(options))]
