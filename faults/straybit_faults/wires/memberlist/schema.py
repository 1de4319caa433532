"""The kinds of messages and their fields, after net.go of hashicorp/memberlist."""

from __future__ import annotations

from typing import NamedTuple

from straybit_faults.wire import FieldClass

# The first bytes of what wraps other messages.
COMPOUND = b"\x07"
COMPRESSED = b"\x09"
ENCRYPTED = b"\x0a"
HAS_CRC = b"\x0c"
HAS_LABEL = b"\xf4"

COMPRESSION_HEADER = COMPRESSED + b"\x82\xa4Algo\x00\xa3Buf"
"""The start of a msgpack map whose last value is the compressed data. Algorithm 0 is LZW."""


class Schema(NamedTuple):
    """A kind of message, with the keys of its msgpack map. `subject` completes its identity."""

    kind: str
    required: tuple[str, ...]
    optional: tuple[str, ...] = ()
    subject: str = ""


_SOURCE = ("SourceAddr", "SourcePort", "SourceNode")
_NODE_DETAILS = ("Addr", "Port", "Meta", "Vsn")

PUSH_PULL = Schema("push_pull", ("Nodes", "UserStateLen", "Join"))
NODE_STATE = Schema("node", ("Name", "Incarnation", "State"), _NODE_DETAILS, "name")
USER = Schema("user", ("UserMsgLen",))
SCHEMAS = {
    0: Schema("ping", ("SeqNo",), ("Node", *_SOURCE), "sequence"),
    1: Schema("indirect_ping", ("SeqNo", "Target"), ("Port", "Node", "Nack", *_SOURCE), "sequence"),
    2: Schema("ack", ("SeqNo",), ("Payload",), "sequence"),
    3: Schema("suspect", ("Incarnation", "Node"), ("From",), "node"),
    4: Schema("alive", ("Incarnation", "Node"), _NODE_DETAILS, "node"),
    5: Schema("dead", ("Incarnation", "Node"), ("From",), "node"),
    6: PUSH_PULL,
    8: USER,
    11: Schema("nack", ("SeqNo",), (), "sequence"),
    13: Schema("error", ("Error",)),
}
"""The messages by their first byte."""

KEYS = {
    "Addr": ("address", FieldClass.ADDRESS),
    "Error": ("error", FieldClass.PROTOCOL),
    "From": ("from", FieldClass.PAYLOAD),
    "Incarnation": ("incarnation", FieldClass.PAYLOAD),
    "Join": ("join", FieldClass.FLAGS),
    "Meta": ("meta", FieldClass.PAYLOAD),
    "Nack": ("nack", FieldClass.FLAGS),
    "Name": ("name", FieldClass.PAYLOAD),
    "Node": ("node", FieldClass.PAYLOAD),
    "Nodes": ("nodes", FieldClass.LENGTH),
    "Payload": ("payload", FieldClass.PAYLOAD),
    "Port": ("port", FieldClass.ADDRESS),
    "SeqNo": ("sequence", FieldClass.PROTOCOL),
    "SourceAddr": ("source_address", FieldClass.ADDRESS),
    "SourceNode": ("source_node", FieldClass.PAYLOAD),
    "SourcePort": ("source_port", FieldClass.ADDRESS),
    "State": ("state", FieldClass.PAYLOAD),
    "Target": ("address", FieldClass.ADDRESS),
    "UserMsgLen": ("payload_length", FieldClass.LENGTH),
    "UserStateLen": ("payload_length", FieldClass.LENGTH),
    "Vsn": ("versions", FieldClass.PROTOCOL),
}
"""The name and class of the field for each key."""

APPLICATION_FIELDS = ("meta", "payload")
"""The fields whose format the application chooses."""

Declaration = tuple[str, FieldClass, int | None]

_TRANSPORT: tuple[Declaration, ...] = (
    ("label_type", FieldClass.TYPE, 8),
    ("label_length", FieldClass.LENGTH, 8),
    ("label", FieldClass.PROTOCOL, None),
    ("transport", FieldClass.TYPE, 8),
    ("sender_length", FieldClass.LENGTH, 8),
    ("sender", FieldClass.ADDRESS, None),
)
_PACKET: tuple[Declaration, ...] = (
    ("crc_type", FieldClass.TYPE, 8),
    ("crc", FieldClass.CHECKSUM, 32),
    ("md5", FieldClass.CHECKSUM, 128),
    ("compound_type", FieldClass.TYPE, 8),
    ("parts", FieldClass.LENGTH, 8),
    ("lengthN", FieldClass.LENGTH, 16),
)
_ENCRYPTED: tuple[Declaration, ...] = (
    ("type", FieldClass.TYPE, 8),
    ("length", FieldClass.LENGTH, 32),
    ("version", FieldClass.PROTOCOL, 8),
    ("nonce", FieldClass.PROTOCOL, 96),
    ("ciphertext", FieldClass.PAYLOAD, None),
    ("md5", FieldClass.CHECKSUM, 128),
)


def _declare_keys(keys: tuple[str, ...], prefix: str = "") -> list[Declaration]:
    fields: list[Declaration] = []
    for key in keys:
        name, cls = KEYS[key]
        fields.append((prefix + name, cls, None))
        if name in APPLICATION_FIELDS:
            fields.append((f"{prefix}{name}.KEY", cls, None))
    return fields


def _declare(schema: Schema) -> tuple[Declaration, ...]:
    fields = _declare_keys(schema.required + schema.optional)
    if schema is PUSH_PULL:
        fields += _declare_keys(NODE_STATE.required + NODE_STATE.optional, "NODE.")
    if schema in (PUSH_PULL, USER):
        fields += _declare_keys(("Payload",))
    fields.append(("type", FieldClass.TYPE, 8))
    fields.append(("compressed", FieldClass.PAYLOAD, None))
    if schema.kind not in ("push_pull", "error"):  # these only occur in streams
        fields += _PACKET
        fields.append(("partN.FIELD", FieldClass.PAYLOAD, None))
    return (*fields, *_TRANSPORT)


FIELDS = {schema.kind: _declare(schema) for schema in SCHEMAS.values()}
"""The fields that each kind of message may have."""
FIELDS["encrypted"] = _ENCRYPTED + _TRANSPORT
