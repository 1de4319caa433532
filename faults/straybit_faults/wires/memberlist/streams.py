"""Streams: a connection carries one push-pull, ping or user message, and its reply."""

from __future__ import annotations

import re

from straybit_faults.wire import BaseParser, Direction, Field, FieldClass, Message
from straybit_faults.wires import lzw
from straybit_faults.wires.memberlist import dskit
from straybit_faults.wires.memberlist.bodies import BareMessage, read_head, read_stream_body
from straybit_faults.wires.memberlist.cursor import Cursor, TruncatedError
from straybit_faults.wires.memberlist.envelope import (
    COMPRESSED_STREAM,
    build_message,
    read_compression_header,
    read_encrypted,
    read_label,
)
from straybit_faults.wires.memberlist.schema import COMPRESSED, COMPRESSION_HEADER, ENCRYPTED

MAX_HEAD_SIZE = 4_096
"""Number of bytes of a compressed message that are unpacked to name it."""

_REQUEST = b"|".join(
    (
        re.escape(COMPRESSION_HEADER),
        rb"\x06\x83(?:\xa4Join|\xa5Nodes)",
        rb"\x00[\x81-\x85](?:\xa4Node|\xa5SeqNo)",
        rb"\x08\x81\xaaUserMsgLen",
        rb"\x0a\x00(?!\x00\x00[\x00-\x1d])...\x01.{29}",  # encrypted, with a plausible length
    )
)
_LABEL = b"|".join(rb"\xf4\x%02x[ -~]{%d}" % (size, size) for size in range(1, 65))

OPENING = b"|".join(
    (
        rb"\x02?(?:\xf4.{2,256}?)?(?:%s)" % _REQUEST,
        rb"\x02?(?:%s)\Z" % _LABEL,  # a label is written separately, and may arrive alone
        rb"\x01[\x07-\x35]" + dskit.ADDRESS,
    )
)
"""The first bytes that a caller sends."""


class StreamParser(BaseParser):
    """One direction of a TCP connection."""

    def __init__(self, direction: Direction) -> None:
        self._is_caller = direction is Direction.UP

    def read(self, data: bytes) -> Message | int:
        """See Parser."""
        try:
            return self._read(Cursor(data))
        except TruncatedError as error:
            return error.needed

    def _read(self, cursor: Cursor) -> Message:
        envelope = []
        # dskit's marks are also the types of two messages, but no caller streams those.
        if self._is_caller and cursor.peek() == dskit.PACKET:
            return dskit.read_framed_packet(cursor)
        if self._is_caller and cursor.peek() == dskit.STREAM:
            envelope.append(cursor.number("transport", 1, FieldClass.TYPE))
        envelope += read_label(cursor)

        if cursor.peek() == ENCRYPTED:
            envelope.append(cursor.number("type", 1, FieldClass.TYPE))
            length = cursor.number("length", 4, FieldClass.LENGTH)
            envelope.append(length)
            body = read_encrypted(cursor, cursor.integer_of(length))
        elif cursor.peek() == COMPRESSED:
            compressed = read_compression_header(cursor, COMPRESSED_STREAM)
            envelope.append(compressed)
            body = _name_compressed(cursor, compressed)
        else:
            body = read_stream_body(cursor)
        return build_message(envelope, [body], size=cursor.at, transport="tcp")


def _name_compressed(cursor: Cursor, compressed: Field) -> BareMessage:
    """Pass over compressed data, and return the message in it, without fields."""
    size = compressed.length or 0
    content, _ = lzw.decompress(cursor.peek(min(size, MAX_HEAD_SIZE)), MAX_HEAD_SIZE)
    cursor.at += size
    try:
        return read_head(Cursor(content))._replace(fields=[])
    except TruncatedError as error:  # more bytes would not help
        raise ValueError(str(error)) from None
