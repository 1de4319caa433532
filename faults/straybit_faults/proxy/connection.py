"""One connection through a proxy: two sockets, two streams, and how they end."""

from __future__ import annotations

import errno
import re
import socket
import struct
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from straybit_faults.proxy.backlog import Backlog
from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.proxy.receipts import LAST_POLL_S
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.proxy.stream import BUFFER, ByteSource, TcpStream
from straybit_faults.proxy.tls.sockets import TlsSocket
from straybit_faults.toxics import Matcher
from straybit_faults.wire import BaseWire, Direction
from straybit_faults.wires import find_wire, recognise_wire

LINGER_S = 1.0
"""How long the sockets of a closed connection are kept open,
so that its receipts can still be marked as delivered.
"""

DISCARD_S = 2.0
"""How long to read and discard what the peers still send after a toxic has hung up.

Closing a socket with unread bytes resets it, and the peer may then lose its last message.
"""

MAX_GREETING = 65_536
"""Number of bytes that an upstream may send before the first request.

If it sends more, the protocol is unknown.
"""

UNNAMED = (
    "the connection was open already, so replies to earlier requests may still be on their way; "
    "create the proxy with this wire to know which request a reply answers"
)
"""Why replies have no identity if a wire began to read in the middle of a connection."""

_OPENING = 1_024  # number of bytes in which a wire can recognise a request
_DISCARD_POLL_S = 0.005
_DISCARDS = range(64)  # reads of one socket before other connections get their turn
_UP, _DOWN = Direction  # looking up a member of an enum is slow
_RESET = struct.pack("ii", 1, 0)  # SO_LINGER with no time: close() sends RST


