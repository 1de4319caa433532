"""The values in PostgreSQL's messages, and the types of those in binary format.

A value in binary format does not show its type. The types of parameters come from `parse` or
`parameter_description`, those of columns from `row_description`, and the formats from `bind`.
Lists of types and formats are kept as they were sent, and only read when fields are needed.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator, Mapping, Sequence

import msgspec

from straybit_faults.about import Value, WholeMessage, whole
from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.sql import data_in_sql

_FIXED = {
    20: ("int-be", 8),
    21: ("int-be", 2),
    23: ("int-be", 4),
    700: ("float-be", 4),
    701: ("float-be", 8),
    1082: ("pg-date", 4),
    1114: ("pg-timestamp", 8),
    1184: ("pg-timestamp", 8),
    2950: ("uuid", 16),
}
"""The encoding and the size of types, by their numbers in the catalogue `pg_type`."""
_NUMERIC = 1700
_JSONB = 3802

_TYPE_NAMES = {
    b"bigint": 20,
    b"int8": 20,
    b"smallint": 21,
    b"int2": 21,
    b"integer": 23,
    b"int": 23,
    b"int4": 23,
    b"real": 700,
    b"float4": 700,
    b"double precision": 701,
    b"float": 701,
    b"float8": 701,
    b"date": 1082,
    b"timestamp": 1114,
    b"timestamptz": 1184,
    b"numeric": _NUMERIC,
    b"decimal": _NUMERIC,
    b"uuid": 2950,
    b"jsonb": _JSONB,
}
_CAST = re.compile(
    rb"\$([1-9]\d{,2})::(%s)\b(?!(?:\([\d, ]{,16}\))?\[)" % b"|".join(_TYPE_NAMES), re.IGNORECASE
)
"""Matches a parameter with a cast to one of these types, but not to an array of it."""

_VERSIONED = b"jsonb"
"""The context of a field whose text follows a version byte."""
_BINARY = b"\0\1"
_MAX_GUESSED_DIGITS = 16


def add_cast_types(types: bytes, sql: bytes) -> bytes:
    """Return the types of parameters, with the unknown ones taken from casts such as `$1::int`."""
    known = bytearray(types)
    for cast in _CAST.finditer(sql):
        stop = 4 * int(cast[1])
        known += bytes(max(0, stop - len(known)))
        if not any(known[stop - 4 : stop]):
            known[stop - 4 : stop] = _TYPE_NAMES[cast[2].lower()].to_bytes(4)
    return bytes(known)


def label_values(
    fields: Sequence[Field], types: bytes, formats: bytes, names: Mapping[str, str] = {}
) -> Iterator[Field]:
    """Yield the fields of a `bind` or a `data_row`, with the encodings and labels of its values.

    `types` has four bytes for each value. `formats` has two for each, two for all, or none.
    """
    index = 0
    previous = ""
    for field in fields:
        is_value = field.cls is FieldClass.PAYLOAD and previous == f"{field.name}.length"
        previous = field.name
        if not is_value:
            yield field
            continue
        format_ = formats if len(formats) == 2 else formats[2 * index : 2 * index + 2]
        type_ = int.from_bytes(types[4 * index : 4 * index + 4])
        index += 1
        labelled = _with_encoding(field, type_) if format_ == _BINARY else field
        if field.name in names:
            labelled = msgspec.structs.replace(labelled, label=names[field.name])
        yield labelled


def _with_encoding(field: Field, type_: int) -> Field:
    encoding, size = _FIXED.get(type_, ("", None))
    if encoding and field.length == size:
        return msgspec.structs.replace(field, encoding=encoding)
    if type_ == _NUMERIC and field.length:
        return msgspec.structs.replace(field, encoding="pg-numeric")
    if type_ == _JSONB and field.length:
        return msgspec.structs.replace(field, context=_VERSIONED)
    return field


def data_in_postgres(message: WholeMessage) -> Iterator[Value]:
    """Yield the values of rows, parameters, literals, copied data and notifications."""
    if message.kind == "notification_response":
        for field in message.fields:
            if field.name in ("channel", "payload"):
                yield whole(message, field, field.name)
        return
    may_be_binary = message.kind in ("bind", "data_row")
    for value in data_in_sql(message, standard=True):
        if value.context == _VERSIONED:
            yield msgspec.structs.replace(
                value, at=value.at + 1, length=value.length - 1, context=b""
            )
        elif may_be_binary and not value.encoding and _is_numeric(message.data, value):
            yield msgspec.structs.replace(value, encoding="pg-numeric")
        else:
            yield value


def _is_numeric(data: bytes, value: Value) -> bool:
    """Return whether a value has exactly the layout of a binary NUMERIC other than 0.

    The type is unknown if it is a domain, or if nobody asked the server to describe the statement.
    Text cannot be mistaken for this layout, because it has no zero bytes.
    """
    count, odd = divmod(value.length - 8, 2)
    if odd or not 0 < count <= _MAX_GUESSED_DIGITS or value.at + value.length > len(data):
        return False
    announced, weight, sign, scale, *digits = struct.unpack_from(f">HhHH{count}H", data, value.at)
    return bool(
        announced == count
        and sign in (0, 0x4000)
        and abs(weight) <= _MAX_GUESSED_DIGITS
        and scale <= 4 * _MAX_GUESSED_DIGITS
        and max(digits) in range(1, 10_000)
    )
