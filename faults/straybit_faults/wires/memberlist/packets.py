"""Packets: a label, a CRC, compression and a compound, each optional, around the messages."""

from __future__ import annotations

import zlib

from straybit_faults.wire import BaseParser, Field, FieldClass, Message
from straybit_faults.wires import lzw
from straybit_faults.wires.memberlist.bodies import BareMessage, read_packet_body
from straybit_faults.wires.memberlist.cursor import Cursor
from straybit_faults.wires.memberlist.envelope import (
    COMPRESSED_PACKET,
    build_message,
    read_compression_header,
    read_encrypted,
    read_label,
)
from straybit_faults.wires.memberlist.schema import COMPOUND, COMPRESSED, HAS_CRC

MAX_UNPACKED_SIZE = 262_144
"""Size limit of the content of a compressed packet. Over UDP, 1,400 bytes are usual."""


class PacketParser(BaseParser):
    """One direction of a UDP link; each call receives exactly one datagram."""

    def read(self, data: bytes) -> Message:
        """Return the datagram as a message. Raises ValueError."""
        envelope, bodies = read_packet(Cursor(data))
        return build_message(envelope, bodies, size=len(data), transport="udp")


def read_packet(cursor: Cursor) -> tuple[list[Field], list[BareMessage]]:
    """Return the fields that wrap a packet's messages, and the messages. Raises ValueError."""
    envelope = read_label(cursor)
    # The versions of encryption, 0 and 1, are also the types of the two pings.
    if cursor.peek()[0] <= 1 and b"SeqNo" not in cursor.peek(cursor.left):
        return envelope, [read_encrypted(cursor, cursor.left)]
    if cursor.peek() == HAS_CRC:
        envelope.append(cursor.number("crc_type", 1, FieldClass.TYPE))
        envelope.append(cursor.number("crc", 4, FieldClass.CHECKSUM))
    read = _read_compressed if cursor.peek() == COMPRESSED else read_content
    header, bodies = read(cursor)
    return envelope + header, bodies


def read_content(cursor: Cursor) -> tuple[list[Field], list[BareMessage]]:
    """Read one message, or a compound; return its header and its messages. Raises ValueError."""
    if cursor.peek() != COMPOUND:
        return [], [read_packet_body(cursor)]
    type_field = cursor.number("compound_type", 1, FieldClass.TYPE)
    count = cursor.number("parts", 1, FieldClass.LENGTH)
    numbers = range(1, cursor.integer_of(count) + 1)
    lengths = [cursor.number(f"length{number}", 2, FieldClass.LENGTH) for number in numbers]
    bodies = []
    for length in lengths:
        part = cursor.field("part", cursor.integer_of(length))
        bodies.append(read_packet_body(cursor.within(part)))
    if cursor.left or not bodies:
        raise ValueError("the parts of a compound message do not fill it")
    return [type_field, count, *lengths], bodies


def _read_compressed(cursor: Cursor) -> tuple[list[Field], list[BareMessage]]:
    compressed = read_compression_header(cursor, COMPRESSED_PACKET)
    if compressed.length != cursor.left:
        raise ValueError("the compressed data does not fill its packet")
    content, is_complete = lzw.decompress(cursor.take(cursor.left), MAX_UNPACKED_SIZE)
    if not is_complete:
        raise ValueError(f"the compressed data does not end within {MAX_UNPACKED_SIZE} bytes")
    _, bodies = read_content(Cursor(content))
    # The inner fields have no bytes of their own on the wire.
    return [compressed], [body._replace(fields=[]) for body in bodies]


def is_packet(data: bytes) -> bool:
    """Return whether `data` is a packet that no other protocol is likely to produce."""
    try:
        message = PacketParser().read(data)
    except ValueError:
        return False
    if crc := message.field("crc"):
        return data[crc.at : crc.at + 4] == _crc_of(data[crc.at + 4 :])
    if message.kind == "user":  # by itself, it is one known byte followed by anything
        names = [field.name for field in message.fields]
        return any(name.startswith(("payload.", "parts", "compressed")) for name in names)
    return message.kind != "encrypted"


def reseal_packet(packet: bytearray) -> bool:
    """Recompute the CRC of a packet in place; return False if it has none."""
    cursor = Cursor(bytes(packet))
    try:
        read_label(cursor)
        header = cursor.take(5)
    except ValueError:
        return False
    if not header.startswith(HAS_CRC):
        return False
    packet[cursor.at - 4 : cursor.at] = _crc_of(cursor.peek(cursor.left))
    return True


def _crc_of(content: bytes) -> bytes:
    return zlib.crc32(content).to_bytes(4)
