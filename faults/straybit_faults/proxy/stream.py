"""One direction of one connection, which passes bytes through its toxics, or splices them.

Theory of operation.
A direction is always in one of three modes:
*read* reads into a buffer shared by all connections and passes the bytes to the first toxic,
or sends them at once;
*splice* moves bytes through a pooled pipe inside the kernel;
*relay* sends each small read at once, and a wire reads it afterwards; see `RelayReader`.
Both directions relay together: after a small read without toxics, and until a larger one.
Splicing starts when a read has filled the buffer and no toxic needs the bytes that follow.
It ends before the next byte that a toxic needs (a flip by offset needs only one),
and after several short reads.
A wire without toxics does not end splicing: it gets a copy of the bytes, from a peek at the socket.
While a wire finds large messages, it only gets their heads.
Events are edge-triggered, so `resume` reads until the socket is empty or the receiver blocks.
Unsent data is at most one buffer (`left`) or one pipe, and nothing more is read until it is sent.
A short read means that the socket is empty, unless the peer has hung up:
then the end must also be read.
Only a read can detect the end of the stream, because a splice also stops at urgent data.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Protocol

from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.loop import Loop, LoopTimer
from straybit_faults.proxy.pipes import CAN_SPLICE, Pipe
from straybit_faults.proxy.poller import ERROR, HANGUP, READ, WRITE
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.reader import ENDLESS, MAX_SKIMMED
from straybit_faults.proxy.receipts import DeliveryWatch
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.proxy.relay import RelayReader
from straybit_faults.proxy.reply_filter import ReplyFilter
from straybit_faults.proxy.tls.sockets import TlsSocket
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Armed, Stage
from straybit_faults.toxics.base import renew_chain
from straybit_faults.wire import BaseWire, Direction

BUFFER = 65_536
"""Size of one read in bytes,
and the most that a stalled connection without toxics or a wire keeps in memory.
"""

_BROKEN = 0x8  # EPOLLERR alone
_IN = READ | ERROR | HANGUP
_BUSY = READ | WRITE  # the bits of nearly every event
_OPENING = 8
_ROUNDS = range(16)  # reads of one direction before other connections get their turn
_SHORT = 32_768  # a spliced read of fewer bytes is short
_SHORT_READS = 4  # number of consecutive short reads that ends splicing

_SPLICE_FLAGS = 1 | 2  # SPLICE_F_MOVE | SPLICE_F_NONBLOCK

_LARGE = 262_144
"""Size of one read in bytes if stages need the data.

Splicing fewer bytes than these takes longer than copying them.
"""

_LARGEST = 1_048_576
"""Size of one read in bytes if only an editor needs the data.

Each read costs as much as parsing several messages.
"""

_HEAD = 32_768
"""Size of one read in bytes after a message of at least `_LARGE` bytes;
enough for the fields that wires look at.
"""

_head = memoryview(bytearray(_HEAD))
_largest = memoryview(bytearray(_LARGEST))
_large = memoryview(bytearray(_LARGE))
_shared = memoryview(bytearray(BUFFER))


def _buffer_for(editor: Editor) -> memoryview:
    return _head if editor.last_size >= _LARGE else _largest


class ByteSource(Protocol):
    """A non-blocking socket to read from, or what stands for one while the proxy ends TLS."""

    def fileno(self) -> int:
        """Return its descriptor."""

    def recv_into(self, buffer: memoryview, size: int = 0, flags: int = 0, /) -> int:
        """Read into `buffer`, and return the number of bytes. Raises OSError."""


class Ends(Protocol):
    """The connection that a stream belongs to."""

    proxy: Proxy
    loop: Loop
    number: int
    closed: bool
    speaker: TcpStream | None
    """The direction that received data last."""

    def handle_end(self, stream: TcpStream) -> None:
        """Handle the end of a stream after everything was sent."""

    def handle_error(self, stream: TcpStream, error: OSError) -> None:
        """Handle an error while reading from the sender."""

    def redial(self, error: OSError) -> bool:
        """Try the upstream's next address, if any, when `error` is a refused connection."""

    def reset(self) -> None:
        """Close both ends with RST."""


