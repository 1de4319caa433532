"""What the links of an application carry, and which part of it a toxic reaches; pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from straybit.engine.capture.logins import UNKNOWN
from straybit.targets.compose.network.node_names import NodeNames
from straybit.targets.compose.network.traffic import link_name, link_nodes, names_tcp_port
from straybit_faults.attach.diversion import Treatment
from straybit_faults.attach.frames import SeenDatagrams
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.toxics import TOXICS, Content, Toxic
from straybit_faults.toxics.transports import (
    DATAGRAM,
    acts_on_connections,
    acts_on_datagrams,
    reads_datagrams,
    with_default_aim,
)
from straybit_faults.values import known_schemes
from straybit_faults.wire import Direction
from straybit_faults.wires.registry import find_wire, load_wires

_PASSED_BY: dict[str, str] = {
    Treatment.MULTICAST: "multicast and broadcast datagrams",
    Treatment.UNUSUAL: "batched or oversized datagrams",
}


@dataclass(frozen=True, kw_only=True)
class LinkSurvey:
    """A summary of the ports, protocols and kinds of messages seen on an application's links."""

    ports: Mapping[str, int]
    """The TCP port of each link that can get toxics; 0 if it has none yet."""
    connections: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The protocols of each link that has had a connection."""
    baseline_kinds: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The kinds of messages on each link's connections in the baseline runs."""
    datagrams: Sequence[SeenDatagrams] = ()
    unreachable: Mapping[str, str] = field(default_factory=dict)
    """The services with a UDP port whose datagrams toxics cannot reach, each with the reason."""
    names: NodeNames = field(default_factory=NodeNames)

    def real_links(self, link: str) -> list[str]:
        """Return the actual links that a name for many links, such as `GROUP:GROUP`, stands for.

        Any other name is returned unchanged, as the only item.
        """
        links = self.names.link_set(link)
        if links is None:
            return [link]
        return [real for real, port in self.ports.items() if links.directions(real, port)] or [link]

    def used(self) -> list[str]:
        """Return the links that have carried TCP connections or UDP datagrams through the proxy."""
        with_datagrams = {
            link_name(seen.sender, seen.receiver) for seen in self.datagrams if seen.kinds
        }
        return [link for link in self.ports if link in self.connections or link in with_datagrams]

    # -- wires -------------------------------------------------------------------------------------

    def wire(self, link: str) -> str:
        """Return the name of a link's main protocol.

        For an unused link, go by what other services send to its callee.
        """
        wires = self._own_wires(link) or self._callee_wires(link) or [UNKNOWN]
        return next((wire for wire in wires if wire not in (UNKNOWN, DATAGRAM)), wires[0])

    def wire_for(self, link: str, kind: str) -> str:
        """Return the protocol on a link that most likely has a given kind of message.

        If no protocol has that kind, return the link's main protocol.
        """
        seen = [*self._own_wires(link), *self._callee_wires(link)]
        possible = [DATAGRAM, UNKNOWN]
        if DATAGRAM in seen or not seen:  # encrypted datagrams cannot be recognised
            possible += [name for name, wire in load_wires() if reads_datagrams(wire)]
        if not seen:
            possible.append("http1")
        for wire in [*seen, *possible]:
            if kind in find_wire(wire).kinds:
                return wire
        return self.wire(link)

    def _own_wires(self, link: str) -> list[str]:
        on_tcp = [wire for real in self.real_links(link) for wire in self._tcp_wires(real)]
        on_udp = sorted(wire for seen in self._datagrams_on(link) for wire in seen.kinds)
        return [*on_tcp, *on_udp]

    def _tcp_wires(self, link: str) -> Sequence[str]:
        port = self.ports.get(link)
        by_port = [wire for wire, usual_port in known_schemes().values() if port == usual_port]
        return self.connections.get(link) or by_port[:1]

    def _callee_wires(self, link: str) -> list[str]:
        _, callee = link_nodes(link)
        links = self.names.link_set(link)
        callees = links.callees if links else {callee}
        own_port = (links.port or 0) if links else self.ports.get(link)
        wires = []
        for seen in self.datagrams:
            if seen.receiver in callees and not names_tcp_port(link):
                wires += sorted(seen.kinds)
        for other, port in self.ports.items():
            if link_nodes(other)[1] in callees and own_port in (0, port):
                wires += self._tcp_wires(other)
        return wires

    def _datagrams_on(self, link: str) -> list[SeenDatagrams]:
        if names_tcp_port(link):
            return []
        links = self.real_links(link)
        return [seen for seen in self.datagrams if link_name(seen.sender, seen.receiver) in links]

    # -- sentences ---------------------------------------------------------------------------------

    def describe_messages(self, link: str) -> str:
        """Return a phrase that lists the kinds of message seen on a link, or "" if none were."""
        on_tcp: set[str] = set()
        for real in self.real_links(link):
            on_tcp.update(self.baseline_kinds.get(real, ()))
        on_udp: set[str] = set()
        for seen in self._datagrams_on(link):
            on_udp.update(*seen.kinds.values())
        parts = []
        for transport, kinds in (("TCP", on_tcp), ("UDP", on_udp)):
            if kinds:
                parts.append(f"{', '.join(sorted(kinds))} over {transport}")
        return "; ".join(parts)

    def describe_untouched(
        self, link: str, kind: str, direction: Direction, attributes: Mapping[str, Any]
    ) -> str:
        """Return a sentence on the traffic of a link that a proxy fault cannot reach, or ""."""
        if "message" in attributes:
            attributes = {"wire": self.wire_for(link, attributes["message"]), **attributes}
        toxic = _outline(kind, attributes)
        real_links = self.real_links(link)
        parts = list(self._untouched_datagrams(link, toxic, direction))
        # Gossip may open its first connection only when its datagrams get lost.
        may_connect = self.connections.keys() & real_links or self.wire(link) != DATAGRAM
        if may_connect and not acts_on_connections(toxic):
            parts.append("its TCP connections")
        pairs = set() if PORT_SEPARATOR in link else set(map(link_nodes, real_links))
        for other in sorted(self.connections):
            if other not in real_links and link_nodes(other) in pairs:
                parts.append(f"the connections to port {self.ports[other]} (the link {other})")
        if not parts:
            return ""
        return f"{kind} on {link} does not reach {', nor '.join(parts)}."

    def _untouched_datagrams(self, link: str, toxic: Toxic, direction: Direction) -> Iterator[str]:
        sender, receiver = link_nodes(link)
        if direction == Direction.DOWN:
            sender, receiver = receiver, sender
        carrier = link_name(sender, receiver)
        datagrams = self._datagrams_on(carrier)
        senders = self.names.members(sender) or [sender]
        receivers = self.names.members(receiver) or [receiver]
        # Gossip picks its peers at random, so this pair may just not have talked yet.
        sends = any(seen.sender in senders for seen in self.datagrams)
        has_udp = sends and any(seen.receiver in receivers for seen in self.datagrams)
        is_reply = direction == Direction.DOWN and not self.names.is_by_role(link)
        if unreachable := self.unreachable.keys() & receivers:
            yield f"UDP datagrams ({self.unreachable[min(unreachable)]})"
        elif has_udp and (is_reply or names_tcp_port(link)):
            yield f"the UDP datagrams from {sender} to {receiver} (they travel up {carrier})"
        elif has_udp and not acts_on_datagrams(toxic):
            yield "its UDP datagrams"
        else:
            yield from sorted({_PASSED_BY[sort] for seen in datagrams for sort in seen.passed_by})


def is_only_for_datagrams(kind: str, attributes: Mapping[str, Any]) -> bool:
    """Return whether a proxy fault (a toxic) acts only on UDP datagrams, and never on TCP."""
    return not acts_on_connections(_outline(kind, attributes))


def _outline(kind: str, attributes: Mapping[str, Any]) -> Toxic:
    """Build a stand-in for a proxy fault (a toxic), only to ask whether it acts on TCP or UDP."""
    record = TOXICS.get(kind, Toxic)
    if not issubclass(record, Content):
        return record()
    aim = with_default_aim(kind, attributes)
    wire = DATAGRAM if aim.get("message") == DATAGRAM else aim.get("wire")
    return record(wire=wire, offset=aim.get("offset"))
