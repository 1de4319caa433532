"""Recognise the start of TLS on a connection, and read a ClientHello.

This module does no I/O.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

OPENING_SIZE = 8
"""Number of a client's first bytes that tell whether it asks for TLS."""
MAX_HELLO_SIZE = 65_536
POSTGRES_ACCEPTS = b"S"

_POSTGRES_REQUEST = bytes.fromhex("00000008 04d2162f")  # SSLRequest
_MYSQL_REQUEST = b"\x20\0\0\1"  # packet 1 with 32 bytes, which is too short for a login
_MYSQL_GREETING = b"\0\x0a"  # packet 0, protocol 10
_HANDSHAKE_RECORD = b"\x16\x03"
_RECORD_HEADER_SIZE = 5
_MESSAGE_HEADER_SIZE = 4
_CLIENT_HELLO = 1
_VERSION_AND_RANDOM_SIZE = 34
_SERVER_NAME = 0  # RFC 6066, 3
_ALPN = 16  # RFC 7301, 3.1


class TlsUpgrade(Enum):
    """A way to begin TLS: what the client sends first, and how much of it is not TLS yet."""

    DIRECT = (_HANDSHAKE_RECORD, 0)
    POSTGRES = (_POSTGRES_REQUEST, 8)
    MYSQL = (_MYSQL_REQUEST, 36)

    def __init__(self, prefix: bytes, request_size: int) -> None:
        self.prefix = prefix
        self.request_size = request_size


def possible_upgrade(from_client: bytes, from_server: bytes) -> TlsUpgrade | None:
    """Return the upgrade that fits the first bytes of both sides, if any.

    It is only certain once the client has sent `OPENING_SIZE` bytes.
    """
    for upgrade in TlsUpgrade:
        if not from_client or not upgrade.prefix.startswith(from_client[: len(upgrade.prefix)]):
            continue
        if upgrade is TlsUpgrade.MYSQL and from_server[3:5] != _MYSQL_GREETING:
            continue
        if upgrade is TlsUpgrade.DIRECT and from_client[5:6] not in (b"", bytes([_CLIENT_HELLO])):
            continue
        return upgrade
    return None


def has_begun_tls(from_client: bytes, from_server: bytes) -> bool:
    """Return whether a connection with these first bytes is encrypted."""
    upgrade = possible_upgrade(from_client, from_server)
    if upgrade is None or not from_client.startswith(upgrade.prefix):
        return False
    return upgrade is not TlsUpgrade.POSTGRES or from_server.startswith(POSTGRES_ACCEPTS)


class ClientHello(NamedTuple):
    """What a client asks of a server: its name (SNI), and one of these protocols (ALPN)."""

    server_name: str | None = None
    protocols: tuple[str, ...] = ()


def read_hello(records: bytes) -> ClientHello | None:
    """Return the ClientHello at the start of a stream, or None if more bytes are needed.

    See RFC 8446, 4.1.2. Raises ValueError.
    """
    message = _first_message(records[:MAX_HELLO_SIZE])
    if message is None:
        if len(records) >= MAX_HELLO_SIZE:
            raise ValueError("the ClientHello is too long")
        return None
    if message[0] != _CLIENT_HELLO:
        raise ValueError("the handshake does not begin with a ClientHello")

    rest = message[_MESSAGE_HEADER_SIZE + _VERSION_AND_RANDOM_SIZE :]
    _session, rest = _split_vector(rest, 1)
    _ciphers, rest = _split_vector(rest, 2)
    _compressions, rest = _split_vector(rest, 1)
    if not rest:
        return ClientHello()
    extensions, _ = _split_vector(rest, 2)
    return _read_extensions(extensions)


def _first_message(records: bytes) -> bytes | None:
    """Return the first handshake message, which may span several records, if it is complete."""
    message = bytearray()
    at = 0
    while at + _RECORD_HEADER_SIZE <= len(records):
        if not records.startswith(_HANDSHAKE_RECORD, at):
            raise ValueError("a handshake record was expected")
        start = at + _RECORD_HEADER_SIZE
        at = start + int.from_bytes(records[start - 2 : start])
        message += records[start:at]
        size = _MESSAGE_HEADER_SIZE + int.from_bytes(message[1:_MESSAGE_HEADER_SIZE])
        if len(message) >= size:
            return bytes(message[:size])
    return None


def _read_extensions(extensions: bytes) -> ClientHello:
    server_name = None
    protocols = []
    while extensions:
        kind = int.from_bytes(extensions[:2])
        content, extensions = _split_vector(extensions[2:], 2)
        if kind == _SERVER_NAME:
            names, _ = _split_vector(content, 2)
            name, _ = _split_vector(names[1:], 2)
            server_name = name.decode("ascii")
            if not server_name.isprintable():
                raise ValueError("the server's name is not printable")
        elif kind == _ALPN:
            names, _ = _split_vector(content, 2)
            while names:
                name, names = _split_vector(names, 1)
                if name.isascii():  # others are placeholders (RFC 8701)
                    protocols.append(name.decode())
    return ClientHello(server_name, tuple(protocols))


def _split_vector(data: bytes, length_size: int) -> tuple[bytes, bytes]:
    """Return the content of a vector that begins with its length, and the bytes after it."""
    end = length_size + int.from_bytes(data[:length_size])
    if end > len(data):
        raise ValueError("a length in the ClientHello is too large")
    return data[length_size:end], data[end:]
