"""A cursor that reads binary headers and msgpack, and returns where each value is."""

from __future__ import annotations

from straybit_faults.wire import Field, FieldClass, Form

MAX_DEPTH = 8
MAX_ITEMS = 50_000
"""Number of msgpack items that one cursor reads; a node in a push-pull has eight."""

# By the first byte of an item; see msgpack's spec.md. Extension types are not used.
_TEXT_LENGTH_SIZES = {0xC4: 1, 0xC5: 2, 0xC6: 4, 0xD9: 1, 0xDA: 2, 0xDB: 4}
_ARRAY_LENGTH_SIZES = {0xDC: 2, 0xDD: 4}
_MAP_LENGTH_SIZES = {0xDE: 2, 0xDF: 4}
_SHORT_TEXTS = range(0xA0, 0xC0)
_SHORT_ARRAYS = range(0x90, 0xA0)
_SHORT_MAPS = range(0x80, 0x90)
_NUMBERS = {
    0xCA: (4, Form.FLOAT),
    0xCB: (8, Form.FLOAT),
    **{0xCC + power: (1 << power, Form.INTEGER) for power in range(4)},
    **{0xD0 + power: (1 << power, Form.SIGNED) for power in range(4)},
}
_NIL = 0xC0
_FALSE = 0xC2
TRUE = 0xC3


class TruncatedError(ValueError):
    """Raised if the data ends early. At least `needed` bytes are required in all."""

    def __init__(self, needed: int) -> None:
        super().__init__("the message ends early")
        self.needed = needed


class Cursor:
    """The position `at` in `data`, which is read up to `end`. All methods raise ValueError."""

    def __init__(self, data: bytes, at: int = 0, end: int | None = None) -> None:
        self.data = data
        self.at = at
        self.end = len(data) if end is None else end
        self._items = 0

    @property
    def left(self) -> int:
        """Return the number of unread bytes."""
        return self.end - self.at

    def peek(self, size: int = 1) -> bytes:
        """Return the next bytes, without moving on."""
        if size > self.left:
            raise TruncatedError(self.at + size)
        return self.data[self.at : self.at + size]

    def take(self, size: int) -> bytes:
        """Return the next bytes."""
        content = self.peek(size)
        self.at += size
        return content

    def field(self, name: str, size: int, cls: FieldClass = FieldClass.PAYLOAD) -> Field:
        """Return the next bytes as a field."""
        self.take(size)
        return Field(name, self.at - size, size, cls)

    def number(self, name: str, size: int, cls: FieldClass) -> Field:
        """Return the next bytes as a big-endian number."""
        self.take(size)
        return Field(name, self.at - size, size, cls, number=True)

    def skip(self, name: str, size: int) -> Field:
        """Return the next bytes as a field, even if they have not arrived yet."""
        self.at += size
        return Field(name, self.at - size, size)

    def within(self, field: Field) -> Cursor:
        """Return a cursor over the bytes of a field that was read."""
        return Cursor(self.data, field.at, field.at + (field.length or 0))

    def bytes_of(self, field: Field) -> bytes:
        """Return the content of a field that was read."""
        return self.data[field.at : field.at + (field.length or 0)]

    def integer_of(self, field: Field) -> int:
        """Return the value of an unsigned number that was read."""
        if not field.number:
            raise ValueError(f"{field.name} is not a number")
        return int.from_bytes(self.bytes_of(field))

    def text_length(self) -> int:
        """Read the head of a msgpack string, and return the length that it announces."""
        return self._length("string", _SHORT_TEXTS, _TEXT_LENGTH_SIZES)

    def map(self, prefix: str = "", depth: int = 0) -> list[Field]:
        """Read a msgpack map, and return its values, named by paths such as `Vec.0`."""
        fields = []
        for _ in range(self._length("map", _SHORT_MAPS, _MAP_LENGTH_SIZES)):
            key = name_from(self.take(self.text_length()))
            fields += self._item(prefix + key, depth + 1)
        return fields

    def _length(self, expected: str, short: range, sizes: dict[int, int]) -> int:
        (first,) = self.take(1)
        if first in short:
            return first - short.start
        if first in sizes:
            return int.from_bytes(self.take(sizes[first]))
        raise ValueError(f"a msgpack {expected} cannot begin with {first:#04x}")

    def _item(self, name: str, depth: int) -> list[Field]:
        self._items += 1
        if depth > MAX_DEPTH or self._items > MAX_ITEMS:
            raise ValueError("the message has too many values, or nests them too deeply")
        (first,) = self.peek()
        if first in _SHORT_MAPS or first in _MAP_LENGTH_SIZES:
            return self.map(f"{name}.", depth)
        if first in _SHORT_ARRAYS or first in _ARRAY_LENGTH_SIZES:
            fields = []
            for index in range(self._length("array", _SHORT_ARRAYS, _ARRAY_LENGTH_SIZES)):
                fields += self._item(f"{name}.{index}", depth + 1)
            return fields
        if first in _SHORT_TEXTS or first in _TEXT_LENGTH_SIZES:
            return [self.field(name, self.text_length())]
        return [self._scalar(name)]

    def _scalar(self, name: str) -> Field:
        start = self.at
        (first,) = self.take(1)
        if first == _NIL:
            return Field(name, self.at, 0)
        if first in (_FALSE, TRUE):
            return Field(name, start, 1, FieldClass.FLAGS, number=True)
        if first < 0x80:
            return Field(name, start, 1, number=True, form=Form.INTEGER)
        if first >= 0xE0:
            return Field(name, start, 1, number=True, form=Form.SIGNED)
        if first not in _NUMBERS:
            raise ValueError(f"memberlist uses no msgpack value that begins with {first:#04x}")
        size, form = _NUMBERS[first]
        self.take(size)
        return Field(name, start + 1, size, number=True, form=form)


def name_from(data: bytes) -> str:
    """Return a key or a node's name as text, cut off at the length of a host name."""
    return data[:255].decode(errors="replace")
