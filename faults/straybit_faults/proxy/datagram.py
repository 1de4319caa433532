"""A UDP proxy.

Each client is a flow with its own socket to the upstream,
and every datagram passes through the toxics.
A flow ends after `idle_s` without a datagram,
or when there are too many flows and it is the least recently used.
Each datagram is a separate stream: wires begin to read at its first byte.
`latency` delays each datagram independently, so jitter changes their order.
Of Toxiproxy's other toxics, only `timeout` is supported.
Datagrams that a socket does not accept are lost, as usual with UDP, and an event is logged.
"""

from __future__ import annotations

import socket
import sys
import time
from collections import OrderedDict, deque
from collections.abc import Callable
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from straybit_faults.proxy.address import family_of
from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.proxy.shared import Shared
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Content, Matcher, Timer, Toxic
from straybit_faults.toxics.delay import Delay
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.latency import Latency
from straybit_faults.toxics.timeout import Timeout
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire

MAX_FLOWS = 1_024
"""Maximum number of clients of one proxy.

A new one replaces the one that has been silent longest.
"""

IDLE_S = 60.0
"""Time without a datagram after which a flow is closed."""

MAX_WAITING = 16_384
"""Maximum number of delayed datagrams per proxy;
beyond that, `latency` drops them and other toxics do not wait.
"""

_DATAGRAM = 65_536
_ROUNDS = 64
_SETTLED_S = 0.005  # until a receiver on this machine has taken a datagram or counted it as dropped

Address = tuple[Any, ...]


class UdpProxy(Proxy):
    """A UDP proxy; see the module. The constants of the same names describe its limits."""

    protocol = "udp"

    def __init__(
        self,
        server: Shared,
        name: str,
        listen: str,
        upstream: str,
        *,
        max_flows: int = MAX_FLOWS,
        idle_s: float = IDLE_S,
        max_waiting: int = MAX_WAITING,
    ) -> None:
        super().__init__(server, name, listen, upstream)
        self.max_flows = max_flows
        self.idle_s = idle_s
        self.max_waiting = max_waiting
        self.flows: OrderedDict[Address, Flow] = OrderedDict()
        self.waiting: set[_Wait] = set()

    def open_listener(self, host: str, port: int) -> socket.socket:
        """Return a bound socket. Raises OSError, and ApiError if the upstream is a host name."""
        if not self.addresses:
            raise ApiError.bad_body(
                f"the upstream of a udp proxy needs a numeric address, not {self.upstream}"
            )
        listener = socket.socket(family_of(host), socket.SOCK_DGRAM)
        try:
            listener.setblocking(False)
            listener.bind((host, port))
        except OSError:
            listener.close()
            raise
        return listener

    def stop(self) -> None:
        """Close the listener and every flow."""
        self.close_listener()
        while self.flows:
            self._forget_oldest()

    def check(self, kind: str, toxic: Toxic) -> None:
        """Raise ApiError also for toxics that only apply to streams."""
        super().check(kind, toxic)
        if isinstance(toxic, Delay) and toxic.wire != "datagram":
            raise ApiError.bad_body("delay holds whole datagrams: aim it by the wire datagram")
        if isinstance(toxic, Content) and toxic.is_about_bytes:
            raise ApiError.bad_body("a udp link is not a stream; aim by wire and message")
        if isinstance(toxic, Interruption) or not isinstance(toxic, Content | Latency | Timeout):
            raise ApiError.bad_body(f"toxic {kind} has no meaning on a udp link")

    @property
    def is_busy(self) -> bool:
        """Return whether any datagram is delayed."""
        return bool(self.waiting)

    def ready(self) -> None:
        """Receive datagrams from clients."""
        for _ in range(_ROUNDS):
            if self.listener is None:
                return
            try:
                data, address = self.listener.recvfrom(_DATAGRAM)
            except BlockingIOError:
                return
            except OSError:
                continue  # an earlier answer could not be delivered
            flow = self._flow(address)
            if flow is not None:
                flow.pass_on(bytearray(data), Direction.UP)
        self.server.loop.soon.append(self.ready)

    def _flow(self, address: Address) -> Flow | None:
        flow = self.flows.get(address)
        if flow is None:
            if len(self.flows) >= self.max_flows:
                self._forget_oldest()
                self.event(
                    "full", reason=f"more than {self.max_flows} flows: the oldest was forgotten"
                )
            try:
                flow = Flow(self, address, self.number)
            except OSError as error:
                self.event("full", reason=f"no socket for the upstream: {error}")
                return None
            self.flows[address] = flow
            self.number += 1
            if self.server.verbose:
                self.event("connected", connection=flow.number, reason=f"from {flow.source}")
        self.mark_used(flow)
        return flow

    def mark_used(self, flow: Flow) -> None:
        """Mark a flow as the most recently used, and close flows idle for `idle_s`."""
        self.flows.move_to_end(flow.address)
        flow.used = time.monotonic()
        while next(iter(self.flows.values())).used < flow.used - self.idle_s:
            self._forget_oldest()

    def report_full(self, connection: int) -> None:
        """Log that a datagram of this flow cannot be delayed, because too many are waiting."""
        self.event(
            "full", connection=connection, reason=f"more than {self.max_waiting} datagrams waiting"
        )

    def _forget_oldest(self) -> None:
        self.flows.popitem(last=False)[1].close()


