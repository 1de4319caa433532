"""Toxics on datagrams, however these are received and sent.

Each datagram is a separate stream: wires begin to read at its first byte.
`latency` delays each datagram independently, so jitter changes their order.
Of Toxiproxy's other toxics, only `timeout` is supported.
"""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress

from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.proxy.shared import Shared
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Matcher, Timer
from straybit_faults.toxics.timeout import Timeout
from straybit_faults.toxics.transports import (
    DATAGRAM,
    open_datagram,
    reads_datagrams,
    recognise_datagram,
)
from straybit_faults.wire import Direction, Message
from straybit_faults.wires import find_wire

MAX_WAITING = 16_384
"""Maximum number of delayed datagrams per proxy;
beyond that, `latency` drops them and other toxics do not wait.
"""

MAX_DATAGRAM = 65_536
MAX_REASONS = 8
"""Number of different reasons that a toxic keeps for datagrams that it could not read."""


def read_datagram(payload: bytes, wire_name: str) -> Iterator[Message]:
    """Yield the messages in a datagram, as far as the wire can read it."""
    wire = find_wire(wire_name)
    reader = Reader(wire, open_datagram(wire).up, 0)
    reader.window = MAX_DATAGRAM
    with suppress(UnreadableError):
        for _, message in reader.feed(memoryview(payload)):
            if isinstance(message, Message):
                yield from (message, *message.passengers)


class DatagramProxy(Proxy):
    """A proxy that carries datagrams, and delays at most `max_waiting` of them."""

    def __init__(self, server: Shared, name: str, listen: str, upstream: str) -> None:
        super().__init__(server, name, listen, upstream)
        self.max_waiting = MAX_WAITING
        self.waiting: set[_Wait] = set()

    def report_full(self, connection: int) -> None:
        """Log that a datagram of this flow cannot be delayed, because too many are waiting."""
        self.event(
            "full", connection=connection, reason=f"more than {self.max_waiting} datagrams waiting"
        )


class Flow(ABC):
    """The datagrams between two sockets. Toxics treat a flow as one connection."""

    def __init__(self, proxy: DatagramProxy, number: int, source: str) -> None:
        self.proxy = proxy
        self.number = number
        self.source = source
        self.closed = False
        self.behind: deque[Callable[[], None]] = deque()
        """Callbacks to run after the current datagram has passed."""

    def pass_on(self, data: bytearray, direction: Direction) -> None:
        """Pass one datagram through the toxics."""
        self.proxy.past[direction][0] += len(data)
        matchers = self.proxy.matchers_for(self, direction)
        if matchers and data:
            Datagram(self, direction).change(data, matchers)
        else:
            self.delay(data, direction, [])
        self.catch_up()

    def catch_up(self) -> None:
        """Run the callbacks that waited for the current datagram to pass."""
        while self.behind and not self.closed:
            self.behind.popleft()()

    def delay(self, data: bytes | bytearray, direction: Direction, receipts: list[Receipt]) -> None:
        """Send a datagram after the delay that toxics such as `latency` add."""
        wait = 0.0
        for armed in self.proxy.timing_for(self, direction):
            if armed.on_data is not None:
                armed.on_data(time.monotonic())
            if isinstance(armed.attributes, Timeout):
                return
            wait += armed.attributes.delay_s(self.proxy.server.random.random())
        if not wait:
            self._send(data, direction, receipts)
        elif len(self.proxy.waiting) < self.proxy.max_waiting:
            _Wait(
                self.proxy, time.monotonic() + wait, lambda: self._send(data, direction, receipts)
            )
        else:
            self.proxy.report_full(self.number)

    @abstractmethod
    def _send(self, data: bytes | bytearray, direction: Direction, receipts: list[Receipt]) -> None:
        """Send a datagram, and record in `receipts` what becomes of it."""


class Datagram:
    """One datagram, in the role of the stream that an editor changes.

    If a wire for datagrams reads it as one message, toxics may replace it with several
    datagrams or none. Otherwise it remains one.
    """

    closing = False
    accepted = 0
    held = 0

    def __init__(self, flow: Flow, direction: Direction) -> None:
        self.flow = flow
        self.direction = direction
        self.number = flow.number
        self.receipts: list[Receipt] = []
        self.size = 0
        self.joined = bytearray()
        server = flow.proxy.server
        self.editor = Editor(Recorder(self, server.book, server.events, flow.proxy.name))
        self.editor.next = self

    def change(self, data: bytearray, matchers: list[Matcher]) -> None:
        """Pass the datagram through the editor and send the result."""
        self.size = len(data)
        names = {one.attributes.wire or recognise_datagram(bytes(data)) for one in matchers}
        for wire in map(find_wire, sorted(names, key=lambda name: name != DATAGRAM)):
            conversation = open_datagram(wire)
            self.editor.follow(
                wire, conversation.up if self.direction is Direction.UP else conversation.down
            )
        for reader in self.editor.readers:
            reader.window = MAX_DATAGRAM
        self.editor.arm(matchers)
        self.editor.push(memoryview(data))
        self.editor.conclude()
        while self.editor.held and not self._is_whole():
            self.editor.held[0].give_up("a message cannot wait within a datagram")
            self.editor.drain()
        if self.joined:
            self._send(self.joined)
        for matcher in matchers:
            reason = self.editor.record.explain(matcher.attributes)
            if reason and (reason in matcher.unread or len(matcher.unread) < MAX_REASONS):
                matcher.unread[reason] += 1

    def resume(self) -> None:
        """Do nothing: a datagram is read at once."""

    def _is_whole(self) -> bool:
        """Return whether a toxic that acts on whole datagrams holds it."""
        if not self.editor.held:
            return False
        edit = self.editor.held[0]
        return reads_datagrams(edit.reader.wire) and (edit.start, edit.end) == (0, self.size)

    def _send(self, data: bytearray) -> None:
        receipts, self.receipts = self.receipts, []
        self.flow.delay(data, self.direction, receipts)

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Take the editor's output."""
        if self._is_whole():
            self._send(bytearray(data))
        else:
            self.joined += data

    def end(self) -> None:
        """Do nothing: a datagram has no end."""

    def add(self, offset: int, receipt: Receipt) -> None:
        """Keep a receipt until its datagram is sent."""
        receipt.in_datagram = True
        self.receipts.append(receipt)

    def now(self) -> float:
        """Return CLOCK_MONOTONIC seconds."""
        return time.monotonic()

    def at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call `callback` at `when`, or immediately if too many datagrams are delayed."""
        proxy = self.flow.proxy
        if len(proxy.waiting) >= proxy.max_waiting:
            proxy.report_full(self.number)
            when = 0.0
        return _Wait(proxy, when, callback)

    def later(self, callback: Callable[[], None]) -> None:
        """Call `callback` after the current datagram, unless the flow is closed by then."""
        self.flow.behind.append(callback)
        self.flow.proxy.server.loop.soon.append(self.flow.catch_up)


class _Wait:
    """A delayed datagram, counted until its timer fires or is cancelled."""

    def __init__(self, proxy: DatagramProxy, when: float, callback: Callable[[], None]) -> None:
        self.proxy = proxy
        self.callback = callback
        proxy.waiting.add(self)
        self.timer = proxy.server.loop.at(when, self._due)

    def cancel(self) -> None:
        """Cancel the callback; has no effect after it has run."""
        self.timer.cancel()
        self.proxy.waiting.discard(self)

    def _due(self) -> None:
        self.proxy.waiting.discard(self)
        self.callback()
