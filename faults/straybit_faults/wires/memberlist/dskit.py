"""The TCP transport of Grafana's dskit, which Loki, Mimir and Tempo use instead of UDP.

The first byte of a connection says whether it is a stream or carries one packet.
A packet follows its sender's address, and is followed by its MD5.
See kv/memberlist/tcp_transport.go in grafana/dskit.
"""

from __future__ import annotations

import hashlib
import re

from straybit_faults.wire import FieldClass, Message
from straybit_faults.wires.memberlist.cursor import Cursor, TruncatedError
from straybit_faults.wires.memberlist.envelope import build_message
from straybit_faults.wires.memberlist.packets import read_packet, reseal_packet

PACKET = b"\x01"
STREAM = b"\x02"
ADDRESS = rb"(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:.]{2,45}\]):\d{1,5}"

_MD5_SIZE = 16


def read_framed_packet(cursor: Cursor) -> Message:
    """Read the packet that fills a connection. Raises ValueError."""
    transport = cursor.number("transport", 1, FieldClass.TYPE)
    length = cursor.number("sender_length", 1, FieldClass.LENGTH)
    sender = cursor.field("sender", cursor.integer_of(length), FieldClass.ADDRESS)
    if not re.fullmatch(ADDRESS, cursor.bytes_of(sender)):
        raise ValueError("a packet over TCP does not begin with its sender's address")

    # No length is sent, so only the MD5 shows that the packet is complete.
    packet = cursor.field("packet", max(1, cursor.left - _MD5_SIZE))
    md5 = cursor.field("md5", _MD5_SIZE, FieldClass.CHECKSUM)
    if cursor.bytes_of(md5) != _md5_of(cursor.bytes_of(packet)):
        raise TruncatedError(cursor.end + 1)
    try:
        envelope, bodies = read_packet(cursor.within(packet))
    except TruncatedError as error:  # no more bytes will come
        raise ValueError(str(error)) from None
    fields = [transport, length, sender, *envelope, md5]
    return build_message(fields, bodies, size=cursor.end, transport="tcp")


def reseal_framed_packet(message: bytearray) -> bool:
    """Recompute the MD5 and any CRC in place; return False if this is no such packet."""
    start = 2 + int.from_bytes(message[1:2])
    is_framed = message.startswith(PACKET) and re.fullmatch(ADDRESS, message[2:start])
    packet = message[start:-_MD5_SIZE]
    if not is_framed or not packet:
        return False
    reseal_packet(packet)
    message[start:] = packet + _md5_of(bytes(packet))
    return True


def _md5_of(packet: bytes) -> bytes:
    return hashlib.md5(packet, usedforsecurity=False).digest()
