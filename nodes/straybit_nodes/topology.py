"""The services of the reference cluster, their addresses, and the links between them.

Addresses are IPv4 numbers that are only used in gossip and dial tables;
no packet is ever sent to them.
They are the same for every run and backend.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum
from functools import lru_cache

import msgspec

CLIENT = "client"
"""The caller's name in links from outside the cluster, such as `client:lb-1`."""

GENERATION = 1_216_540_800
"""The first generation of every member, in seconds since 1970:
2008-07-20 08:00 UTC, fixed for reproducible runs.
"""


class ServiceKind(StrEnum):
    """The kind of a service, also its role in dial tables.

    A storage node and its gossip node have the same address.
    A balancer has two roles, each with its own port: it takes requests, and it is a gossip member.
    """

    STORAGE = "storage"
    GOSSIP = "gossip"
    BALANCER = "balancer"


class Service(msgspec.Struct, frozen=True):
    """One process or container.

    `number` pairs `storage-3` with `gossip-3`; `address` is that of the server.
    """

    name: str
    kind: ServiceKind
    region: str
    number: int
    address: int

    @property
    def member(self) -> str:
        """Return the service's gossip member: `gossip-3` for `storage-3`, a balancer for itself."""
        return f"gossip-{self.number}" if self.kind is ServiceKind.STORAGE else self.name


class LinkSpec(msgspec.Struct, frozen=True):
    """One directed link, the role of its callee, and the wire that reads it."""

    caller: str
    callee: str
    role: ServiceKind
    wire: str

    @property
    def name(self) -> str:
        """Return `caller:callee`, the name of the link and of its proxy."""
        return f"{self.caller}:{self.callee}"


class Region(msgspec.Struct, frozen=True):
    """The numbers of servers and balancers in a region.

    Each server runs a storage node and a gossip node.
    """

    name: str
    servers: int
    balancers: int


class Topology(msgspec.Struct, frozen=True):
    """The regions of a cluster, the small one first; everything else is derived from them."""

    regions: tuple[Region, ...] = (Region("eu", 3, 1), Region("us", 5, 2))
    storage: bool = True

    @classmethod
    def sized(cls, eu: tuple[int, int] = (3, 1), us: tuple[int, int] = (5, 2)) -> Topology:
        """Return a cluster with (servers, balancers) in each region.

        Raises ValueError for an impossible size.
        """
        for name, (servers, balancers) in {"eu": eu, "us": us}.items():
            if servers < 3 or balancers < 1 or servers > 1000 or balancers > 100:
                raise ValueError(
                    f"region {name} needs 3..1000 servers and 1..100 balancers, not {servers}, "
                    f"{balancers}"
                )
        return cls((Region("eu", *eu), Region("us", *us)))

    @classmethod
    def gossip_only(cls, nodes: int = 3) -> Topology:
        """Return a cluster that consists only of gossip nodes, in one region."""
        if not 2 <= nodes <= 1000:
            raise ValueError(f"a gossip-only cluster has 2..1000 nodes, not {nodes}")
        return cls((Region("eu", nodes, 0),), storage=False)

    def services(self) -> tuple[Service, ...]:
        """Return all services: storage nodes, gossip nodes, then balancers, each by number."""
        return _services(self)

    def service(self, name: str) -> Service:
        """Return the service called `name`. Raises ValueError."""
        for service in self.services():
            if service.name == name:
                return service
        names = ", ".join(s.name for s in self.services())
        raise ValueError(f"there is no service {name!r}; this cluster has {names}")

    def members(self) -> tuple[Service, ...]:
        """Return the gossip members: all gossip nodes and balancers."""
        return tuple(s for s in self.services() if s.kind is not ServiceKind.STORAGE)

    def links(self, caller: str | None = None) -> tuple[LinkSpec, ...]:
        """Return all directed links, or those of one `caller`.

        Each has its own listener on the proxy.
        """
        services, members = self.services(), self.members()
        links = []
        if caller in (None, CLIENT):
            links += [
                LinkSpec(CLIENT, s.name, s.kind, "http1")
                for s in services
                if s.kind is ServiceKind.BALANCER
            ]
        for source in (s for s in services if caller in (None, s.name)):
            peers = (
                [source.member]
                if source.kind is ServiceKind.STORAGE
                else [m.name for m in members if m != source]
            )
            links += [LinkSpec(source.name, peer, ServiceKind.GOSSIP, "gossip") for peer in peers]
            if source.kind is not ServiceKind.GOSSIP:
                near = [
                    s
                    for s in services
                    if s.kind is ServiceKind.STORAGE and s.region == source.region
                ]
                links += [
                    LinkSpec(source.name, s.name, s.kind, "http1") for s in near if s != source
                ]
        return tuple(links)

    def balancer_links(self) -> dict[str, list[str]]:
        """Return the links on which each load balancer forwards requests."""
        balancers = [one.name for one in self.services() if one.kind is ServiceKind.BALANCER]
        return {
            name: [link.name for link in self.links(name) if link.wire == "http1"]
            for name in balancers
        }

    def wires(self, caller: str | None = None) -> dict[str, str]:
        """Return the wire of each link by the link's name, for all links or those of one caller."""
        return {link.name: link.wire for link in self.links(caller)}

    def owners(self) -> tuple[str, ...]:
        """Return the names that gossip messages can be about."""
        return tuple(member.name for member in self.members())


@lru_cache(maxsize=16)
def _services(topology: Topology) -> tuple[Service, ...]:
    kinds = [ServiceKind.STORAGE, ServiceKind.GOSSIP] if topology.storage else [ServiceKind.GOSSIP]
    servers = _numbered(
        [(r.name, r.servers) for r in topology.regions], lambda at: (at // 250, at % 250 or 250)
    )
    balancers = _numbered([(r.name, r.balancers) for r in topology.regions], lambda at: (128, at))
    return (
        *(
            Service(f"{kind}-{number}", kind, region, number, at)
            for kind in kinds
            for region, number, at in servers
        ),
        *(
            Service(f"lb-{number}", ServiceKind.BALANCER, region, number, at)
            for region, number, at in balancers
        ),
    )


def _numbered(
    counts: list[tuple[str, int]], low: Callable[[int], tuple[int, int]]
) -> list[tuple[str, int, int]]:
    """Return region, number and address of each service.

    Addresses are 10.REGION and two numbers,
    which `low` computes from the service's position in its region.
    """
    places = [
        (index, region, at)
        for index, (region, count) in enumerate(counts, 1)
        for at in range(1, count + 1)
    ]
    return [
        (region, number, int.from_bytes((10, index, *low(at))))
        for number, (index, region, at) in enumerate(places, 1)
    ]
