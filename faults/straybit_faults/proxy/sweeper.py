"""Carries out the toxics that act on all open connections of a proxy."""

from __future__ import annotations

import ctypes
import socket
import struct
import sys
import time
from contextlib import suppress
from typing import Any

from straybit_faults.proxy.connection import TcpConnection
from straybit_faults.proxy.reader import ENDLESS
from straybit_faults.proxy.recorder import new_receipt
from straybit_faults.proxy.tcp import TcpProxy
from straybit_faults.toxics import Armed
from straybit_faults.toxics.silence import Silence

_SO_ATTACH_FILTER = 26  # see socket(7)
_RETURN_NOTHING = struct.pack("HBBI", 0x06, 0, 0, 0)  # BPF_RET: keep 0 bytes of the packet


def sweep(proxy: TcpProxy, armed: Armed[Any]) -> None:
    """Silence or close the connections that a toxic applies to, and write their receipts.

    A receipt has `dropped` if the caller's packets are no longer acknowledged.
    """
    for connection in tuple(proxy.connections.values()):
        if armed not in proxy.timing_for(connection, armed.direction):
            continue
        receipt = new_receipt(armed, proxy.server.book, connection.number)
        receipt.sent = receipt.delivered = time.monotonic()
        if isinstance(armed.attributes, Silence):
            receipt.dropped = _drop_packets(connection.client)
            _stop_carrying(connection)
        elif connection.up.is_busy or connection.down.is_busy:
            continue
        else:
            connection.close()
        proxy.server.book.add(receipt)


def _stop_carrying(connection: TcpConnection) -> None:
    """Read no more. The server is told, so that it releases its locks and takes back its jobs."""
    connection.up.leave_relay()
    for stream in (connection.up, connection.down):
        stream.held += ENDLESS  # more than any room
    with suppress(OSError):  # the server has closed it already
        connection.upstream.shutdown(socket.SHUT_WR)


def _drop_packets(sock: socket.SocketType) -> bool:
    """Make the kernel discard all packets for a socket. Return False if it cannot."""
    if sys.platform != "linux":
        return False
    program = ctypes.create_string_buffer(_RETURN_NOTHING)
    try:
        description = struct.pack("HP", 1, ctypes.addressof(program))
        sock.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, description)
    except OSError:
        return False
    return True
