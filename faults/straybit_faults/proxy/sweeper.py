"""Carries out the toxics that act on all open connections of a proxy."""

from __future__ import annotations

import socket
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

_IP_MINTTL, _IPV6_MINHOPCOUNT = 21, 73  # socket options of Linux, for RFC 5082
_MAX_TTL = 255  # packets start with 64 or 128, so none has that many hops left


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
    try:
        sock.setsockopt(socket.IPPROTO_IP, _IP_MINTTL, _MAX_TTL)
        if sock.family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, _IPV6_MINHOPCOUNT, _MAX_TTL)
    except OSError:
        return False
    return True
