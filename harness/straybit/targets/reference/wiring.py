"""Assign a cluster's ports, and derive its proxies and node configurations."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.targets.reference.cluster import Spec
from straybit_faults.client import NewProxy
from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.topology import CLIENT, ServiceKind, Topology

HOST = "127.0.0.1"


class Ports(msgspec.Struct, frozen=True):
    """The ports of one service.

    `gossip` is set only for a balancer, which accepts gossip on a separate port.
    """

    listen: int
    control: int
    gossip: int | None = None

    def for_role(self, role: ServiceKind) -> int:
        """Return the port on which the service is called in this role."""
        if role is ServiceKind.GOSSIP and self.gossip is not None:
            return self.gossip
        return self.listen


class Wiring(msgspec.Struct, frozen=True):
    """All ports of a cluster: those of each service, and of the proxy on each link."""

    topology: Topology
    services: dict[str, Ports]
    links: dict[str, int]

    def routes(self) -> dict[int, tuple[str, str, int]]:
        """Map each port that a caller dials to the link's name, its wire and the callee's port."""
        routes = {}
        for link in self.topology.links():
            callee_port = self.services[link.callee].for_role(link.role)
            routes[self.links[link.name]] = (link.name, link.wire, callee_port)
        return routes

    def proxies(self) -> list[NewProxy]:
        """Return the proxy of each link, in the form that `populate` expects."""
        return [
            NewProxy(name, f"{HOST}:{proxy_port}", f"{HOST}:{callee_port}", wire)
            for proxy_port, (name, wire, callee_port) in self.routes().items()
        ]

    def endpoints(self) -> dict[str, str]:
        """Return the URL at which clients reach each balancer through the proxy."""
        return {
            link.callee: f"http://{HOST}:{self.links[link.name]}"
            for link in self.topology.links()
            if link.caller == CLIENT
        }


def ports_needed(topology: Topology) -> int:
    """Return the number of ports that `assign_ports` needs."""
    count = len(topology.links())
    for service in topology.services():
        count += 3 if service.kind is ServiceKind.BALANCER else 2  # see `Ports`
    return count


def assign_ports(topology: Topology, free: Sequence[int]) -> Wiring:
    """Assign ports from `free` to each service and each link."""
    unused = iter(free)
    service_ports = {}
    for service in topology.services():
        listen = next(unused)
        control = next(unused)
        gossip = next(unused) if service.kind is ServiceKind.BALANCER else None
        service_ports[service.name] = Ports(listen, control, gossip)
    link_ports = {link.name: next(unused) for link in topology.links()}
    return Wiring(topology, service_ports, link_ports)


def configs(
    spec: Spec, wiring: Wiring, *, token: str, data: Path, logs: Path
) -> dict[str, NodeConfig]:
    """Return each service's configuration, with its data below `data` and its log in `logs`.

    Each service starts in the state `held`, and waits to be resumed.
    """
    addresses = {service.name: service.address for service in spec.topology.services()}
    members = spec.topology.members()
    config_by_name = {}
    for service in spec.topology.services():
        ports = wiring.services[service.name]
        dials = tuple(
            Dial(addresses[link.callee], link.role, HOST, wiring.links[link.name])
            for link in spec.topology.links(service.name)
        )
        config_by_name[service.name] = NodeConfig(
            service=service,
            members=members,
            dials=dials,
            listen=(HOST, ports.listen),
            control=(HOST, ports.control),
            gossip_listen=None if ports.gossip is None else (HOST, ports.gossip),
            token=token,
            data_dir=str(data / service.name),
            defences=tuple(sorted(spec.defences)),
            rules=spec.rules,
            seed=spec.seed,
            ticks=spec.ticks,
            access_key=spec.keys[0],
            secret_key=spec.keys[1],
            log=str(logs / f"{service.name}.ndjson"),
        )
    return config_by_name
