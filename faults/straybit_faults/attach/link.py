"""A link of an attached application: one set of toxics for its connections and its datagrams."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.link_set import LinkSet, stable_port
from straybit_faults.attach.tap import DatagramTap
from straybit_faults.proxy.datagram import MAX_FLOWS
from straybit_faults.proxy.flow import DatagramProxy, Flow
from straybit_faults.proxy.proxy import Caller
from straybit_faults.proxy.shared import Shared
from straybit_faults.proxy.tcp import TcpProxy
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Armed, Content, Toxic
from straybit_faults.toxics.transports import acts_on_connections, acts_on_datagrams
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire


class AttachedLink(TcpProxy, DatagramProxy):
    """The link `a:b` has the connections that `a` opens to `b`, and the datagrams from `a` to `b`.

    All its datagrams travel up. Those from `b` to `a` belong to `b:a`, even if they are replies.
    A toxic counts the messages of both transports together, so a single flip happens once.
    """

    def __init__(self, server: Shared, name: str, listen: str, upstream: str) -> None:
        super().__init__(server, name, listen, upstream)
        self.sets: dict[str, LinkSet] = {}
        """For each toxic that the link shares with others, their set."""
        self._flow_numbers = itertools.count()
        self._flow_for = lru_cache(MAX_FLOWS)(self._new_flow)

    @property
    def needs_datagrams(self) -> bool:
        """Whether the link would do anything but pass its datagrams on."""
        return not self.enabled or any(map(self._reaches_datagrams, self.armed.values()))

    def check(self, kind: str, toxic: Toxic) -> None:
        """Raise ApiError for a toxic that can act on neither transport."""
        if not acts_on_datagrams(toxic):
            super().check(kind, toxic)

    def carry_datagram(self, tap: DatagramTap, envelope: Envelope, payload: bytes) -> None:
        """Pass a diverted datagram through the toxics. A disabled link drops it."""
        if self.enabled:
            self._flow_for(tap, envelope).pass_on(bytearray(payload), Direction.UP)

    def _new_flow(self, tap: DatagramTap, envelope: Envelope) -> Flow:
        return _DivertedFlow(self, next(self._flow_numbers), tap, envelope)

    def _active(self, connection: Caller, direction: Direction) -> Iterator[Armed[Any]]:
        toxics = super()._active(connection, direction)
        if isinstance(connection, _DivertedFlow):
            on_port = (
                armed for armed in toxics if self._udp_port(armed) in (None, connection.port)
            )
            return filter(self._reaches_datagrams, on_port)
        return filter(self._reaches_connections, toxics)

    def _udp_port(self, armed: Armed[Any]) -> int | None:
        return self.sets[armed.name].udp_port if armed.name in self.sets else None

    def _reaches_datagrams(self, armed: Armed[Any]) -> bool:
        if armed.direction is Direction.DOWN or armed.connections is not None:
            return False
        names_port = armed.name in self.sets and self.sets[armed.name].port is not None
        return not names_port and acts_on_datagrams(armed.attributes)

    def _reaches_connections(self, armed: Armed[Any]) -> bool:
        is_by_role = armed.name in self.sets and self.sets[armed.name].by_role
        toxic = armed.attributes
        if is_by_role and isinstance(toxic, Content) and self._rules_out(toxic.wire):
            return False  # the wrong parser could find a message, or hold bytes back
        return self._udp_port(armed) is None and acts_on_connections(toxic)

    def _rules_out(self, wire: str | None) -> bool:
        """Return whether a wire would have been recognised by now, if the link carried it."""
        if wire is None or not self.recognised or wire in self.recognised:
            return False
        protocol = find_wire(wire)
        return bool(protocol.opening or protocol.greeting)


class _DivertedFlow(Flow):
    """The datagrams that have the same envelope."""

    def __init__(
        self, link: AttachedLink, number: int, tap: DatagramTap, envelope: Envelope
    ) -> None:
        super().__init__(link, number, envelope.source)
        self.port = stable_port(envelope.port)
        self._tap = tap
        self._envelope = envelope

    def _send(self, data: bytes | bytearray, direction: Direction, receipts: list[Receipt]) -> None:
        try:
            self._tap.inject(self._envelope, bytes(data), receipts)
        except OSError as error:
            self.proxy.event("dropped", connection=self.number, reason=f"not sent: {error}")
        else:
            self.proxy.past[direction][1] += len(data)
