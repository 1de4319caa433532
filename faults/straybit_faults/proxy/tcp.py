"""A TCP proxy: a listener, and a connection to the upstream for each client.

Connections use `socket.SocketType`, the built-in base of `socket.socket`.
Half of the cost of a new connection is Python code,
and the subclass would add more for every open and close.
"""

from __future__ import annotations

import errno
import os
import resource
import select
import socket
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import msgspec

from straybit_faults.proxy.address import family_of
from straybit_faults.proxy.callers import find_caller
from straybit_faults.proxy.connection import TcpConnection, reset_on_close
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.shared import Shared
from straybit_faults.proxy.tls.negotiation import TlsNegotiation
from straybit_faults.proxy.tls.openings import has_begun_tls
from straybit_faults.proxy.tls.status import TlsStatus
from straybit_faults.toxics import Armed, Content, Toxic
from straybit_faults.toxics.delay import Delay
from straybit_faults.toxics.reorder import Reorder
from straybit_faults.wire import Direction

BACKLOG = 4_096
"""Maximum number of connections waiting to be accepted.

The kernel limits it to net.core.somaxconn.
"""

RESERVED = 32
"""File descriptors reserved for the API and for the upstreams of accepted connections."""

_ACCEPTS = 64  # connections accepted by one listener before other descriptors get their turn
_PAUSE_S = 0.1  # pause when no file descriptor is left

_FULL = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
_WAITING = (0, errno.EINPROGRESS)
_NONBLOCK = getattr(socket, "SOCK_NONBLOCK", 0)  # saves a system call, where it exists


