"""The members of BSON, msgpack and protobuf. None of them has a mark, so all of it must parse."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any

from straybit_faults.values.leaf import MAX_DEPTH, MAX_MEMBERS, LimitError, Member
from straybit_faults.values.scalars import encoding_of
from straybit_faults.values.text import is_text
from straybit_faults.wire import Field, FieldClass, Form
from straybit_faults.wires import bson, protobuf
from straybit_faults.wires.kafka.cursor import KafkaCursor
from straybit_faults.wires.kafka.records import read_record
from straybit_faults.wires.memberlist.contents import find_unpacked_data

MAX_GUESSED_FIELD_NUMBER = 100
"""Data that does not say that it is protobuf counts as such only with low field numbers."""

_INDEX = re.compile(r"\.\d+(?=\.|$)")
_ITEM = re.compile(r".*\.\d+(?=\.|$)")


def binary_members(data: bytes) -> list[Member] | None:
    """Return the members of `data`, or None if it has none of these formats. Raises LimitError."""
    for read in (_bson_members, _msgpack_members, _guessed_protobuf_members):
        if members := read(data):
            return members
    return None


def list_item_of(path: str) -> str:
    """Return the part of a path with indices that names its list item, such as `documents.0`."""
    item = _ITEM.match(path)
    return item[0] if item else ""


def _bson_members(data: bytes) -> list[Member]:
    if int.from_bytes(data[:4], "little") != len(data) or not data.endswith(b"\0"):
        return []
    members = []
    rows: dict[str, int] = {}
    for field in bson.fields_in(data, 0, lambda _: FieldClass.PAYLOAD):
        if field.cls is FieldClass.PAYLOAD and _fits(field, data):
            item = list_item_of(field.name)
            row = rows.setdefault(item, field.at) if item else None
            name = _INDEX.sub("", field.name)
            members.append(Member(name, field.at, field.length or 0, encoding_of(field), row))
    return members


def kafka_members(data: bytes) -> Iterator[Member]:
    """Yield the keys, values and headers in an unpacked batch of Kafka. Raises LimitError."""
    start = 0
    while start < len(data):
        cursor = KafkaCursor(data, start)
        try:
            read_record(cursor, len(data))
        except ValueError as error:
            raise LimitError(f"its batch has {error}") from None
        is_alone = start == 0 and cursor.at == len(data)
        for field in cursor.fields:
            if field.cls is FieldClass.PAYLOAD:
                yield Member(
                    field.name, field.at, field.length or 0, row=None if is_alone else start
                )
        start = cursor.at


def memberlist_members(encoding: str, content: bytes) -> list[Member]:
    """Return the data in an unpacked message of memberlist. Raises LimitError."""
    try:
        fields = find_unpacked_data(encoding, content)
    except ValueError:
        raise LimitError("it is too large, or not a message of memberlist") from None
    return [Member(field.name, field.at, field.length or 0, encoding_of(field)) for field in fields]


def _fits(field: Field, data: bytes) -> bool:
    return 0 < (field.length or 0) <= len(data) - field.at


# -- protobuf --------------------------------------------------------------------------------------


def protobuf_members(data: bytes) -> list[Member]:
    """Return the fields of a message, named by their numbers; none if it is not protobuf."""
    return [
        Member(field.name, field.at, field.length or 0, encoding_of(field))
        for field in _protobuf_fields(data)
        if _fits(field, data)
    ]


def _protobuf_fields(data: bytes) -> list[Field]:
    try:
        return list(islice(protobuf.fields_in(data, 0, len(data)), MAX_MEMBERS + 1))
    except ValueError:
        return []


def _guessed_protobuf_members(data: bytes) -> list[Member]:
    """Short random data often parses, so require ordered fields, and a text or a double."""
    fields = _protobuf_fields(data)
    numbers = [int(field.name.split(".")[1]) for field in fields]
    if not fields or numbers != sorted(numbers) or numbers[-1] > MAX_GUESSED_FIELD_NUMBER:
        return []

    def is_telling(field: Field) -> bool:
        content = data[field.at : field.at + (field.length or 0)]
        if field.is_number:
            return field.form is Form.FLOAT and len(content) == 8
        return len(content) >= 3 and is_text(content)

    return protobuf_members(data) if any(map(is_telling, fields)) else []


# -- msgpack ---------------------------------------------------------------------------------------

_MAPS = frozenset({*range(0x80, 0x90), 0xDE, 0xDF})
_ARRAYS = frozenset({*range(0x90, 0xA0), 0xDC, 0xDD})
_MSGPACK_SCALARS = {
    **dict.fromkeys(range(0x80), (0, "uint-be")),
    **dict.fromkeys(range(0xA0, 0xC0), (1, "")),
    **{0xC4: (2, ""), 0xC5: (3, ""), 0xC6: (5, ""), 0xD9: (2, ""), 0xDA: (3, ""), 0xDB: (5, "")},
    **dict.fromkeys((0xCA, 0xCB), (1, "float-be")),
    **dict.fromkeys(range(0xCC, 0xD0), (1, "uint-be")),
    **dict.fromkeys(range(0xD0, 0xD4), (1, "int-be")),
}
"""The size of the head and the encoding of a value, by its first byte; see msgpack's spec.md."""


def _msgpack_members(data: bytes) -> list[Member]:
    if data[0] not in _MAPS and data[0] not in _ARRAYS:
        return []
    import msgpack  # noqa: PLC0415 - few messages need it, and every proxy would wait for it

    unpacker = msgpack.Unpacker(max_buffer_size=len(data), strict_map_key=False)
    unpacker.feed(data)
    try:
        members = list(islice(_walk_msgpack(unpacker, data, (), None, 0), MAX_MEMBERS + 1))
    except LimitError:
        raise
    except (ValueError, TypeError, IndexError, msgpack.UnpackException):
        return []
    return members if unpacker.tell() == len(data) or len(members) > MAX_MEMBERS else []


def _walk_msgpack(
    unpacker: Any,  # noqa: ANN401 - msgpack ships no types
    data: bytes,
    path: tuple[str, ...],
    row: int | None,
    depth: int,
) -> Iterator[Member]:
    if depth > MAX_DEPTH:
        raise LimitError("it is nested too deeply")
    start = unpacker.tell()
    first = data[start]
    if first in _MAPS:
        for _ in range(unpacker.read_map_header()):
            key = unpacker.unpack()
            if not isinstance(key, str | bytes | int):
                raise TypeError("the key of a map is not a name")
            name = key.decode(errors="replace") if isinstance(key, bytes) else str(key)
            yield from _walk_msgpack(unpacker, data, (*path, name), row, depth + 1)
    elif first in _ARRAYS:
        for _ in range(unpacker.read_array_header()):
            yield from _walk_msgpack(unpacker, data, path, unpacker.tell(), depth + 1)
    else:
        unpacker.skip()
        if first in _MSGPACK_SCALARS:
            head, encoding = _MSGPACK_SCALARS[first]
            length = unpacker.tell() - start - head
            yield Member(".".join(path), start + head, length, encoding, row)
