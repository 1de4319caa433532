"""Pure functions that locate the values in a Protocol Buffers message.

Source: https://protobuf.dev/programming-guides/encoding/

The bytes have no names, and text, bytes and nested messages look the same.
So fields are named by their numbers,
and a value that is not text counts as nested if it parses as fields.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from math import isfinite

from straybit_faults.numbers import MAX_VARINT, Form, read_number, size_of
from straybit_faults.wire import Field

MAX_FIELDS = 1_024
"""Maximum number of fields that are looked for."""

MAX_DEPTH = 16
"""Maximum depth of nested messages."""

_SPACES = {ord(one): " " for one in "\t\r\n"}

LOOKED_AT = 256
"""Number of bytes that decide whether a field is text."""

_HEAD = 5 + MAX_VARINT
"""Maximum size of a tag with its number or length."""

_FIXED = {1: 8, 5: 4}
_LARGEST = 1e15
"""Numbers of 8 or 4 bytes count as floats if that gives a plausible magnitude,
otherwise as integers.
"""


def message_fields(data: bytes, at: int, stop: int) -> list[Field]:
    """Return the first fields of a message.

    If it has another format, return all of it as `body`.
    """
    try:
        return [*islice(fields_in(data, at, stop), MAX_FIELDS)]
    except ValueError:
        return [Field("body", at, min(stop, len(data)) - at)]


def fields_in(
    data: bytes, at: int, stop: int, path: str = "field.", depth: int = 0
) -> Iterator[Field]:
    """Yield the fields between `at` and `stop`, such as `field.3` and `field.4.1`.

    The end may be missing.
    Raises ValueError if this is not a message.
    """
    last = (
        stop if stop <= len(data) else len(data) - _HEAD
    )  # a number that is cut off cannot be read
    while at < last:
        tag, at = read_varint(data, at)
        name, kind = f"{path}{tag >> 3}", tag & 7
        if not tag >> 3:
            raise ValueError("a field with the number 0")
        if kind == 0:
            _, end = read_varint(data, at)
            yield Field(name, at, end - at, form=Form.VARINT)
        elif kind in _FIXED:
            end = at + _FIXED[kind]
            yield Field(name, at, end - at, form=_form(data[at:end]))
        elif kind == 2:
            length, at = read_varint(data, at)
            if length < 0:  # it would lead back to earlier fields, without end
                raise ValueError(f"field {tag >> 3} has a negative length")
            end = at + length
            yield from _nested(data, at, end, f"{name}.", depth) or [
                Field(name, at, min(length, len(data) - at))
            ]
        else:
            raise ValueError(f"type {kind} of field {tag >> 3}")
        if end > stop:
            raise ValueError(f"field {tag >> 3} ends outside of its message")
        at = end


def _nested(data: bytes, at: int, stop: int, path: str, depth: int) -> list[Field]:
    """Return the fields of a nested message; none if these bytes are text or something else."""
    if depth >= MAX_DEPTH or _is_text(data[at : min(stop, at + LOOKED_AT)]):
        return []
    try:
        return [*fields_in(data, at, stop, path, depth + 1)]
    except ValueError:
        return []


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Return the number at `at`, and where it ends. Raises ValueError."""
    size = size_of(Form.VARINT, data[at : at + MAX_VARINT])
    if not size:
        raise ValueError("a number without an end")
    return int(read_number(data[at : at + size], Form.VARINT) or 0), at + size


def _form(data: bytes) -> Form:
    value = read_number(data, Form.FLOAT, little=True) if len(data) in (4, 8) else None
    usual = (
        value is not None
        and isfinite(value)
        and (value == 0 or 1 / _LARGEST < abs(value) < _LARGEST)
    )
    return Form.FLOAT if usual else Form.SIGNED


def _is_text(data: bytes) -> bool:
    if data.startswith(b"\n"):  # more likely the tag of field 1
        return False
    try:
        return data.decode().translate(_SPACES).isprintable()
    except UnicodeDecodeError as error:
        return error.start > LOOKED_AT - 4  # the last character is cut
