"""Single messages, without what wraps them: a type, a msgpack map, and perhaps more data."""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.memberlist.cursor import TRUE, Cursor, name_from
from straybit_faults.wires.memberlist.schema import (
    APPLICATION_FIELDS,
    KEYS,
    NODE_STATE,
    PUSH_PULL,
    SCHEMAS,
    USER,
    Schema,
)

MAX_INSPECTED_SIZE = 65_536
"""Larger application data is one field, and the proxy does not wait for its end."""


class BareMessage(NamedTuple):
    """A message. `subject` is the sequence number or the node that it is about, if any."""

    kind: str
    subject: str
    fields: list[Field]


def read_packet_body(cursor: Cursor) -> BareMessage:
    """Read a message that extends to the cursor's end. Raises ValueError."""
    if SCHEMAS.get(cursor.peek()[0]) is USER:  # only in a stream does it have a map
        type_field = cursor.number("type", 1, FieldClass.TYPE)
        return BareMessage("user", "", [type_field, *_read_payload(cursor, cursor.left)])
    body = read_head(cursor)
    if cursor.left:
        raise ValueError(f"{cursor.left} bytes follow the end of a {body.kind}")
    return body


def read_stream_body(cursor: Cursor) -> BareMessage:
    """Read a message of a stream. The cursor may move beyond its end. Raises ValueError."""
    body = read_head(cursor)
    head = {field.name: field for field in body.fields}
    if "nodes" in head:
        for _ in range(cursor.integer_of(head["nodes"])):
            node = _read_map(cursor, NODE_STATE)
            body.fields.extend(add_prefix(node.subject, node.fields))
    if "payload_length" in head:
        body.fields.extend(_read_payload(cursor, cursor.integer_of(head["payload_length"])))
    return body


def read_head(cursor: Cursor) -> BareMessage:
    """Read the type and the first map of a message. Raises ValueError."""
    type_field = cursor.number("type", 1, FieldClass.TYPE)
    code = cursor.integer_of(type_field)
    if code not in SCHEMAS:
        raise ValueError(f"no message of memberlist begins with {code:#04x} here")
    body = _read_map(cursor, SCHEMAS[code])
    body.fields.insert(0, type_field)
    return body


def add_prefix(owner: str, fields: list[Field]) -> list[Field]:
    """Return the fields with names of the form `OWNER.field`."""
    return [replace(field, name=f"{owner}.{field.name}") for field in fields]


def _read_map(cursor: Cursor, schema: Schema) -> BareMessage:
    values = {value.name: value for value in cursor.map()}
    for key in schema.required:
        if key not in values:
            raise ValueError(f"a {schema.kind} has no {key}")

    fields = []
    subject = ""
    for key, value in values.items():
        if key not in schema.required + schema.optional:
            continue  # a later version may add keys
        name, cls = KEYS[key]
        field = replace(value, name=name, cls=cls)
        fields.append(field)
        if name in APPLICATION_FIELDS:
            fields += _find_serf_values(cursor, field)
        if name == schema.subject:
            subject = _text_of(cursor, field)
    if schema is PUSH_PULL:
        subject = "join" if cursor.integer_of(values["Join"]) == TRUE else "sync"
    return BareMessage(schema.kind, subject, fields)


def _text_of(cursor: Cursor, field: Field) -> str:
    return str(cursor.integer_of(field)) if field.number else name_from(cursor.bytes_of(field))


def _read_payload(cursor: Cursor, size: int) -> list[Field]:
    if size > MAX_INSPECTED_SIZE:
        return [cursor.skip("payload", size)]
    payload = cursor.field("payload", size)
    values = _find_serf_values(cursor, payload)
    if any(value.cls is FieldClass.ADDRESS for value in values):
        payload = payload.with_class(FieldClass.ADDRESS)
    return [payload, *values]


def _find_serf_values(cursor: Cursor, field: Field) -> list[Field]:
    """Serf writes tags, events and coordinates as one byte and a msgpack map."""
    inner = cursor.within(field)
    try:
        inner.take(1)
        values = inner.map(f"{field.name}.")
    except ValueError:
        return []
    if inner.left:
        return []
    return [_classify(value) for value in values if value.length]


def _classify(value: Field) -> Field:
    """Keep random flips away from the address to which a query is answered."""
    is_address = value.name in ("payload.Addr", "payload.Port")
    return value.with_class(FieldClass.ADDRESS) if is_address else value
