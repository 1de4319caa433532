"""In-memory connections on virtual time.

Bytes arrive delayed and in order, through the toxics of their link.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Mapping, Sequence
from contextvars import Context, copy_context
from random import Random

import msgspec

from straybit.backends.virtual.line import VirtualLine
from straybit.backends.virtual.loop import PROCESS, Connected, Process, ProtocolFactory, VirtualLoop
from straybit.backends.virtual.proxies import VirtualLink, VirtualProxies
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Conversation, Direction
from straybit_faults.wires import find_wire

Route = tuple[str, str, int]
"""The name of a link, its wire, and the port that its callee listens on."""


class Noise(msgspec.Struct, frozen=True, kw_only=True):
    """The latency, jitter and loss of one network.

    As in TCP, the messages in one direction of a connection keep their order.
    With `jitter_s`, a message can overtake one on another connection.
    After a message is lost, nothing more arrives on its connection; only timeouts detect that.
    """

    latency_s: float = 0.001
    """The one-way delay. A proxy on the same machine adds about 1 ms."""
    jitter_s: float = 0.0
    """Largest extra delay, drawn for each message; a higher value reorders more messages."""
    loss: float = 0.0
    """Share of the messages that are lost."""

    def __post_init__(self) -> None:
        """Raises ValueError for a negative time, or a loss that is not between 0 and 1."""
        if self.latency_s < 0 or self.jitter_s < 0 or not 0 <= self.loss <= 1:
            raise ValueError(
                f"{self} is invalid: times must be 0 or more, and the loss between 0 and 1"
            )


FAIR = Noise(jitter_s=0.002)
"""The noise of loopback on one machine.

Without jitter, two nodes that gossip with a third at the same moment would stay in lockstep,
and would never have new state to exchange.
"""


class VirtualNetwork:
    """The listeners and connections of a simulated network.

    `routes` maps each port that a caller can dial to its link.
    """

    def __init__(
        self, loop: VirtualLoop, routes: Mapping[int, Route], noise: Noise, *, seed: int
    ) -> None:
        self.loop = loop
        self.proxies = VirtualProxies(frozenset(name for name, *_ in routes.values()), self.rearm)
        self.listeners: dict[int, VirtualListener] = {}
        self.connections: dict[VirtualConnection, None] = {}  # an ordered set
        self._routes = routes
        self._noise = noise
        self.random = Random(f"{seed}/noise").random

    async def connect(self, factory: ProtocolFactory, host: str, port: int) -> Connected:
        """See loop.Network."""
        name, wire, callee = self._routes[port]
        if self.loses():
            await self.loop.create_future()  # never done: only the caller's timeout ends this
        await asyncio.sleep(self.delay_s())
        listener = self.listeners.get(callee)
        if listener is None:
            raise ConnectionRefusedError(f"nobody listens at {host}:{port}")
        link = self.proxies.links.setdefault(name, VirtualLink(name))
        connection = VirtualConnection(self, link, wire)
        connection.callee_end.accept(listener.factory, listener.context.copy())
        protocol = factory()
        connection.caller_end.begin(protocol, copy_context())
        return connection.caller_end, protocol

    def listen(self, factory: ProtocolFactory, host: str, port: int) -> VirtualListener:
        """See loop.Network."""
        if port in self.listeners:
            raise OSError(f"{host}:{port} is taken")
        self.listeners[port] = VirtualListener(self, factory, (host, port))
        return self.listeners[port]

    def rearm(self, link: str) -> None:
        """Apply the link's current toxics to its open connections."""
        for connection in list(self.connections):
            if connection.link.name == link:
                connection.arm()

    def cut_off(self, process: Process) -> None:
        """Close the listeners of a killed process, and reset its connections."""
        self.listeners = {
            port: listener
            for port, listener in self.listeners.items()
            if listener.context.get(PROCESS) is not process
        }
        for connection in list(self.connections):
            ends = (connection.caller_end, connection.callee_end)
            if any(end.context.get(PROCESS) is process for end in ends):
                connection.reset()

    def delay_s(self) -> float:
        """Return a random delay for one transmission."""
        delay_s = self._noise.latency_s
        if self._noise.jitter_s:
            delay_s += self.random() * self._noise.jitter_s
        return delay_s

    def loses(self) -> bool:
        """Decide at random whether one transmission is lost."""
        return self._noise.loss > 0 and self.random() < self._noise.loss


class VirtualListener:
    """An open port. It acts both as asyncio's Server and as that server's only socket."""

    def __init__(
        self, network: VirtualNetwork, factory: ProtocolFactory, address: tuple[str, int]
    ) -> None:
        self.factory = factory
        self.context = copy_context()
        self.sockets = (self,)
        self._network = network
        self._address = address

    def getsockname(self) -> tuple[str, int]:
        """Return host and port."""
        return self._address

    def close(self) -> None:
        """Stop accepting connections."""
        self._network.listeners.pop(self._address[1], None)


class VirtualConnection:
    """A connection: its two transports, and the toxics between them."""

    def __init__(self, network: VirtualNetwork, link: VirtualLink, wire: str) -> None:
        self.network = network
        self.link = link
        self.lost = False
        self.caller_end = VirtualTransport(self)
        self.callee_end = VirtualTransport(self)
        self.caller_end.peer = self.callee_end
        self.callee_end.peer = self.caller_end
        self._wire = wire
        self._conversation: Conversation | None = None
        network.connections[self] = None
        self._number = link.number
        link.number += 1
        if link.toxics:
            self.arm()

    def arm(self) -> None:
        """Apply the link's toxics to both directions."""
        wire = find_wire(self._wire)
        self._conversation = self._conversation or wire.open()
        for end, direction in ((self.caller_end, Direction.UP), (self.callee_end, Direction.DOWN)):
            if end.line is None:
                end.line = VirtualLine(
                    self.network.loop, end, direction, self._number, self.network.random
                )
            self.network.proxies.arm(self.link, end.line, wire, self._conversation)

    def reset(self) -> None:
        """Reset the connection at both ends."""
        self.forget()
        for end in (self.caller_end, self.callee_end):
            end.fail_with_reset()

    def forget(self) -> None:
        """Remove a closed connection, and discard the bytes that its toxics hold."""
        if self in self.network.connections:
            del self.network.connections[self]
            for end in (self.caller_end, self.callee_end):
                if end.line is not None:
                    end.line.drop()