class Flow:
    """One client and its socket to the upstream."""

    def __init__(self, proxy: UdpProxy, address: Address, number: int) -> None:
        self.proxy = proxy
        self.address = address
        self.number = number
        self.source = str(address[0])
        self.used = 0.0
        self.upstream = socket.socket(family_of(proxy.target[0]), socket.SOCK_DGRAM)
        self.upstream.setblocking(False)
        self.upstream.connect(proxy.target)
        self.closed = False
        self.refusals = 0
        self.behind: deque[Callable[[], None]] = deque()
        """Callbacks to run after the current datagram has passed."""
        proxy.server.loop.add(self.upstream.fileno(), lambda _: self._ready())

    def close(self) -> None:
        """Close the socket; datagrams that are still delayed are lost."""
        self.closed = True
        self.proxy.server.loop.remove(self.upstream.fileno())
        self.upstream.close()

    def _ready(self) -> None:
        for _ in range(_ROUNDS):
            if self.closed:
                return
            try:
                data = self.upstream.recv(_DATAGRAM)
            except BlockingIOError:
                return
            except OSError as error:
                self.refusals += 1
                self.proxy.event(
                    "refused",
                    connection=self.number,
                    reason=f"{self.proxy.upstream}: {error.strerror}",
                )
                continue
            self.proxy.mark_used(self)
            self.pass_on(bytearray(data), Direction.DOWN)
        self.proxy.server.loop.soon.append(self._ready)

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

    def _send(self, data: bytes | bytearray, direction: Direction, receipts: list[Receipt]) -> None:
        listener = self.proxy.listener
        if self.closed or listener is None:
            return
        host, port = self.proxy.target if direction is Direction.UP else self.address[:2]
        dropped = _drops(port) if receipts else 0
        try:
            if direction is Direction.UP:
                self.upstream.send(data)
            else:
                listener.sendto(data, self.address)
        except OSError as error:
            self.proxy.event(
                "dropped", connection=self.number, reason=f"not sent: {error.strerror}"
            )
            return
        self.proxy.past[direction][1] += len(data)
        if receipts:
            self._certify(receipts, port, is_here=ip_address(host).is_loopback, dropped=dropped)

    def _certify(
        self, receipts: list[Receipt], port: int, *, is_here: bool, dropped: int | None
    ) -> None:
        """Mark receipts as sent, and as delivered unless the datagram was refused or dropped."""
        now = time.monotonic()
        refusals = self.refusals
        for receipt in receipts:
            receipt.sent = now

        def settle() -> None:
            is_taken = (
                _drops(port) == dropped
                and not (is_here and dropped is None)
                and self.refusals == refusals
            )
            for receipt in receipts:
                receipt.delivered = now if is_taken else None

        self.proxy.server.loop.at(now + _SETTLED_S, settle)


class Datagram:
    """One datagram, in the role of the stream that an editor changes.

    Toxics of the wire `datagram` may replace it with several datagrams or none;
    with other wires it remains one.
    """

    closing = False
    accepted = 0
    held = 0

    def __init__(self, flow: Flow, direction: Direction) -> None:
        self.flow = flow
        self.direction = direction
        self.number = flow.number
        self.receipts: list[Receipt] = []
        self.joined = bytearray()
        server = flow.proxy.server
        self.editor = Editor(Recorder(self, server.book, server.events, flow.proxy.name))
        self.editor.next = self

    def change(self, data: bytearray, matchers: list[Matcher]) -> None:
        """Pass the datagram through the editor and send the result."""
        names = {matcher.attributes.wire for matcher in matchers}
        for wire in map(find_wire, sorted(names, key=lambda name: name != "datagram")):
            conversation = wire.open()
            self.editor.follow(
                wire, conversation.up if self.direction is Direction.UP else conversation.down
            )
        for reader in self.editor.readers:
            reader.window = _DATAGRAM
        self.editor.arm(matchers)
        self.editor.push(memoryview(data))
        self.editor.conclude()
        while self.editor.held and not self._is_whole():
            self.editor.held[0].give_up("a message cannot wait within a datagram")
            self.editor.drain()
        if self.joined:
            self._send(self.joined)

    def resume(self) -> None:
        """Do nothing: a datagram is read at once."""

    def _is_whole(self) -> bool:
        """Return whether a toxic that acts on whole datagrams holds it."""
        return bool(self.editor.held) and self.editor.held[0].reader.wire.name == "datagram"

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

    def __init__(self, proxy: UdpProxy, when: float, callback: Callable[[], None]) -> None:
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


def _drops(port: int) -> int | None:
    """Return how many datagrams the local sockets bound to `port` have dropped.

    Return None if there is no such socket.
    The numbers come from proc(5); on systems other than Linux, the result is always 0.
    """
    if sys.platform != "linux":
        return 0
    suffix = f":{port:04X}"
    tables = [path for path in (Path("/proc/net/udp"), Path("/proc/net/udp6")) if path.exists()]
    lines = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
    found = [int(line[-1]) for line in lines if line[1].endswith(suffix)]
    return sum(found) if found else None
