"""Bulk, which a brief recording leaves out; pure.

It is content far inside a large message, or whole rows of a long result.
"""

from __future__ import annotations

from collections import deque

KEPT = 65_536
"""Number of bytes at the beginning of a large message that never count as bulk."""

MAX_PIECES = 4_096
"""Maximum number of pieces that are remembered, for example chunks of HTTP."""


class Bulk(deque[tuple[int, int, int]]):
    """Pieces of bulk in order: the stream offsets of beginning and end, and the number of rows.

    Content of a large message has 0 rows.
    """

    def __init__(self) -> None:
        super().__init__(maxlen=MAX_PIECES)

    def take(self, start: int, stop: int) -> list[tuple[int, int, int]]:
        """Return the pieces between two stream offsets, and forget everything before `stop`.

        The offsets of the pieces are relative to `start`.
        Rows are not divided, so a piece of them may end after `stop`.
        """
        found = []
        while self and self[0][0] < stop:
            first, last, rows = self.popleft()
            if rows:
                if first >= start:
                    found.append((first - start, last - start, rows))
                continue
            if last > stop:
                self.appendleft((stop, last, 0))
            if last > start:
                found.append((max(first, start) - start, min(last, stop) - start, 0))
        return found
