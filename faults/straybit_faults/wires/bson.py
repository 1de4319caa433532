"""Where the values in BSON are (https://bsonspec.org/spec.html); pure."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from straybit_faults.numbers import Form
from straybit_faults.wire import Field, FieldClass

MAX_DEPTH = 32
"""Maximum depth of nested documents."""

MAX_PATH = 4_096
"""Maximum length of a value's path."""

_SIZES = {
    0x01: 8,
    0x08: 1,
    0x09: 8,
    0x10: 4,
    0x12: 8,
    0x06: 0,
    0x0A: 0,
    0xFF: 0,
    0x7F: 0,
    0x07: 12,
    0x11: 8,
    0x13: 16,
}
"""The types with a fixed size: numbers, null, ids, timestamps and decimals."""
_FORMS = {
    0x01: Form.FLOAT,
    0x08: Form.INTEGER,
    0x09: Form.SIGNED,
    0x10: Form.SIGNED,
    0x12: Form.SIGNED,
}
"""Those that are numbers; 0x08 is a boolean, and 0x09 a time in milliseconds."""

_ID = 0x07
_DECIMAL = 0x13

Classify = Callable[[str], FieldClass]


def fields_in(
    data: bytes, at: int, classify: Classify, path: str = "", depth: int = 0
) -> Iterator[Field]:
    """Yield the values of the document at `at`, named by their paths, such as `documents.0.price`.

    `classify` returns the class of a value by its path; generated ids are not data.
    The document may end early. What follows an unknown type, such as code, is left out.
    """
    return _read_document(data, at, len(data), classify, path, depth)


def _read_document(
    data: bytes, at: int, limit: int, classify: Classify, path: str, depth: int
) -> Iterator[Field]:
    """Yield the values up to `limit`: documents that overlap would take exponential time."""
    stop = min(limit, at + int.from_bytes(data[at : at + 4], "little"))
    at += 4
    while at < stop and data[at] and depth < MAX_DEPTH:
        kind, end = data[at], data.find(b"\0", at + 1, stop)
        if end < 0 or len(path) + end - at > MAX_PATH:
            return
        name = path + data[at + 1 : end].decode(errors="backslashreplace")
        at = end + 1
        length = int.from_bytes(data[at : at + 4], "little")
        if kind in _SIZES:
            size = _SIZES[kind]
            yield Field(
                name,
                at,
                size,
                FieldClass.PROTOCOL if kind == _ID else classify(name),
                form=_FORMS.get(kind),
                encoding="decimal128" if kind == _DECIMAL else "",
            )
        elif kind in (0x03, 0x04):
            size = max(5, length)
            yield from _read_document(data, at, stop, classify, f"{name}.", depth + 1)
        elif kind in (0x02, 0x0D, 0x0E):  # text, ending with a zero byte
            size = 4 + length
            yield Field(name, at + 4, max(0, length - 1), classify(name))
        elif kind == 0x05:
            size = 5 + length
            yield Field(name, at + 5, length, classify(name))
        elif kind == 0x0B:  # a regular expression and its options, each ending with a zero byte
            size = max(0, data.find(b"\0", data.find(b"\0", at, stop) + 1, stop) + 1 - at) or stop
        else:
            return
        at += size