class TcpProxy(Proxy):
    """A TCP proxy; see the module."""

    protocol = "tcp"

    def __init__(self, server: Shared, name: str, listen: str, upstream: str) -> None:
        super().__init__(server, name, listen, upstream)
        self.connections: dict[int, TcpConnection] = {}
        self.is_paused = False
        self._tls = TlsStatus()
        self._outages: list[Callable[[], bool]] = []
        """For each outage, a function that returns whether it still lasts."""
        self._family = socket.AF_INET
        self._arrivals = select.poll()
        """Tells whether another client waits,
        in a tenth of the time that a failing `accept` takes.
        """

    # -- the listener ------------------------------------------------------------------------------

    def check(self, kind: str, toxic: Toxic) -> None:
        """Raise ApiError also for toxics that only apply to datagrams."""
        super().check(kind, toxic)
        if isinstance(toxic, Delay | Reorder) or (
            isinstance(toxic, Content) and toxic.wire == "datagram"
        ):
            raise ApiError.bad_body(
                "the wire datagram and the toxics delay and reorder are for udp links"
            )

    def open_listener(self, host: str, port: int) -> socket.socket:
        """Return a listening socket. Raises OSError."""
        listener = listen(host, port, BACKLOG)
        self._family = listener.family
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        listener.setblocking(False)
        self._arrivals = select.poll()
        self._arrivals.register(listener, select.POLLIN)
        return listener

    @property
    def is_busy(self) -> bool:
        """Return whether bytes are in transit."""
        return any(stream.is_busy for c in self.connections.values() for stream in (c.up, c.down))

    def stop(self) -> None:
        """Close the listener and every connection."""
        self.close_listener()
        for connection in tuple(self.connections.values()):
            connection.close()

    def ready(self) -> None:
        """Accept waiting clients."""
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[0] - RESERVED
        for _ in range(_ACCEPTS):
            if self.listener is None or self.is_paused:
                return
            try:
                fd, address = self.listener._accept()  # type: ignore[attr-defined]  # `accept` without its wrapper
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in _FULL:
                    self._pause(os.strerror(error.errno))
                    return
                continue  # the client closed the connection while it waited
            client = socket.SocketType(self._family, socket.SOCK_STREAM, 0, fd)
            client.setblocking(False)
            if fd >= most:
                client.close()
                self._pause("the remaining file descriptors are reserved for the API")
                return
            self._dial(
                client, address[0].removeprefix("::ffff:")
            )  # an IPv4 address on a listener for both kinds
            if not self._arrivals.poll(0):
                return
        self.server.loop.soon.append(self.ready)

    def start_outage(self, lasts: Callable[[], bool]) -> None:
        """Close every connection, and reset new ones for as long as `lasts` returns True."""
        self._outages.append(lasts)
        for connection in tuple(self.connections.values()):
            if not connection.has_hung_up:  # that one may still be delivering its last message
                connection.close()

    def _reset_if_down(self, *sockets: socket.SocketType) -> bool:
        """Reset the sockets of a new connection during an outage; return whether there is one."""
        self._outages = [lasts for lasts in self._outages if lasts()]
        if not self._outages:
            return False
        for sock in sockets:
            reset_on_close(sock)
            sock.close()
        return True

    def _pause(self, reason: str) -> None:
        self.event("full", reason=f"no connection accepted: {reason}")
        self.is_paused = True
        self.server.loop.at(time.monotonic() + _PAUSE_S, self._unpause)

    def _unpause(self) -> None:
        self.is_paused = False
        self.ready()

    def _dial(self, client: socket.SocketType, source: str) -> None:
        number = self.number
        self.number += 1
        if self._outages and self._reset_if_down(client):
            return
        if self.addresses:
            self._connect(client, number, source, self.addresses)
        else:
            self.server.resolve(
                self.target[0], lambda found: self._on_lookup(client, number, source, found)
            )

    def _on_lookup(
        self, client: socket.SocketType, number: int, source: str, found: Future[tuple[str, ...]]
    ) -> None:
        if found.exception() is not None or self.listener is None:
            self.event("refused", connection=number, reason=f"{self.upstream}: {found.exception()}")
            client.close()
        else:
            self._connect(client, number, source, found.result())

    def _connect(
        self, client: socket.SocketType, number: int, source: str, addresses: tuple[str, ...]
    ) -> None:
        try:
            upstream, left = self.dial(addresses)
        except OSError as error:
            is_full = error.errno in _FULL
            reason = (
                f"no socket for the upstream: {error}"
                if is_full
                else f"{self.upstream}: {error.strerror}"
            )
            self.event("full" if is_full else "refused", connection=number, reason=reason)
            client.close()
            return
        self._carry(client, upstream, number, source, left)

    def adopt(self, client: socket.socket, upstream: socket.socket, *, source: str) -> int:
        """Carry a connection whose sockets were opened elsewhere, and return its number."""
        for sock in (client, upstream):
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        number = self.number
        self.number += 1
        self._carry(client, upstream, number, source, ())
        return number

    def _carry(
        self,
        client: socket.SocketType,
        upstream: socket.SocketType,
        number: int,
        source: str,
        left: tuple[str, ...],
    ) -> None:
        if self._outages and self._reset_if_down(client, upstream):
            return
        connection = TcpConnection(
            self, client, upstream, number, source, self.gone, self.dial, left
        )
        if not connection.closed:
            self.connections[number] = connection
            certificate = self.server.tls.certificate_for(self.name, self.target[0])
            if certificate is not None and not self._tls.refusal:
                if connection.backlog is not None:
                    connection.arm()
                TlsNegotiation(connection, certificate, self._tls)
        if self.server.verbose:
            self.event("connected", connection=number, reason=f"from {source}")

    def dial(self, addresses: tuple[str, ...]) -> tuple[socket.SocketType, tuple[str, ...]]:
        """Begin to connect to the first address that does not fail at once.

        Return the socket and the addresses left.
        Raises OSError if all of them fail.
        """
        host, left = addresses[0], addresses[1:]
        upstream = socket.SocketType(family_of(host), socket.SOCK_STREAM | _NONBLOCK)
        if not _NONBLOCK:
            upstream.setblocking(False)
        upstream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        code = upstream.connect_ex((host, self.target[1]))
        if code in _WAITING:
            return upstream, left
        upstream.close()
        if not left:
            raise OSError(code, os.strerror(code))
        return self.dial(left)

    def gone(self, connection: TcpConnection) -> None:
        """Add the byte counts of a closed connection to the proxy's totals."""
        self.connections.pop(connection.number, None)
        if self.recognises and _passes_tls(connection):
            self._tls.passed += 1
        for stream in (connection.up, connection.down):
            past = self.past[stream.direction]
            past[0] += stream.received
            past[1] += stream.sent
        for armed in self.armed.values():
            reason = _reason(connection, armed)
            if reason is not None:
                armed.unread[reason] += 1

    def counts(self, direction: Direction) -> tuple[int, int]:
        """Return the bytes received and sent, including live connections."""
        live = [c.up if direction is Direction.UP else c.down for c in self.connections.values()]
        received, sent = super().counts(direction)
        return received + sum(s.received for s in live), sent + sum(s.sent for s in live)

    def unread(self, armed: Armed[Any]) -> dict[str, int]:
        """Return why the toxic may not find its message, with a connection count per reason."""
        reasons = (_reason(connection, armed) for connection in self.connections.values())
        return armed.unread + Counter(filter(None, reasons))

    def tls_status(self) -> TlsStatus:
        """Return what has become of TLS. Closed connections count only with the wire `auto`."""
        passing = sum(map(_passes_tls, self.connections.values()))
        passed = self._tls.passed + passing
        return msgspec.structs.replace(self._tls, passed=passed, passing=passing)

    def pass_tls(self, reason: str) -> None:
        """Let the TLS of new connections pass unread."""
        self._tls.refusal = self._tls.refusal or reason

    def find_caller(self, number: int) -> int | None:
        """See Proxy."""
        return find_caller(self.connections[number].client) if number in self.connections else None

    def rearm(self) -> None:
        """Apply the current toxics to live connections."""
        for connection in tuple(self.connections.values()):
            connection.arm()


def _passes_tls(connection: TcpConnection) -> bool:
    return has_begun_tls(connection.up.opening, connection.down.opening)


def _reason(connection: TcpConnection, armed: Armed[Any]) -> str | None:
    """Return why a toxic may not find its message on a connection, if there is a reason."""
    record = (connection.up if armed.direction is Direction.UP else connection.down).record
    if record is None or not isinstance(armed.attributes, Content):
        return None
    return (
        record.explain(armed.attributes)
        if armed.concerns(connection.number, connection.source)
        else None
    )


def listen(host: str, port: int, backlog: int) -> socket.socket:
    """Return a TCP socket that listens on a numeric host; `::` includes IPv4.

    Raises OSError, OverflowError.
    """
    family = family_of(host)
    return socket.create_server(
        (host, port), family=family, backlog=backlog, dualstack_ipv6=host == "::"
    )
