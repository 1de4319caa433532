"""Assign ports to a cluster, and derive its proxies and node configurations. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.targets.reference.cluster import Spec
from straybit_faults.client import NewProxy
from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.topology import CLIENT, LinkSpec, ServiceKind, Topology

HOST = "127.0.0.1"


class Ports(msgspec.Struct, frozen=True):
    """The ports of one service. Only a balancer has `gossip`, because it accepts gossip on a separate port."""

    listen: int
    control: int
    gossip: int | None = None


class Wiring(msgspec.Struct, frozen=True):
    """All ports of a cluster: those of each service, and of the proxy on each link."""

    topology: Topology
    services: dict[str, Ports]
    links: dict[str, int]

    def proxies(self) -> list[NewProxy]:
        """Return the proxy of each link, in the form that `populate` expects."""
        upstreams = {link: f"{HOST}:{_callee_port(link, self.services[link.callee])}" for link in self.topology.links()}
        return [
            NewProxy(link.name, f"{HOST}:{self.links[link.name]}", upstream, link.wire)
            for link, upstream in upstreams.items()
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
    return sum(2 + (s.kind is ServiceKind.BALANCER) for s in topology.services()) + len(topology.links())


def share_out(topology: Topology, free: Sequence[int]) -> Wiring:
    """Assign ports from `free` to each service and each link."""
    left = iter(free)
    services = {
        s.name: Ports(next(left), next(left), next(left) if s.kind is ServiceKind.BALANCER else None)
        for s in topology.services()
    }
    return Wiring(topology, services, {link.name: next(left) for link in topology.links()})


def configs(spec: Spec, wiring: Wiring, *, token: str, data: Path, logs: Path) -> dict[str, NodeConfig]:
    """Return each service's configuration: it starts held, with its data below `data` and its log in `logs`."""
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
            listen=(HOST, wiring.services[service.name].listen),
            control=(HOST, wiring.services[service.name].control),
            gossip_listen=_gossip_listen(wiring.services[service.name]),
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
        for service in spec.topology.services()
    }


def _gossip_listen(ports: Ports) -> tuple[str, int] | None:
    return None if ports.gossip is None else (HOST, ports.gossip)


def _callee_port(link: LinkSpec, ports: Ports) -> int:
    return ports.gossip if link.role is ServiceKind.GOSSIP and ports.gossip is not None else ports.listen
