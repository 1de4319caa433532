"""A stage that holds bytes back and passes them on later, in order."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import deque
from typing import TypeVar

from straybit_faults.toxics.base import Armed, Stage, Toxic, ToxicLine

T = TypeVar("T", bound=Toxic)


class HoldingStage(Stage[T], ABC):
    """The base class of such stages.

    Subclasses implement `advance`, which decides which bytes are due.
    """

    def __init__(self, armed: Armed[T], line: ToxicLine) -> None:
        super().__init__(armed, line)
        self.queue: deque[memoryview] = deque()
        self.ended = False

    @abstractmethod
    def advance(self) -> float | None:
        """Pass on the bytes that are due.

        Return when to call this again, or None to wait for more bytes or an update.
        """

    def hand_on(self, most: int) -> int:
        """Pass on up to `most` of the oldest bytes and return their number."""
        passed = 0
        while self.queue and passed < most:
            piece = self.queue.popleft()
            part, rest = piece[: most - passed], piece[most - passed :]
            if rest:
                self.queue.appendleft(rest)
            passed += len(part)
            self.line.held -= len(part)
            self.next.push(part)
        return passed

    def take(self, data: bytes | bytearray | memoryview) -> None:
        """Hold the bytes back until they are due."""
        self.queue.append(memoryview(bytes(data)))
        self.line.held += len(data)
        if self.timer is None:
            self._advance()

    def end(self) -> None:
        """Pass on the end of the stream after the last byte."""
        self.ended = True
        self._end_if_empty()

    def update(self) -> None:
        """Apply the new attributes from now on."""
        self.drop()
        self._advance()

    def release(self) -> None:
        """Pass on everything immediately."""
        self.drop()
        if self.queue:
            self.hand_on(self.line.held)
            self._end_if_empty()

    def _advance(self) -> None:
        if self.queue:
            when = self.advance()
            self.timer = None if when is None else self.line.at(when, self._wake)
            self._end_if_empty()

    def _end_if_empty(self) -> None:
        if self.ended and not self.queue:
            self.next.end()

    def _wake(self) -> None:
        self.timer = None
        self._advance()
        self.line.resume()
