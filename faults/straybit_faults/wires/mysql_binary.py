"""Where the values of prepared statements are, which MySQL sends in binary form; pure.

See https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_binary_resultset.html.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit_faults.numbers import Form, read_number, size_of
from straybit_faults.wire import Field, FieldClass

Column = tuple[str, int]
"""The name of a value, and its type with the flag `UNSIGNED`."""

UNSIGNED = 0x8000

_SIZES = {1: 1, 2: 2, 13: 2, 3: 4, 9: 4, 4: 4, 8: 8, 5: 8, 6: 0}
"""Sizes of numbers, by type; other values begin with their length."""

_FLOATS = frozenset({4, 5})
_TIMES = frozenset({7, 10, 11, 12})


def values_in_row(data: bytes, at: int, columns: Sequence[Column]) -> Iterator[Field]:
    """Yield the values of a row; `data` begins at `at`, with a bit for each value that is missing, after two others."""
    start = (len(columns) + 9) // 8
    return _values(data, start, int.from_bytes(data[:start], "little") >> 2, at, columns)


def params_in(data: bytes, at: int, known: Sequence[Column], named: bool) -> tuple[Sequence[Column], Iterator[Field]]:
    """Return the types of parameters, which a client only sends the first time, and the parameters.

    If they are `named`, their number comes first, each type has a name, and query attributes may follow them.
    """
    count, place = _length(data, 0) if named else (len(known), 0)
    start = place + (count + 7) // 8 + 1
    missing = int.from_bytes(data[place : start - 1], "little")
    if data[start - 1 : start] == b"\1":
        types = []
        for number in range(1, count + 1):
            types.append((f"param{number}", int.from_bytes(data[start : start + 2], "little")))
            start = sum(_length(data, start + 2)) if named else start + 2
        known = types[: len(known)]
    return known, _values(data, start, missing, at, known)


def _length(data: bytes, place: int) -> tuple[int, int]:
    """Return the number at `place`, and where it ends."""
    end = place + size_of(Form.LENENC, data[place : place + 1])
    return int(read_number(data[place:end], Form.LENENC) or 0), end


def _values(data: bytes, place: int, missing: int, at: int, columns: Sequence[Column]) -> Iterator[Field]:
    for number, (name, type_) in enumerate(columns):
        if missing >> number & 1 or place >= len(data):
            continue
        kind = type_ & 0xFF
        size = _SIZES.get(kind)
        if size is None:
            size, place = _length(data, place)
            yield Field(name, at + place, size, FieldClass.TYPE if kind in _TIMES else FieldClass.PAYLOAD)
        else:
            form = Form.FLOAT if kind in _FLOATS else Form.INTEGER if type_ & UNSIGNED else Form.SIGNED
            yield Field(name, at + place, size, form=form)
        place += size