@dataclass(slots=True, eq=False)
class TcpStream:
    """The bytes that flow from `source` to `sink`.

    A stream is both the last stage of its own chain and the `Line` of its stages.
    """

    connection: Ends
    direction: Direction
    source: ByteSource
    sink: socket.SocketType | TlsSocket
    first: Any = field(init=False)  # first stage of the chain
    buffer: memoryview = _shared
    editor: Editor | None = None
    record: Recorder | None = None  # kept when the editor is removed
    stages: Sequence[Stage[Any]] = ()
    filter: ReplyFilter | None = None  # comes before the chain while extra replies are due
    watch: DeliveryWatch | None = None
    back: TcpStream = field(init=False)
    """The other direction."""
    left: bytearray | None = None
    pipe: Pipe | None = None
    is_inside_tls: bool = False  # then the sockets have other bytes, which cannot be spliced
    is_relaying: bool = False
    relay: RelayReader | None = (
        None  # shared by both directions while relaying, if they have editors
    )
    read_later: Callable[[bytes], None] | None = None  # its method for this direction
    opening: bytes = b""  # the first bytes, by which a protocol can be recognised
    received: int = 0
    sent: int = 0
    held: int = 0
    room: int = BUFFER
    short_reads: int = 0
    hung: bool = False
    ended: bool = False  # the sender has closed its half
    ending: bool = False  # close the receiver's half once everything is sent
    closing: bool = False  # then close the whole connection

    def __post_init__(self) -> None:
        self.first = self

    def ready(self, bits: int) -> None:
        """Handle an event of `source`, to which the other direction sends."""
        back = self.back
        if bits | READ == _BUSY and back.left is None and back.pipe is None:
            if not bits & READ:
                return
            if self.is_relaying:
                self._relay()
            else:
                self.resume()
            return
        if bits & HANGUP:
            self.hung = True
            self.leave_relay()
        if bits & _IN:
            if bits & _BROKEN and self.ended:
                self.connection.reset()
                return
            self.resume()
        if bits & WRITE and back.is_blocked:
            back.flush()

    def wants(self) -> tuple[bool, bool]:
        """Return whether to read `source`, and whether the other direction waits to write to it."""
        return not (self.ended or self.is_blocked or self.held >= self.room), self.back.is_blocked

    # -- modes -------------------------------------------------------------------------------------

    def resume(self) -> None:
        """Pass bytes on until none are left, the receiver blocks, or other connections are due.

        Does nothing if the connection is closed.
        """
        if self.is_relaying:
            self._relay()
            self.connection.loop.catch_up()
        elif self.pipe is None:
            self._read()
        else:
            self._splice(self.pipe)

    def _relay(self) -> None:
        connection = self.connection
        try:
            count = self.source.recv_into(_shared)
        except BlockingIOError:
            return
        except OSError as error:
            self.leave_relay()
            connection.handle_error(self, error)
            return
        data = _shared[:count]
        if not 0 < count <= MAX_SKIMMED:
            self._read_instead(data)
            return
        connection.speaker = self
        self.received += count
        if self.read_later is not None:
            connection.loop.unread.append((self.read_later, data.tobytes()))
        try:  # as `push` does, without the cost of two calls
            sent = self.sink.send(data)
        except BlockingIOError:
            sent = 0
        except OSError:
            connection.reset()
            return
        self.sent += sent
        if sent < count:
            self._keep(data[sent:])

    def _read_instead(self, data: memoryview) -> None:
        """Pass bytes that cannot be relayed to the chain; no bytes mean the end of the stream."""
        self.leave_relay()
        if not data:
            self.stop()
            return
        self.received += len(data)
        self.first.push(data)
        self.connection.speaker = self
        if len(data) == BUFFER and not self._enter_splice():
            self._read()

    @property
    def _can_relay(self) -> bool:
        if self.stages or self.filter is not None or self.pipe is not None or self.is_busy:
            return False
        if self.ended or self.hung or self.connection.closed:
            return False
        if self.watch is not None and (self.watch.unsent or self.watch.flying):
            return False
        if self.editor is None:
            return self.first is self  # a backlog must get every byte
        return self.editor.only_reads

    def _enter_relay(self) -> None:
        if not (self.back._can_relay and self._can_relay):
            return
        up, down = (self, self.back) if self.direction is Direction.UP else (self.back, self)
        if up.editor is not None and down.editor is not None:
            up.relay = down.relay = relay = RelayReader(up.editor, down.editor)
            up.read_later, down.read_later = relay.take_up, relay.take_down
        elif up.editor is not down.editor:
            return
        up.is_relaying = down.is_relaying = True

    def leave_relay(self) -> None:
        """Stop relaying in both directions, and bring the editors up to date."""
        if not self.is_relaying:
            return
        relay = self.relay
        for stream in (self, self.back):
            stream.is_relaying, stream.relay, stream.read_later = False, None, None
        if relay is not None:
            self.connection.loop.catch_up()
            relay.settle()

    def _read(self) -> None:
        for _ in _ROUNDS:
            if (
                self.left is not None
                or self.ended
                or self.held >= self.room
                or self.connection.closed
            ):
                return
            buffer = self.buffer
            if buffer is _largest and self.editor is not None:
                buffer = _buffer_for(self.editor)
            try:
                count = self.source.recv_into(buffer)
            except BlockingIOError:
                return
            except OSError as error:
                self.connection.handle_error(self, error)
                return
            if not count:
                self.stop()
                return
            data = buffer[:count]
            if not self.received:
                self.opening = data[:_OPENING].tobytes()
            self.received += count
            self.first.push(data)
            self.connection.speaker = self
            if count >= BUFFER or count == len(buffer):
                if self._enter_splice():
                    return
            elif not self.hung:
                if count <= MAX_SKIMMED and self.received > count and self.back.received:
                    self._enter_relay()
                return
        self.connection.loop.soon.append(self.resume)

    def _watcher(self) -> Editor | None:
        """Return the editor if nothing else needs the bytes, and it only reads them."""
        if self.stages or self.held or self.connection.closed or self.editor is None:
            return None
        return self.editor if self.editor.only_reads and self.filter is None else None

    def _count_bypassable(self) -> int:
        """Return how many of the next bytes may bypass the toxics."""
        if self.stages or self.held or self.connection.closed or self.filter is not None:
            return 0
        return ENDLESS if self.editor is None else self.editor.count_bypassable()

    def _splice(self, pipe: Pipe) -> None:
        source, sink = self.source.fileno(), self.sink.fileno()
        for _ in _ROUNDS:
            try:
                if not pipe.filled:
                    most, editor, seen = self._count_bypassable(), self._watcher(), None
                    if editor is not None and most < _LARGE - _HEAD:
                        seen = _buffer_for(editor)[: pipe.size]
                        most = self.source.recv_into(seen, 0, socket.MSG_PEEK)
                    count = most and os.splice(
                        source, pipe.writer, min(pipe.size, most), flags=_SPLICE_FLAGS
                    )
                    if not count:
                        self._leave_splice()
                        break
                    pipe.filled = count
                    self.received += count
                    if self.editor is not None:
                        self.editor.skip(count, None if seen is None else seen[:count])
                    self.short_reads = self.short_reads + 1 if count < _SHORT else 0
                moved = os.splice(pipe.reader, sink, pipe.filled, flags=_SPLICE_FLAGS)
            except BlockingIOError:
                if pipe.filled:
                    return
                self._leave_splice()
                if not self.hung:
                    return
                break
            except OSError as error:
                self.connection.handle_error(self, error)
                return
            pipe.filled -= moved
            self.sent += moved
            if self.short_reads >= _SHORT_READS and not pipe.filled:
                self._leave_splice()
                break
        self.connection.loop.soon.append(self.resume)

    def _enter_splice(self) -> bool:
        """Splice the next bytes if that is possible and worth it; otherwise return False."""
        if self.is_inside_tls:
            return False
        is_worth = self._watcher() is not None or self._count_bypassable() >= _LARGE - _HEAD
        if not (CAN_SPLICE and self.left is None and is_worth):
            return False
        self.pipe = self.connection.proxy.server.pipes.take()
        if self.pipe is None:
            return False
        self.short_reads = 0
        self._splice(self.pipe)
        return True

    def _leave_splice(self) -> None:
        """Return to the previous mode; bytes in the pipe are kept in `left`."""
        pipe, self.pipe = self.pipe, None
        if pipe is not None:
            if pipe.filled:
                self._keep(memoryview(os.read(pipe.reader, pipe.filled)))
                pipe.filled = 0
            self.connection.proxy.server.pipes.give(pipe)

    def stop(self) -> None:
        """Stop reading; bytes in transit are still delivered."""
        if not self.ended:
            self.ended = True
            self.leave_relay()
            if self.pipe is not None:
                self._leave_splice()
            self.first.end()

    def _keep(self, data: memoryview) -> None:
        if self.left is None:
            self.left = bytearray()
            self.leave_relay()
        self.left += data

    # -- the end of the chain ----------------------------------------------------------------------

    @property
    def is_blocked(self) -> bool:
        """Return whether bytes are waiting for the receiver's socket."""
        return self.left is not None or (self.pipe is not None and self.pipe.filled > 0)

    @property
    def is_busy(self) -> bool:
        """Return whether bytes of this direction are held in memory."""
        return self.is_blocked or self.held > 0

    @property
    def is_awaited(self) -> bool:
        """Return whether the receiver has not acknowledged all changed bytes."""
        return self.watch is not None and bool(self.watch.flying)

    @property
    def accepted(self) -> int:
        """Return the number of bytes sent to the receiver or queued for it."""
        return (
            self.sent
            + self.held
            + len(self.left or b"")
            + (self.pipe.filled if self.pipe is not None else 0)
        )

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Send bytes, and keep what the socket does not accept yet."""
        if self.pipe is not None:  # the editor's own answer must not overtake the bytes in the pipe
            self._leave_splice()
        if self.left is not None:
            self.left += data
        elif 0 <= (sent := self._send(data)) < len(data):
            self._keep(memoryview(data)[sent:])

    def _send(self, data: bytes | bytearray | memoryview) -> int:
        """Return how many bytes the socket accepted, or -1 if the connection broke."""
        began = 0.0 if self.watch is None else self.watch.begin()
        try:
            sent = self.sink.send(data)
        except BlockingIOError:
            return 0
        except OSError as error:
            if self.connection.redial(error):
                return 0
            self.connection.reset()
            return -1
        self.sent += sent
        if self.watch is not None:
            self.watch.mark_sent(began)
        return sent

    def end(self) -> None:
        """Close the receiver's half once everything is sent."""
        if self.ending or self.connection.closed:
            return
        self.ending = True
        if not self.is_blocked:
            self.connection.handle_end(self)

    def flush(self) -> None:
        """Send the remaining bytes, because the receiver's socket accepts data again."""
        if self.left is not None:
            sent = self._send(self.left)
            if sent < 0:
                return
            if sent < len(self.left):
                del self.left[:sent]
                return
            self.left = None
        if self.ending:
            self.connection.handle_end(self)
        else:
            self.resume()

    # -- toxics ------------------------------------------------------------------------------------

    def arm(self, editor: Editor | None, toxics: Iterable[Armed[Any]]) -> None:
        """Replace the editor and the toxics that change no messages."""
        if self.pipe is not None:
            self._leave_splice()
        self.stages, self.first = renew_chain(self, self.stages, toxics, editor)
        self.editor = editor
        if editor is not None:
            observers = [stage for stage in self.stages if stage.observes]
            editor.is_observed = bool(observers)
            editor.is_sampled = bool(observers) and all(stage.samples for stage in observers)
        if self.filter is not None:
            self.filter.next, self.first = self.first, self.filter
        if self.connection.closed:
            return
        self.room = max((stage.room for stage in self.stages), default=BUFFER)
        will_splice = editor is None or (CAN_SPLICE and editor.only_reads)
        self.buffer = _large if self.stages else _shared if will_splice else _largest
        self.connection.loop.soon.append(self.resume)
        if self.watch is not None:
            # clients often remove a toxic and then ask whether its change was delivered
            self.watch.poll()

    def remove_reply(self, wire: BaseWire, request: bytes, *, after: int) -> None:
        """Remove the reply to a duplicated request, which comes `after` that many more replies."""
        if self.editor is None:
            return
        if self.filter is None:
            self.leave_relay()
            if self.pipe is not None:
                self._leave_splice()
                self.later(self.flush if self.left is not None else self.resume)
            self.filter = ReplyFilter(self.editor, wire, self._remove_filter)
            self.filter.next, self.first = self.first, self.filter
        self.filter.expect(request, after=after)

    def _remove_filter(self) -> None:
        if self.filter is not None:
            self.first, self.filter = self.filter.next, None

    def drop(self) -> None:
        """Release all resources, because the connection is closed."""
        self.leave_relay()
        if self.editor is not None:
            self.editor.drop()
        for stage in self.stages:
            stage.drop()
        if self.pipe is not None:
            self.connection.proxy.server.pipes.give(self.pipe)
            self.pipe = None
        self.left = None

    def add(self, offset: int, receipt: Receipt) -> None:
        """Track the receipt of the byte at `offset` in the stream that the receiver gets."""
        if self.watch is None:
            self.watch = DeliveryWatch(self)
        self.watch.add(offset, receipt)

    # -- the line, as stages see it ----------------------------------------------------------------

    @property
    def number(self) -> int:
        """Return the connection's number within its proxy, from 0."""
        return self.connection.number

    def now(self) -> float:
        """Return CLOCK_MONOTONIC seconds."""
        return time.monotonic()

    def at(self, when: float, callback: Callable[[], None]) -> LoopTimer:
        """Call `callback` at `when`."""
        return self.connection.loop.at(when, callback)

    def later(self, callback: Callable[[], None]) -> None:
        """Call `callback` soon, unless the connection is closed by then."""
        self.connection.loop.soon.append(lambda: None if self.connection.closed else callback())

    def random(self) -> float:
        """Return a random number in [0, 1) from the server's generator."""
        return self.connection.proxy.server.random.random()

    def reset(self) -> None:
        """Close the whole connection with RST to both ends."""
        self.connection.reset()

    def bulk(self, count: int) -> list[tuple[int, int, int]]:
        """Return which of the last `count` bytes are bulk; see `Bulk.take`."""
        return (
            []
            if self.editor is None
            else self.editor.bulk.take(self.editor.fed - count, self.editor.fed)
        )

    def log(self) -> Callable[..., None]:
        """Return a function that adds passages to the traffic log."""
        proxy = self.connection.proxy
        return partial(
            proxy.server.traffic.record, proxy.name, self.connection.number, self.direction
        )
