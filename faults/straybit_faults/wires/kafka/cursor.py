"""The primitive types of Kafka's protocol."""

from __future__ import annotations

from collections.abc import Iterator

from straybit_faults.wire import Field, FieldClass

MAX_VARINT_BITS = 70


class CutOffError(ValueError):
    """Raised for a field that extends beyond the bytes at hand."""


class KafkaCursor:
    """Reads `data` from the offset `at` on, and collects `fields`.

    A version `is_flexible` if it has compact lengths and tagged fields (KIP-482).
    """

    def __init__(self, data: bytes, at: int = 0, *, is_flexible: bool = False) -> None:
        self.data = data
        self.at = at
        self.is_flexible = is_flexible
        self.fields: list[Field] = []

    def take(self, size: int) -> bytes:
        """Return the next bytes."""
        if size < 0:
            raise ValueError("a field with a negative length")
        if self.at + size > len(self.data):
            raise CutOffError("a field that extends beyond its message")
        self.at += size
        return self.data[self.at - size : self.at]

    def integer(self, size: int) -> int:
        """Return a signed integer of `size` bytes."""
        return int.from_bytes(self.take(size), signed=True)

    def number(self, name: str, size: int, cls: FieldClass) -> int:
        """Return an integer, and add it as a field."""
        value = self.integer(size)
        self.fields.append(Field(name, self.at - size, size, cls, number=True))
        return value

    def varint(self) -> int:
        """Return an unsigned integer of variable length."""
        value = 0
        for shift in range(0, MAX_VARINT_BITS, 7):
            byte = self.take(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        raise ValueError("a number that is too long")

    def zigzag(self) -> int:
        """Return a signed integer of variable length."""
        value = self.varint()
        return (value >> 1) ^ -(value & 1)

    def length(self, size: int = 4) -> int:
        """Return the length of a text, of bytes or of an array; 0 if that is null."""
        return max(0, self.varint() - 1 if self.is_flexible else self.integer(size))

    def text(self) -> str:
        """Return a string."""
        return self.take(self.length(2)).decode(errors="backslashreplace")

    def skip_tags(self) -> None:
        """Skip the tagged fields at the end of a structure."""
        for _ in range(self.varint() if self.is_flexible else 0):
            self.varint()
            self.take(self.varint())

    def items(self) -> Iterator[int]:
        """Yield the number of each structure in an array, from 1. The caller reads its fields."""
        for index in range(self.length()):
            yield index + 1
            self.skip_tags()
