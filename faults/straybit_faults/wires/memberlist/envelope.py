"""What packets and streams have in common: labels, compression, encryption and identities."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from straybit_faults.wire import Field, FieldClass, Message
from straybit_faults.wires.memberlist.bodies import BareMessage, add_prefix
from straybit_faults.wires.memberlist.cursor import Cursor
from straybit_faults.wires.memberlist.schema import COMPRESSION_HEADER, HAS_LABEL

COMPRESSED_PACKET = "memberlist-packet"
COMPRESSED_STREAM = "memberlist-stream"
"""The encodings of the field `compressed`."""

_NONCE_SIZE = 12
_MIN_ENCRYPTED_SIZE = 1 + _NONCE_SIZE + 1 + 16
"""A version, a nonce, one byte, and the tag of AES-GCM."""


def read_label(cursor: Cursor) -> list[Field]:
    """Read the label that tells clusters apart, if there is one. Raises ValueError."""
    if cursor.peek() != HAS_LABEL:
        return []
    type_field = cursor.number("label_type", 1, FieldClass.TYPE)
    length = cursor.number("label_length", 1, FieldClass.LENGTH)
    label = cursor.field("label", cursor.integer_of(length), FieldClass.PROTOCOL)
    if not label.length:
        raise ValueError("the label is empty")
    return [type_field, length, label]


def read_compression_header(cursor: Cursor, encoding: str) -> Field:
    """Move on to the start of compressed data, and return its field. Raises ValueError."""
    for expected in COMPRESSION_HEADER:
        if cursor.take(1)[0] != expected:
            raise ValueError("a compressed message does not announce LZW")
    size = cursor.text_length()
    return Field("compressed", cursor.at, size, encoding=encoding)


def read_encrypted(cursor: Cursor, size: int) -> BareMessage:
    """Read an encrypted message of `size` bytes. Raises ValueError."""
    version = cursor.number("version", 1, FieldClass.PROTOCOL)
    if size < _MIN_ENCRYPTED_SIZE or cursor.integer_of(version) > 1:
        raise ValueError("an encrypted message is too short, or has an unknown version")
    nonce = cursor.field("nonce", _NONCE_SIZE, FieldClass.PROTOCOL)
    ciphertext = cursor.skip("ciphertext", size - 1 - _NONCE_SIZE)
    return BareMessage("encrypted", "", [version, nonce, ciphertext])


def build_message(
    envelope: Sequence[Field], bodies: Sequence[BareMessage], *, size: int, transport: str
) -> Message:
    """Return the first body as a message that has the others as passengers."""
    first, *others = bodies
    prefix = _describe(envelope, first, transport)
    fields = [*envelope, *first.fields]
    passengers = []
    for number, body in enumerate(others, start=2):
        owner = f"part{number}"
        own_fields = add_prefix(owner, body.fields)
        fields += own_fields
        identity = f"{prefix} {body.subject}".rstrip()
        passengers.append(Message(body.kind, size, (*envelope, *own_fields), identity, owner))
    message = Message(first.kind, size, tuple(fields), f"{prefix} {first.subject}".rstrip())
    return replace(message, passengers=tuple(passengers))


def _describe(envelope: Sequence[Field], body: BareMessage, transport: str) -> str:
    """Return the start of an identity, such as `crc udp plain`."""
    if body.kind == "encrypted":
        return f"encrypted {transport}"
    names = {field.name for field in envelope}
    protection = "crc" if "crc" in names else "no-crc"
    packing = "compressed" if "compressed" in names else "plain"
    return f"{protection} {transport} {packing}"
