"""A complete message, as toxics change it and pass it on."""

from __future__ import annotations

from typing import Any, NamedTuple

import msgspec

from straybit_faults.wire import Message


class FieldPiece(NamedTuple):
    """A part of a field: `length` bytes, starting at the field's byte `first`.

    `at` is the part's offset in the message.
    """

    first: int
    at: int
    length: int


class Changed(msgspec.Struct):
    """One changed byte.

    `offset` is its position in the stream as the sender counts it, `at` its offset in the field;
    `mask` has the changed bits.
    `place` is its position in the data that is passed on, None if it is not passed on.
    """

    offset: int
    at: int
    before: int
    after: int
    mask: int
    place: int | None


class Copy:
    """The bytes of a message to pass on, and the toxics that changed them.

    All positions, including those in `runs`, refer to the original message,
    which begins at stream offset `start`.
    """

    def __init__(
        self, message: Message, data: bytes, runs: dict[str, list[FieldPiece]], *, start: int
    ) -> None:
        self.message = message
        self.original = data
        self.data = bytearray(data)
        self.runs = runs
        self.start = start
        self.carried: list[Any] = []
        """Toxics that get a receipt when this copy is sent."""
        self._removed = bytearray()

    def without_receipts(self) -> Copy:
        """Return a copy of the same bytes for which no receipts are written."""
        copy = Copy(self.message, self.original, self.runs, start=self.start)
        copy.data, copy._removed = bytearray(self.data), bytearray(self._removed)
        return copy

    def place(self, at: int) -> int | None:
        """Return the position in `data` of byte `at` of the message, None if it was removed."""
        if not self._removed:
            return at
        return None if self._removed[at] else at - self._removed.count(1, 0, at)

    def remove(self, start: int, stop: int) -> None:
        """Remove the message's bytes from `start` to `stop`."""
        self._removed = self._removed or bytearray(len(self.original))
        first, last = (at - self._removed.count(1, 0, at) for at in (start, stop))
        del self.data[first:last]
        self._removed[start:stop] = b"\1" * (stop - start)