@dataclass(slots=True, eq=False)
class TcpConnection:
    """A client, its upstream, and a stream for each direction."""

    proxy: Proxy
    client: socket.SocketType
    upstream: socket.SocketType
    number: int
    source: str
    gone: Callable[[TcpConnection], None]
    dial: Callable[[tuple[str, ...]], tuple[socket.SocketType, tuple[str, ...]]]
    addresses: tuple[str, ...]
    """Addresses of the upstream to `dial` if this one refuses the connection."""
    loop: Loop = field(init=False)
    up: TcpStream = field(init=False)
    down: TcpStream = field(init=False)
    speaker: TcpStream | None = None
    closed: bool = False
    has_hung_up: bool = False
    """Whether a toxic is closing the connection gracefully."""
    finished_streams: int = 0
    followed: set[str] = field(default_factory=set)
    """Names of the wires that read this connection, or that cannot read it."""
    sought: dict[str, BaseWire] = field(default_factory=dict)
    """Wires that will start to read at the next request."""
    has_missed: bool = False
    """Whether the caller has sent bytes that none of these wires recognised as a request."""
    guesses: bool = field(init=False)
    """Whether to choose the wire by the first request."""
    greeting: bytes = b""
    """What the upstream has sent before the first request, if the wire is not chosen yet."""
    backlog: Backlog | None = None

    def __post_init__(self) -> None:
        self.loop = self.proxy.server.loop
        self.guesses = self.proxy.recognises
        self.up = TcpStream(self, _UP, self.client, self.upstream)
        self.down = TcpStream(self, _DOWN, self.upstream, self.client)
        self.up.back, self.down.back = self.down, self.up
        if self.proxy.armed or self.guesses:
            self.arm()
        elif self.proxy.wire is not None and self.proxy.wire.has_short_connections:
            self.backlog = Backlog((self.up, self.down), self.arm)
        elif self.proxy.wire is not None:
            self.arm()
        self.loop.add(self.client.fileno(), self.up.ready, self.up.wants)
        self.loop.add(self.upstream.fileno(), self.down.ready, self.down.wants)

    # -- requests from streams ---------------------------------------------------------------------

    def handle_end(self, stream: TcpStream) -> None:
        """Handle the end of `stream` by closing the receiver's half of the connection.

        If both directions have ended, close the whole connection.
        """
        if stream.is_inside_tls and not self.has_hung_up:
            _pass_close_notify(stream)
        self.finished_streams += 1
        if self.finished_streams == 2:
            self.close()
            return
        try:
            stream.sink.shutdown(socket.SHUT_WR)
        except OSError:
            self.reset()
            return
        if stream.closing:
            stream.back.stop()

    def handle_error(self, stream: TcpStream, error: OSError) -> None:
        """Handle a read error from the sender of `stream`.

        It is either a refused connection or a reset, which is passed on.
        """
        if self.redial(error):
            return
        if stream is self.down and not stream.received and error.errno != errno.ECONNRESET:
            self.proxy.event(
                "refused", connection=self.number, reason=f"{self.proxy.upstream}: {error.strerror}"
            )
            self.close()
        else:
            self.reset(stream.source)

    def redial(self, error: OSError) -> bool:
        """Try the upstream's next address, if any, when `error` is a refused connection."""
        was_open = (
            self.up.sent or self.down.received or error.errno in (errno.ECONNRESET, errno.EPIPE)
        )
        if not self.addresses or was_open or self.closed:
            return False
        try:
            upstream, self.addresses = self.dial(self.addresses)
        except OSError:  # the reason of the first refusal is reported
            self.addresses = ()
            return False
        self.loop.remove(self.upstream.fileno())
        self.upstream.close()
        self.upstream = self.up.sink = self.down.source = upstream
        self.down.hung = False
        self.loop.add(upstream.fileno(), self.down.ready, self.down.wants)
        return True

    # -- toxics ------------------------------------------------------------------------------------

    def arm(self) -> None:
        """Apply the proxy's toxics to both directions."""
        streams = (self.up, self.down)
        self.up.leave_relay()
        self._read_backlog()
        matchers = {stream: self.proxy.matchers_for(self, stream.direction) for stream in streams}
        wires = {matcher.attributes.wire for both in matchers.values() for matcher in both} - {None}
        if self.proxy.wire is not None:
            wires.add(self.proxy.wire.name)
        if wires or self.guesses or any(matchers.values()):
            self._add_editors()
        self._seek(wires)
        for stream in streams:
            editor = stream.editor
            if editor is not None:
                editor.connection = self
                editor.arm(matchers[stream])
            if self.closed:
                return
            stream.arm(  # a wire that waits for a request will read both directions
                None
                if editor is None or (editor.is_idle and not self.sought and not self.guesses)
                else editor,
                self.proxy.timing_for(self, stream.direction),
            )

    def _add_editors(self) -> tuple[Editor, Editor]:
        server = self.proxy.server
        editors = []
        for stream in (self.up, self.down):
            if stream.record is None:
                stream.record = Recorder(stream, server.book, server.events, self.proxy.name)
            stream.editor = stream.editor or Editor(stream.record, stream.received)
            editors.append(stream.editor)
        up, down = editors
        up.back = down  # only callers wait for an answer in the middle of a message
        return up, down

    def _read_backlog(self) -> None:
        backlog, self.backlog = self.backlog, None
        if backlog is None or self.proxy.wire is None:
            return
        for editor in self._add_editors():
            editor.base = editor.start = editor.out = 0
        self._follow(self.proxy.wire)
        backlog.replay()

    def hang_up(self) -> None:
        """Pass on nothing more, and close both ends once they have got what was passed on."""
        self.has_hung_up = True
        self.up.leave_relay()
        for stream in (self.up, self.down):
            if stream.editor is not None:
                stream.editor.silence()
        self.up.later(self._end_streams)  # observers first record the bytes that were just read

    def _end_streams(self) -> None:
        for stream in (self.up, self.down):
            if not self.closed:
                stream.stop()
            if not self.closed and stream.editor is not None:
                stream.editor.next.end()

    def start_outage(self, matcher: Matcher) -> None:
        """Close the other connections of the toxic's links, and reset new ones."""
        self.proxy.server.start_outage(matcher)

    def remove_reply(self, wire: BaseWire, request: bytes, *, after: int) -> None:
        """Remove the reply to a duplicated request, which comes `after` that many more replies."""
        self.down.remove_reply(wire, request, after=after)

    # -- wires -------------------------------------------------------------------------------------

    def _seek(self, wires: set[str]) -> None:
        """Start to read with wires that do not read this connection yet.

        If bytes have already passed, the next message is only certain to begin with a new request:
        the caller sends after the callee, and the data matches the wire's `opening`.
        """
        for name in self.sought.keys() - wires:
            del self.sought[name]  # a later toxic may find the next request
            if self.has_missed:
                why = f"{name}: found no clear start of a message while the toxic was active"
                self.proxy.event("lost", connection=self.number, reason=why)
        for name in wires - self.followed - self.sought.keys():
            wire = find_wire(name)
            if (self.up.received or self.down.received) and not wire.anywhere:
                self.sought[name] = wire
                self.has_missed = False
                reason = self._refusal(wire)
                if reason is not None:
                    self._lose(name, reason)
            else:
                self._follow(wire)
        if self.up.editor is not None and self.down.editor is not None:
            self.up.editor.seek = self._recognise if self.sought or self.guesses else None
            self.down.editor.seek = self._hear if self.guesses else None

    def _refusal(self, wire: BaseWire) -> str | None:
        """Return why no wire can read this already open connection, or None if one can."""
        if not wire.opening:
            return (
                "the connection was open already; "
                "create the proxy with this wire to follow all connections"
            )
        try:
            list(Reader(wire, wire.open().up, 0).feed(memoryview(self.up.opening)))
        except UnreadableError as error:
            return str(error)
        return None

    def _hear(self, data: memoryview) -> None:
        """Buffer what the upstream sends first.

        The wire that reads it is not known until the first request arrives.
        """
        if not self.guesses:
            return  # this is the answer to the first request, not a greeting
        self.greeting += bytes(data)
        if len(self.greeting) > MAX_GREETING:
            self.guesses, self.greeting = False, b""
            self._follow(find_wire("turns"))
            self.down.later(self.arm)

    def _recognise(self, data: memoryview) -> None:
        """Start to read with the wires whose opening matches `data`."""
        if self.guesses:
            self.guesses = False
            name = recognise_wire(bytes(data[:_OPENING]), self.greeting[:_OPENING]) or "turns"
            self.proxy.recognised.add(name)
            if name not in self.followed:
                self._follow(find_wire(name), self.greeting)
            self.up.later(self.arm)  # removes the editor if no wire reads yet
        self.has_missed = True
        if self.speaker is self.up:
            return
        text = bytes(data[:_OPENING])
        for wire in tuple(self.sought.values()):
            if re.match(wire.opening, text, re.DOTALL):
                del self.sought[wire.name]
                self._follow(wire, unnamed=UNNAMED)

    def _follow(self, wire: BaseWire, greeting: bytes = b"", *, unnamed: str = "") -> None:
        """Read with `wire` from here on.

        If replies cannot be matched to requests, `unnamed` says why.
        """
        conversation = wire.open()
        self.followed.add(wire.name)
        self.greeting = b""
        if self.up.editor is not None:
            self.up.editor.follow(wire, conversation.up)
        if self.down.editor is not None:
            self.down.editor.follow(wire, conversation.down, greeting, unnamed=unnamed)

    def _lose(self, name: str, reason: str) -> None:
        del self.sought[name]
        self.followed.add(name)
        for stream in (self.up, self.down):
            if stream.record is not None:
                stream.record.unread[name] = reason
        self.proxy.event("lost", connection=self.number, reason=f"{name}: {reason}")

    # -- the end -----------------------------------------------------------------------------------

    def close(self) -> None:
        """Close both ends; receipts can still be marked as delivered for a second."""
        if not self._leave():
            return
        if self.has_hung_up:
            for sock in (self.client, self.upstream):
                with suppress(OSError):  # the peer had already closed the connection
                    sock.shutdown(socket.SHUT_WR)
            self._discard(time.monotonic() + DISCARD_S)
            return
        if self.up.is_awaited or self.down.is_awaited:
            for sock in (self.client, self.upstream):
                with suppress(OSError):  # the peer had already closed the connection
                    sock.shutdown(socket.SHUT_RDWR)
        self._linger(time.monotonic() + LINGER_S)

    def reset(self, broken: ByteSource | None = None) -> None:
        """Close both ends with RST, except the one that is `broken` already."""
        if not self._leave():
            return
        for sock in (self.client, self.upstream):
            if sock is not broken:
                reset_on_close(sock)
        self._close_sockets()

    def _leave(self) -> bool:
        """Stop all reading, sending and timers.

        Return False if the connection was closed already.
        """
        if self.closed:
            return False
        self.closed = True
        for name in tuple(self.sought) if self.has_missed else ():
            self._lose(name, "the connection ended before a clear start of a message was found")
        self.up.drop()
        self.down.drop()
        self.loop.remove(self.client.fileno())
        self.loop.remove(self.upstream.fileno())
        self.gone(self)
        return True

    def _discard(self, deadline: float) -> None:
        """Discard input until both peers have closed, or until `deadline`; then close."""
        now = time.monotonic()
        at_end = [_discard_input(sock) for sock in (self.client, self.upstream)]
        if now < deadline and not all(at_end):
            self.loop.at(now + _DISCARD_POLL_S, lambda: self._discard(deadline))
        else:
            self._linger(deadline)

    def _linger(self, deadline: float) -> None:
        """Close the sockets as soon as all receipts are delivered, at `deadline` at the latest."""
        now = time.monotonic()
        if now < deadline and (self.up.is_awaited or self.down.is_awaited):
            self.loop.at(now + LAST_POLL_S, lambda: self._linger(deadline))
        else:
            self._close_sockets()

    def _close_sockets(self) -> None:
        for stream in (self.up, self.down):
            if stream.watch is not None:
                stream.watch.stop()
        self.client.close()
        self.upstream.close()


def reset_on_close(sock: socket.SocketType) -> None:
    """Make `close` send RST."""
    with suppress(OSError):  # the peer had already reset the connection
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)


def _pass_close_notify(stream: TcpStream) -> None:
    """End the receiver's TLS session properly, unless the sender has cut off its own."""
    is_cut_off = isinstance(stream.source, TlsSocket) and not stream.source.has_close_notify
    if isinstance(stream.sink, TlsSocket) and not is_cut_off:
        stream.sink.send_close_notify()


def _discard_input(sock: socket.SocketType) -> bool:
    """Discard what has arrived, and return whether the peer has closed its half."""
    try:
        return any(not sock.recv(BUFFER) for _ in _DISCARDS)
    except OSError as error:
        return not isinstance(error, BlockingIOError)
