"""The messages of a gRPC call in one direction.

They may share a DATA frame, or continue in the next one; pure.
See https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md, "Length-Prefixed-Message".
"""

from __future__ import annotations

from straybit_faults.wire import Field
from straybit_faults.wires.protobuf import message_fields

HEAD = 5
"""Size of what precedes a message: whether it is compressed, and its length."""

LOOKED_AT = 16_384
"""Number of bytes of a large message that are searched for fields."""


class Messages:
    """Finds out where messages begin, frame after frame."""

    def __init__(self) -> None:
        self.missing = 0  # bytes of the current message that are still to come
        self.head = b""  # the beginning of the next one, if its length is not known yet

    def skip(self, size: int) -> bool:
        """Count a frame of this size if it only continues the current message.

        Otherwise return False.
        """
        if self.missing < size:
            return False
        self.missing -= size
        return True

    def pass_over(self, data: memoryview, size: int, gap: int, count: int) -> int:
        """Count up to `count` frames of this `size`, which are `gap` bytes apart in `data`.

        Return how many.
        Stops at a frame that has only a part of a message's head,
        or in which a message both begins and ends.
        """
        while self.missing < count * size:  # a message begins in one of them
            number, place = divmod(self.missing, size)
            at = self.missing + number * gap
            length = HEAD + int.from_bytes(data[at + 1 : at + HEAD])
            if self.head or at + HEAD > len(data) or not HEAD <= size - place <= length:
                count = number
            else:
                self.missing += length
        self.missing -= count * size
        return count

    def needs(self, start: bytes, size: int) -> int:
        """Return how many bytes of a frame with this `size` are needed.

        `start` has its first 5 bytes.
        """
        is_one = (
            not self.missing
            and not self.head
            and int.from_bytes(start[1:HEAD], "big") + HEAD >= size
        )
        return min(size, LOOKED_AT) if is_one else size

    def read(self, data: bytes, size: int) -> list[Field]:
        """Return the fields in a frame with this `size`. `data` has as much of it as is needed."""
        if self.skip(size):
            return [Field("body", 0, size)] if size else []
        before, rest = len(self.head), size - len(data)
        at, data, self.head = self.missing, self.head + data, b""
        found = [Field("body", 0, at)] if at else []
        self.missing = 0
        while at + HEAD <= len(data):
            length, start = int.from_bytes(data[at + 1 : at + HEAD], "big"), at + HEAD
            if data[at] == 0:  # not compressed
                found += message_fields(data, start, start + length)
            else:
                found.append(Field("body", start, min(length, len(data) + rest - start)))
            at = min(start + length, len(data))
            self.missing = start + length - at
        if self.missing:
            self.missing -= rest
        else:
            self.head = data[at:]
        return [one.move(-before) for one in found if one.at >= before]
