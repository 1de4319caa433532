"""Records when the bytes described by receipts were sent and delivered."""

from __future__ import annotations

import fcntl
import socket
import struct
import sys
import time
from collections import deque
from collections.abc import Callable
from typing import Protocol

from straybit_faults.proxy.tls.sockets import TlsSocket
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Timer

FIRST_POLL_S = 0.001
LAST_POLL_S = 0.02
"""Intervals between checks of a socket with receipts.

A receiver may delay its acknowledgement by 40 ms.
"""

_SIOCOUTQ = 0x5411
_SIOCOUTQNSD = 0x894B
_ESTABLISHED = 1
_SO_NWRITE = 0x1024  # macOS: bytes not yet sent or acknowledged


class Sender(Protocol):
    """One direction of one connection, seen as a sender."""

    sink: socket.SocketType | TlsSocket
    sent: int
    """Number of bytes that the kernel has accepted so far."""

    def at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call `callback` at `when`."""


class DeliveryWatch:
    """Watches the receipts of one direction of one connection until they are delivered."""

    def __init__(self, sender: Sender) -> None:
        self.sender = sender
        self.unsent: deque[tuple[int, Receipt]] = deque()
        self.flying: deque[tuple[int, Receipt]] = deque()
        self.timer: Timer | None = None
        self.wait = FIRST_POLL_S
        self.is_there = False
        self.arrived = 0
        """Number of bytes that the receiver certainly got:
        if it resets the connection, it acknowledges nothing.
        """

    @property
    def _socket(self) -> socket.SocketType:
        sink = self.sender.sink
        return sink.raw if isinstance(sink, TlsSocket) else sink

    def add(self, offset: int, receipt: Receipt) -> None:
        """Track the receipt of the byte at `offset` in the stream that the receiver gets."""
        self.unsent.append((offset, receipt))

    def begin(self) -> float:
        """Prepare to send, and return the current time.

        The time is taken first because the receiver may act before the send call returns.
        """
        self.is_there = bool(self.unsent) and is_there(self._socket)
        return time.monotonic()

    def mark_sent(self, began: float) -> None:
        """Mark receipts as sent if their bytes were passed to the kernel.

        The given time is when the send call began.
        The end of the call would be too late: the receiver can react before the call returns.
        """
        while self.unsent and self.unsent[0][0] < self.sender.sent:
            offset, receipt = self.unsent.popleft()
            receipt.sent = began
            self.flying.append((offset, receipt))
            if self.is_there and not _read_queue_size(self._socket, _SIOCOUTQNSD):
                self.arrived = self.sender.sent
        if self.flying and self.timer is None:
            self.wait = FIRST_POLL_S
            self.poll()

    def poll(self) -> None:
        """Mark receipts as delivered if the receiver has acknowledged their bytes.

        The others are checked again later.
        """
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
        missing = count_unacknowledged(self._socket)
        if isinstance(self.sender.sink, TlsSocket):
            missing = self.sender.sink.count_undelivered(missing)
        acknowledged = self.sender.sent - missing
        now = time.monotonic()
        while self.flying and self.flying[0][0] < acknowledged:
            self.flying.popleft()[1].delivered = now
        if self.flying:
            self.timer = self.sender.at(now + self.wait, self.poll)
            self.wait = min(2 * self.wait, LAST_POLL_S)

    def stop(self) -> None:
        """Check one last time before the socket is closed, then stop."""
        if self.flying:
            self.poll()
        while self.flying and self.flying[0][0] < self.arrived:
            receipt = self.flying.popleft()[1]
            receipt.delivered = receipt.sent
        self.unsent.clear()
        self.flying.clear()
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None


def count_unacknowledged(sock: socket.SocketType) -> int:
    """Return how many sent bytes the peer's kernel has not acknowledged (tcp(7), SIOCOUTQ)."""
    if sys.platform == "linux":
        return _read_queue_size(sock, _SIOCOUTQ)
    return sock.getsockopt(socket.SOL_SOCKET, _SO_NWRITE)


def is_there(sock: socket.SocketType) -> bool:
    """Return whether the peer is on this machine and has not closed the connection.

    If so, bytes that the kernel sends now reach the peer's socket immediately.
    """
    if sys.platform != "linux":
        return False
    try:
        is_open = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1)[0] == _ESTABLISHED
        return is_open and sock.getpeername()[0] == sock.getsockname()[0]
    except OSError:
        return False


def _read_queue_size(sock: socket.SocketType, what: int) -> int:
    answer: int = struct.unpack("i", fcntl.ioctl(sock.fileno(), what, b"\0\0\0\0"))[0]
    return answer
