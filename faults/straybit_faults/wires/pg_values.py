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
from straybit_faults.wires.pg_arrays import MAX_READ_BYTES, BinaryArray, read_array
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
_BYTEA = 17
_PLAIN_TYPES = frozenset({16, _BYTEA, 18, 19, 25, 114, 142, 1042, 1043, _JSONB})
"""Types whose binary format needs no decoding: bool, bytea, the texts, json, xml and jsonb."""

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

_LONG_ARRAY = f"unread: it follows the first {MAX_READ_BYTES // 1024} KiB of an array"
_WITH_TYPES = ("bind", "data_row")
_NOT_TEXT = re.compile(r"[\x00-\x08\x0e-\x1f\ufffd]")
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
    """Return a field in binary format with its encoding, or else with its type as context."""
    if encoding := _encoding_of(type_, field.length or 0):
        return msgspec.structs.replace(field, encoding=encoding)
    return msgspec.structs.replace(field, context=type_.to_bytes(4))


def _encoding_of(type_: int, length: int) -> str:
    if type_ == _NUMERIC and length:
        return "pg-numeric"
    encoding, size = _FIXED.get(type_, ("", None))
    return encoding if length == size else ""


def data_in_postgres(message: WholeMessage) -> Iterator[Value]:
    """Yield the values of rows, parameters, literals, copied data and notifications.

    Each element of a binary array is a value with the array's name.
    """
    if message.kind == "notification_response":
        for field in message.fields:
            if field.name in ("channel", "payload"):
                yield whole(message, field, field.name)
    elif message.kind in _WITH_TYPES:
        for value, _ in _typed_values(message):
            yield value
    else:
        yield from data_in_sql(message, standard=True)


def unread_in_postgres(message: WholeMessage) -> Iterator[str]:
    """Yield a reason for each value in a binary form that is not decoded."""
    if message.kind in _WITH_TYPES:
        for value, type_ in _typed_values(message):
            if _is_undecoded(message.data, value, type_):
                name = f"PostgreSQL's type {type_}" if type_ else "an unknown type"
                yield f"it has {name} in binary format; cast it to text"
    elif message.kind == "copy_data":
        values = data_in_sql(message, standard=True)
        if any(_is_undecoded(message.data, value, None) for value in values):
            yield "it is binary data of COPY or of replication"


def _is_undecoded(data: bytes, value: Value, type_: int | None) -> bool:
    if value.encoding or type_ in _PLAIN_TYPES:
        return False
    content = data[value.at : value.at + value.length]
    if type_ is None:  # text may be in any character set, but has no zero bytes
        return b"\0" in content
    # Enums and most domains have numbers of their own, and are sent as text.
    return _NOT_TEXT.search(content.decode(errors="replace")) is not None


def _typed_values(message: WholeMessage) -> Iterator[tuple[Value, int | None]]:
    """Yield the values of a `bind` or a `data_row`, each with its type.

    The type is 0 if it is unknown, and None unless the format is known to be binary.
    """
    is_cut_off = len(message.data) <= int.from_bytes(message.data[1:5])
    for labelled in data_in_sql(message, standard=True):
        type_ = int.from_bytes(labelled.context) if labelled.context else None
        value = msgspec.structs.replace(labelled, context=b"")
        array = None
        if not value.encoding and type_ not in _PLAIN_TYPES:
            array = read_array(message.data, value.at, value.length, may_end_early=is_cut_off)
        if array is None:
            yield _with_type(message.data, value, type_), type_
        elif not array.elements:
            yield value, _BYTEA  # it hides nothing
        else:
            for element in _elements(message.data, value, array):
                yield element, array.element_type


def _elements(data: bytes, value: Value, array: BinaryArray) -> Iterator[Value]:
    for at, length in array.elements:
        encoding = _encoding_of(array.element_type, length)
        element = msgspec.structs.replace(value, at=at, length=length, encoding=encoding)
        yield _with_type(data, element, array.element_type)
    if array.unread:
        at = value.at + value.length - array.unread
        yield msgspec.structs.replace(value, at=at, length=array.unread, encoding=_LONG_ARRAY)


def _with_type(data: bytes, value: Value, type_: int | None) -> Value:
    if type_ == _JSONB and value.length:  # its text follows a version byte
        return msgspec.structs.replace(value, at=value.at + 1, length=value.length - 1)
    if not value.encoding and _is_numeric(data, value):
        return msgspec.structs.replace(value, encoding="pg-numeric")
    return value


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
