"""Assign ports to a cluster, and derive its proxies and node configurations. Pure."""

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

    Only a balancer has `gossip`, because it accepts gossip on a separate port.
    """

    listen: int
    control: int
    gossip: int | None = None

    def for_role(self, role: ServiceKind) -> int:
        """Return the port on which the service is called in this role."""
        return (
            self.gossip if role is ServiceKind.GOSSIP and self.gossip is not None else self.listen
        )


class Wiring(msgspec.Struct, frozen=True):
    """All ports of a cluster: those of each service, and of the proxy on each link."""

    topology: Topology
    services: dict[str, Ports]
    links: dict[str, int]

    def routes(self) -> dict[int, tuple[str, str, int]]:
        """Return the name of each link, its wire and the port of its callee,
        by the port that its caller dials.
        """
        return {
            self.links[link.name]: (
                link.name,
                link.wire,
                self.services[link.callee].for_role(link.role),
            )
            for link in self.topology.links()
        }

    def proxies(self) -> list[NewProxy]:
        """Return the proxy of each link, in the form that `populate` expects."""
        routes = self.routes().items()
        return [
            NewProxy(name, f"{HOST}:{port}", f"{HOST}:{callee}", wire)
            for port, (name, wire, callee) in routes
        ]

    def endpoints(self) -> dict[str, str]:
        """Return the URL of each balancer for clients, which leads through the proxy."""
        return {
            link.callee: f"http://{HOST}:{self.links[link.name]}"
            for link in self.topology.links()
            if link.caller == CLIENT
        }


def ports_needed(topology: Topology) -> int:
    """Return the number of ports that `share_out` needs."""
    return sum(2 + (s.kind is ServiceKind.BALANCER) for s in topology.services()) + len(
        topology.links()
    )


def share_out(topology: Topology, free: Sequence[int]) -> Wiring:
    """Assign ports from `free` to each service and each link."""
    left = iter(free)
    services = {
        s.name: Ports(
            next(left), next(left), next(left) if s.kind is ServiceKind.BALANCER else None
        )
        for s in topology.services()
    }
    return Wiring(topology, services, {link.name: next(left) for link in topology.links()})


def configs(
    spec: Spec, wiring: Wiring, *, token: str, data: Path, logs: Path
) -> dict[str, NodeConfig]:
    """Return each service's configuration:
    it starts held, with its data below `data` and its log in `logs`.
    """
    addresses = {s.name: s.address for s in spec.topology.services()}
    members = spec.topology.members()
    return {
        service.name: NodeConfig(
            service=service,
            members=members,
            dials=tuple(
                Dial(addresses[link.callee], link.role, HOST, wiring.links[link.name])
                for link in spec.topology.links(service.name)
            ),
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
        for service, ports in zip(spec.topology.services(), wiring.services.values(), strict=True)
    }
