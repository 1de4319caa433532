"""Receive the packets of nftables' `log group`; see <linux/netfilter/nfnetlink_log.h>."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from straybit_faults.attach.nftables import NETLINK_NETFILTER

MAX_LOGGED = 65_531
"""The size of the largest packet that the kernel logs completely."""
BUFFER_BYTES = 16 << 20
"""Limits the packets that wait to be read. Each takes at least a page."""

_MESSAGE = struct.Struct("=IH10x")  # length and type
_ATTRIBUTE = struct.Struct("=HH")
_GROUP = struct.Struct("!2xH")
_PACKET_MESSAGE, _CONFIG_MESSAGE = 0x400, 0x401
_INTERFACE, _PAYLOAD, _PREFIX = 4, 9, 10
_REQUEST_WITH_ACK = 5
_SO_RCVBUFFORCE = 33
_SETTINGS = {
    1: b"\x01",  # NFULA_CFG_CMD: bind
    2: struct.pack("!IBx", MAX_LOGGED, 2),  # NFULA_CFG_MODE: copy packets
    5: struct.pack("!I", 1),  # NFULA_CFG_QTHRESH: send each packet at once
}


class LogGroup(IntEnum):
    """The groups that rules log to. Each has one reader."""

    DATAGRAMS = 0x5B17
    OPENING = 0x5B18
    CLOSING = 0x5B19


class LoggedPacket(NamedTuple):
    """An IP packet, with the prefix of its rule and the index of its incoming interface, or 0."""

    prefix: str
    interface: int
    data: bytes


def subscribe(group: LogGroup) -> socket.socket:
    """Return a socket that receives the packets of a group. Raises OSError."""
    body = _GROUP.pack(group)
    for kind, value in _SETTINGS.items():
        body += _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + bytes(-len(value) % 4)
    header = struct.pack("=IHH8x", _MESSAGE.size + len(body), _CONFIG_MESSAGE, _REQUEST_WITH_ACK)

    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER) as sock:
        try:
            sock.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, BUFFER_BYTES)
        except PermissionError:  # in a user namespace, net.core.rmem_max is the limit
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        sock.send(header + body)
        (status,) = struct.unpack_from("=i", sock.recv(MAX_LOGGED), _MESSAGE.size)
        if status:
            raise OSError(f"the kernel has no nfnetlink_log ({os.strerror(-status)})")
        return sock.dup()


def receive_log(sock: socket.socket) -> list[LoggedPacket]:
    """Return the next packets without waiting, for a reader that can ignore lost ones."""
    try:
        return list(parse_log(sock.recv(2 * MAX_LOGGED, socket.MSG_DONTWAIT)))
    except OSError:  # EAGAIN or ENOBUFS
        return []


def parse_log(data: bytes) -> Iterator[LoggedPacket]:
    """Yield the packets in what one read of the socket has returned."""
    for kind, body in _records(data, _MESSAGE):
        if kind == _PACKET_MESSAGE:
            attributes = dict(_records(body[_GROUP.size :], _ATTRIBUTE))
            prefix = attributes.get(_PREFIX, b"").rstrip(b"\0").decode()
            interface = int.from_bytes(attributes.get(_INTERFACE, b""))
            yield LoggedPacket(prefix, interface, attributes[_PAYLOAD])


def _records(data: bytes, header: struct.Struct) -> Iterator[tuple[int, bytes]]:
    """Yield the type and content of each message or attribute; see netlink(7)."""
    start = 0
    while start + header.size <= len(data):
        length, kind = header.unpack_from(data, start)
        yield kind, data[start + header.size : start + length]
        start += max(header.size, length + -length % 4)
