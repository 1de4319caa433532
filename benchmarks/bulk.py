"""A message of 1 MiB in each protocol, in the frames that its usual client sends."""

from __future__ import annotations

import struct

from hpack import Encoder

SIZE = 1 << 20
VALUE = b"x" * SIZE


def _pieces(data: bytes, size: int) -> list[bytes]:
    return [data[at : at + size] for at in range(0, len(data), size)]


def _amqp() -> tuple[bytes, bytes]:
    """RabbitMQ allows frames of 128 KiB."""
    frames = [(1, b"\0\x3c\0\x28\0\0\4shop\7order.7\0"), (2, struct.pack(">HHQH", 60, 0, SIZE, 0))]
    frames += [(3, piece) for piece in _pieces(VALUE, 131_072 - 8)]
    return b"AMQP\0\0\x09\1", b"".join(
        struct.pack(">BHI", kind, 1, len(one)) + one + b"\xce" for kind, one in frames
    )


def _grpc(frame_size: int) -> tuple[bytes, bytes]:
    """The message is one of a stream. grpcio agrees on frames of 4 MiB.

    The default of HTTP/2 is 16 KiB.
    """

    def frame(kind: int, flags: int, content: bytes) -> bytes:
        return len(content).to_bytes(3) + struct.pack(">BBI", kind, flags, 1) + content

    headers = Encoder().encode(
        {":method": "POST", ":path": "/shop.Files/Put", "content-type": "application/grpc"}
    )
    message = struct.pack(">BI", 0, SIZE + 4) + b"\x0a\x80\x80\x40" + VALUE
    opening = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(1, 4, headers)
    return opening, b"".join(frame(0, 0, piece) for piece in _pieces(message, frame_size))


def _mongodb() -> tuple[bytes, bytes]:
    def document(members: dict[bytes, bytes]) -> bytes:
        body = b"".join(
            b"\2%s\0%s%s\0" % (key, struct.pack("<I", len(one) + 1), one)
            for key, one in members.items()
        )
        return struct.pack("<I", len(body) + 5) + body + b"\0"

    documents = b"documents\0" + document({b"file": VALUE})
    command = document({b"insert": b"files", b"$db": b"shop"})
    sections = b"\0" + command + b"\1" + struct.pack("<I", len(documents) + 4) + documents
    return b"", struct.pack("<5I", len(sections) + 20, 1, 0, 2013, 0) + sections


def _mysql() -> tuple[bytes, bytes]:
    query = b"\3INSERT INTO files VALUES ('%s')" % VALUE
    return b"", struct.pack("<I", len(query)) + query


UPLOADS = {
    "amqp": _amqp(),
    "http2": _grpc(4 << 20),
    "http2 in frames of 16 KiB": _grpc(16_384),
    "memcached": (b"", b"set file:7 0 0 %d\r\n%s\r\n" % (SIZE, VALUE)),
    "mongodb": _mongodb(),
    "mysql": _mysql(),
    "nats": (b"", b"PUB files.new %d\r\n%s\r\n" % (SIZE, VALUE)),
}
"""What opens a connection, and the message. The first word of each name is the wire."""
