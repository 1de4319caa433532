"""The start of a connection whose TLS is to be ended.

Theory of operation.
The connection exists as usual, so it can be closed at any time, and a server's greeting passes.
But the client's stream reads from a `TlsNegotiation`, which has no data,
and takes each attempt to read as its turn to go on.
If the client does not ask for TLS, the stream gets its socket back, with all its bytes.
Otherwise the server's stream waits too, and after the handshakes both get a `TlsSocket`.
The server's handshake comes first, because the client must get the protocol that it chooses.
Wires and toxics see neither the request for TLS nor the handshakes.
"""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Generator
from contextlib import suppress
from typing import TypeVar

from straybit_faults.proxy.connection import TcpConnection
from straybit_faults.proxy.tls.certificates import ProxyCertificate, upstream_context
from straybit_faults.proxy.tls.openings import (
    OPENING_SIZE,
    POSTGRES_ACCEPTS,
    TlsUpgrade,
    possible_upgrade,
    read_hello,
)
from straybit_faults.proxy.tls.sockets import PIECE_SIZE, TlsSocket
from straybit_faults.proxy.tls.status import CLIENT_CERTIFICATE, TlsStatus

OPENING_TIMEOUT_S = 1.0
"""How long a few bytes that may begin a request for TLS are held back. Then they pass unread."""
HANDSHAKE_TIMEOUT_S = 60.0
"""Time limit for both handshakes; the default of nginx and of PostgreSQL."""

_RETRY_S = 0.002

T = TypeVar("T")
Steps = Generator[None, None, T]
"""Work that yields whenever it has to wait for a socket."""


