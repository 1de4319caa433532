"""Bulk: content far inside a large message, which a brief recording leaves out; pure."""

from __future__ import annotations

from collections import deque

KEPT = 65_536
"""Number of bytes at the beginning of a message that never count as bulk."""

MAX_PIECES = 4_096
"""Maximum number of pieces that are remembered, for example chunks of HTTP."""


class Bulk(deque[tuple[int, int]]):
    """The stream offsets at which pieces of bulk begin and end, in order."""

    def __init__(self) -> None:
        super().__init__(maxlen=MAX_PIECES)

    def take(self, start: int, stop: int) -> list[tuple[int, int]]:
        """Return the pieces between two stream offsets, and forget everything before `stop`.

        The offsets of the pieces are relative to `start`.
        """
        found = []
        while self and self[0][0] < stop:
            first, last = self.popleft()
            if last > stop:
                self.appendleft((stop, last))
            if last > start:
                found.append((max(first, start) - start, min(last, stop) - start))
        return found
