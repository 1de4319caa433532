"""A UDP proxy.

Each client is a flow with its own socket to the upstream,
and every datagram passes through the toxics; see `flow`.
A flow ends after `idle_s` without a datagram,
or when there are too many flows and it is the least recently used.
Datagrams that a socket does not accept are lost, as usual with UDP, and an event is logged.
"""

from __future__ import annotations

import socket
import time
from collections import OrderedDict
from ipaddress import ip_address
from typing import Any

from straybit_faults.proxy.address import family_of
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.flow import MAX_DATAGRAM, MAX_WAITING, DatagramProxy, Flow
from straybit_faults.proxy.shared import Shared
from straybit_faults.proxy.udp_drops import count_drops
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Content, Toxic
from straybit_faults.toxics.delay import Delay
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.latency import Latency
from straybit_faults.toxics.timeout import Timeout
from straybit_faults.toxics.transports import acts_on_datagrams
from straybit_faults.wire import Direction

MAX_FLOWS = 1_024
"""Maximum number of clients of one proxy.

A new one replaces the one that has been silent longest.
"""

IDLE_S = 60.0
"""Time without a datagram after which a flow is closed."""

_ROUNDS = 64
_SETTLED_S = 0.005  # until a receiver on this machine has taken a datagram or counted it as dropped

Address = tuple[Any, ...]


class UdpProxy(DatagramProxy):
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
        self.flows: OrderedDict[Address, SocketFlow] = OrderedDict()

    def open_listener(self, host: str, port: int) -> socket.socket:
        """Return a bound socket. Raises OSError, and ApiError if the upstream is a host name."""
        if not self.addresses:
            raise ApiError.bad_body(
                f"the upstream of a udp proxy needs a numeric address, not {self.upstream}"
            )
        listener = _open_socket(host)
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
        if isinstance(toxic, Delay) and not acts_on_datagrams(toxic):
            raise ApiError.bad_body("delay holds whole datagrams: aim it by the wire datagram")
        if isinstance(toxic, Content) and toxic.offset is not None:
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
                data, address = self.listener.recvfrom(MAX_DATAGRAM)
            except BlockingIOError:
                return
            except OSError:
                continue  # an earlier answer could not be delivered
            flow = self._flow(address)
            if flow is not None:
                flow.pass_on(bytearray(data), Direction.UP)
        self.server.loop.soon.append(self.ready)

    def _flow(self, address: Address) -> SocketFlow | None:
        flow = self.flows.get(address)
        if flow is None:
            if len(self.flows) >= self.max_flows:
                self._forget_oldest()
                self.event(
                    "full", reason=f"more than {self.max_flows} flows: the oldest was forgotten"
                )
            try:
                flow = SocketFlow(self, address, self.number)
            except OSError as error:
                self.event("full", reason=f"no socket for the upstream: {error}")
                return None
            self.flows[address] = flow
            self.number += 1
            if self.server.verbose:
                self.event("connected", connection=flow.number, reason=f"from {flow.source}")
        self.mark_used(flow)
        return flow

    def mark_used(self, flow: SocketFlow) -> None:
        """Mark a flow as the most recently used, and close flows idle for `idle_s`."""
        self.flows.move_to_end(flow.address)
        flow.used = time.monotonic()
        while next(iter(self.flows.values())).used < flow.used - self.idle_s:
            self._forget_oldest()

    def _forget_oldest(self) -> None:
        self.flows.popitem(last=False)[1].close()


class SocketFlow(Flow):
    """One client and its socket to the upstream."""

    proxy: UdpProxy

    def __init__(self, proxy: UdpProxy, address: Address, number: int) -> None:
        super().__init__(proxy, number, str(address[0]))
        self.address = address
        self.used = 0.0
        self.upstream = _open_socket(proxy.target[0])
        self.upstream.setblocking(False)
        self.upstream.connect(proxy.target)
        self.refusals = 0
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
                data = self.upstream.recv(MAX_DATAGRAM)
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

    def _send(self, data: bytes | bytearray, direction: Direction, receipts: list[Receipt]) -> None:
        listener = self.proxy.listener
        if self.closed or listener is None:
            return
        host, port = self.proxy.target if direction is Direction.UP else self.address[:2]
        dropped = count_drops(port) if receipts else 0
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
                count_drops(port) == dropped
                and not (is_here and dropped is None)
                and self.refusals == refusals
            )
            for receipt in receipts:
                receipt.delivered = now if is_taken else None

        self.proxy.server.loop.at(now + _SETTLED_S, settle)


def _open_socket(host: str) -> socket.socket:
    """Return a socket that can send any datagram; by default, macOS refuses more than 9 KiB."""
    sock = socket.socket(family_of(host), socket.SOCK_DGRAM)
    if sock.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) < MAX_DATAGRAM:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, MAX_DATAGRAM)
    return sock