class TlsNegotiation:
    """Takes over a new connection until it is clear what its streams carry; see the module."""

    def __init__(
        self, connection: TcpConnection, certificate: ProxyCertificate, status: TlsStatus
    ) -> None:
        self._connection = connection
        self._loop = connection.loop
        self._certificate = certificate
        self._status = status
        self._peer = ""  # whose handshake is in progress
        self._steps = self._negotiate()
        connection.up.source = self

    def fileno(self) -> int:
        """Return no descriptor, since there is nothing to splice."""
        return -1

    def recv_into(self, buffer: memoryview, size: int = 0, flags: int = 0, /) -> int:
        """Go on with the negotiation. Always raises BlockingIOError."""
        self._advance()
        raise BlockingIOError

    def _advance(self) -> None:
        if self._connection.closed:
            self._steps.close()
            return
        try:
            next(self._steps, None)
        except (OSError, EOFError, ValueError) as error:
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        connection = self._connection
        if connection.closed:
            return
        reason = f"the handshake with the {self._peer or 'client'} failed ({_describe(error)})"
        connection.proxy.event("refused", connection=connection.number, reason=f"tls: {reason}")
        if self._is_refusal(error):
            self._status.refusal = reason
        if isinstance(error, ConnectionError):
            connection.reset()
        else:
            connection.close()

    def _is_refusal(self, error: Exception) -> bool:
        """Return whether the next handshake would fail too, unlike after a kill or a restart."""
        is_explicit = isinstance(error, ssl.SSLError)
        has_worked = self._status.ended > 0
        if self._peer == "client":  # some refuse a certificate by closing the connection
            return is_explicit or not has_worked
        return is_explicit and not has_worked

    # -- steps -------------------------------------------------------------------------------------

    def _negotiate(self) -> Steps[None]:
        connection = self._connection
        up, down = connection.up, connection.down
        sides = None
        if upgrade := (yield from self._await_opening()):
            deadline = time.monotonic() + HANDSHAKE_TIMEOUT_S
            timer = self._loop.at(deadline, lambda: self._fail(TimeoutError("timed out")))
            try:
                yield from self._await_upstream()
                down.source = self
                sides = yield from self._upgrade(upgrade)
            finally:
                timer.cancel()

        if sides is None:
            up.source, down.source = connection.client, connection.upstream
        else:
            up.source, down.source = sides
            down.sink, up.sink = sides
            up.is_inside_tls = down.is_inside_tls = True
            self._status.ended += 1
        up.later(up.resume)
        down.later(down.resume)

    def _await_opening(self) -> Steps[TlsUpgrade | None]:
        """Return how the client asks for TLS, if it does. Its bytes stay in the socket."""
        connection = self._connection
        deadline = None
        while deadline is None or time.monotonic() < deadline:
            opening = yield from _receive(connection.client, OPENING_SIZE, socket.MSG_PEEK)
            upgrade = possible_upgrade(opening, connection.down.opening)
            if upgrade is None or len(opening) == OPENING_SIZE:
                return upgrade
            if deadline is None:
                deadline = time.monotonic() + OPENING_TIMEOUT_S
                self._loop.at(deadline, self._advance)
            yield
        return None

    def _await_upstream(self) -> Steps[None]:
        """Wait until the server has accepted the connection. Its stream handles a refusal."""
        while True:
            try:
                self._connection.upstream.getpeername()
            except OSError:
                yield from self._pause()
            else:
                return

    def _upgrade(
        self, upgrade: TlsUpgrade
    ) -> Steps[tuple[TlsSocket, TlsSocket | socket.SocketType] | None]:
        """Return the sides of the client and of the server, or None if the server has no TLS."""
        client, upstream = self._connection.client, self._connection.upstream
        request = b""
        while len(request) < upgrade.request_size:
            request += yield from _receive_more(client, upgrade.request_size - len(request))

        if upgrade is TlsUpgrade.POSTGRES and self._certificate.is_throwaway:
            # Inside TLS, the server would bind SCRAM to its own certificate, and the login fail.
            yield from self._send(client, POSTGRES_ACCEPTS)
            return (yield from self._accept(b"", None)), upstream

        yield from self._send(upstream, request)
        if upgrade is TlsUpgrade.POSTGRES:
            answer = yield from _receive_more(upstream, 1)
            yield from self._send(client, answer)
            if answer != POSTGRES_ACCEPTS:
                return None

        records = b""
        while (hello := read_hello(records)) is None:
            records += yield from _receive_more(client, PIECE_SIZE)
        server_side = yield from self._connect(hello.server_name, hello.protocols)
        client_side = yield from self._accept(records, server_side.session.selected_alpn_protocol())
        return client_side, server_side

    def _connect(self, server_name: str | None, protocols: tuple[str, ...]) -> Steps[TlsSocket]:
        self._peer = "server"
        down = self._connection.down
        side = TlsSocket(
            self._connection.upstream,
            upstream_context(protocols),
            loop=self._loop,
            wake=lambda: down.later(down.resume),
            server_name=server_name,
        )
        yield from self._shake_hands(side)
        return side

    def _accept(self, records: bytes, protocol: str | None) -> Steps[TlsSocket]:
        self._peer = "client"
        up = self._connection.up
        side = TlsSocket(
            self._connection.client,
            self._certificate.context_for(protocol),
            loop=self._loop,
            wake=lambda: up.later(up.resume),
        )
        side.incoming.write(records)
        yield from self._shake_hands(side)
        return side

    def _shake_hands(self, side: TlsSocket) -> Steps[None]:
        while True:
            try:
                side.session.do_handshake()
                break
            except ssl.SSLWantReadError:
                pass
            except ssl.SSLError:
                with suppress(OSError):
                    side.raw.send(side.outgoing.read())  # the alert
                raise
            yield from self._send(side.raw, side.outgoing.read())
            side.incoming.write((yield from _receive_more(side.raw, PIECE_SIZE)))
        yield from self._send(side.raw, side.outgoing.read())

    def _send(self, sock: socket.SocketType, data: bytes) -> Steps[None]:
        while data:
            try:
                data = data[sock.send(data) :]
            except BlockingIOError:
                yield from self._pause()

    def _pause(self) -> Steps[None]:
        """Wait briefly. Streams do not report that a socket has become writable."""
        timer = self._loop.at(time.monotonic() + _RETRY_S, self._advance)
        yield
        timer.cancel()


def _receive(sock: socket.SocketType, size: int, flags: int = 0) -> Steps[bytes]:
    while True:
        with suppress(BlockingIOError):
            return sock.recv(size, flags)
        yield


def _receive_more(sock: socket.SocketType, size: int) -> Steps[bytes]:
    """Return at least one byte. Raises EOFError."""
    data = yield from _receive(sock, size)
    if not data:
        raise EOFError("it closed the connection")
    return data


def _describe(error: Exception) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return CLIENT_CERTIFICATE
    if isinstance(error, ssl.SSLError) and getattr(error, "reason", None):
        return error.reason.lower().replace("_", " ")
    if isinstance(error, ConnectionError):
        return "it reset the connection"
    return str(error)