class Segment(msgspec.Struct, gc=False):
    """Bytes sent at one instant. `ended` is true if the end of the stream follows them."""

    sent: float
    data: bytearray = msgspec.field(default_factory=bytearray)
    ended: bool = False
    arrived: bool = False


class VirtualTransport(asyncio.Transport):
    """One end of a connection."""

    peer: VirtualTransport
    context: Context

    def __init__(self, connection: VirtualConnection) -> None:
        super().__init__({"peername": ("127.0.0.1", 0)})
        self.connection = connection
        self.line: VirtualLine | None = None
        self._loop = connection.network.loop
        self._protocol: asyncio.BaseProtocol | None = None
        self._last_arrival_at = 0.0
        self._last_segment: Segment | None = None
        self._inbox: deque[Segment] = deque()
        self._reading = True
        self._closing = False
        self._is_disconnected = False
        self._unread_bytes = 0

    def begin(self, protocol: asyncio.BaseProtocol, context: Context) -> None:
        """Tell the program at this end that it is connected."""
        self.context = context
        self._protocol = protocol
        protocol.connection_made(self)

    def accept(self, factory: ProtocolFactory, context: Context) -> None:
        """Connect to a listener. Its protocol is created as soon as the listener's process runs."""
        self.context = context
        self._loop.call_soon(lambda: self.begin(factory(), context), context=context)

    # Methods that programs call

    def is_closing(self) -> bool:
        """See asyncio."""
        return self._closing

    def pause_reading(self) -> None:
        """See asyncio."""
        self._reading = False

    def resume_reading(self) -> None:
        """See asyncio."""
        self._reading = True
        self._loop.call_soon(self._read, context=self.context)

    def get_write_buffer_size(self) -> int:
        """Return the number of bytes that the other end has not read."""
        return self.peer._unread_bytes

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """See asyncio."""
        if self._closing or not data:
            return
        if self.line is None:
            self.send(data)
        else:
            self.line.first.push(memoryview(bytearray(data)))

    def close(self) -> None:
        """See asyncio."""
        if self._closing:
            return
        self._closing = True
        if self.line is None:
            self.send_end()
        else:
            self.line.first.end()
        self._loop.call_soon(self._disconnect, None, context=self.context)

    abort = close

    # Bytes in flight

    def send(self, data: bytes | bytearray | memoryview, receipts: Sequence[Receipt] = ()) -> None:
        """See line.SendingEnd."""
        segment = self._current_segment()
        if segment is not None:
            segment.data += data
            self.peer._unread_bytes += len(data)
            if receipts:
                self._loop.call_at(
                    self._last_arrival_at, self._acknowledge, receipts, context=Context()
                )

    def send_end(self) -> None:
        """See line.SendingEnd."""
        segment = self._current_segment()
        if segment is not None:
            segment.ended = True

    def reset(self) -> None:
        """See line.SendingEnd."""
        self.connection.reset()

    def _current_segment(self) -> Segment | None:
        """Return the segment that is sent now, or None if it is lost.

        After a loss, all later segments are lost too.
        """
        connection = self.connection
        now = self._loop.time()
        if (
            self._last_segment is not None
            and self._last_segment.sent == now
            and not self._last_segment.arrived
        ):
            return self._last_segment
        connection.lost = connection.lost or connection.network.loses()
        delay_s = connection.network.delay_s()
        if connection.lost or self.peer._is_disconnected:
            return None
        self._last_segment = Segment(now)
        self._last_arrival_at = max(self._last_arrival_at, now + delay_s)
        self._loop.call_at(
            self._last_arrival_at, self.peer._arrive, self._last_segment, context=self.peer.context
        )
        return self._last_segment

    def _acknowledge(self, receipts: Sequence[Receipt]) -> None:
        process = self.peer.context.get(PROCESS)
        peer_was_killed = process is not None and process.ended
        for receipt in receipts:
            receipt.delivered = None if peer_was_killed else self._loop.time()

    def _arrive(self, segment: Segment) -> None:
        segment.arrived = True
        self._inbox.append(segment)
        self._read()

    def _read(self) -> None:
        while self._inbox and self._reading and not self._closing:
            segment = self._inbox.popleft()
            protocol = self._protocol
            assert isinstance(protocol, asyncio.Protocol)
            if segment.data:
                self._unread_bytes -= len(segment.data)
                protocol.data_received(bytes(segment.data))
            if segment.ended and not self._closing and not protocol.eof_received():
                self.close()

    def fail_with_reset(self) -> None:
        """Close this end with ConnectionResetError."""
        if not self._closing:
            self._closing = True
            error = ConnectionResetError("the connection was reset by the other side")
            self._loop.call_soon(self._disconnect, error, context=self.context)

    def _disconnect(self, error: Exception | None) -> None:
        self._is_disconnected = True
        if self._protocol is not None:
            self._protocol.connection_lost(error)
        if self.peer._is_disconnected:
            self.connection.forget()
