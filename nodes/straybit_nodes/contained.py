"""The cluster in containers: its addresses, its ports, and each node's configuration.

The cluster has its own network with fixed addresses,
so no name server has to resolve a service that is gone.
Each link has the same port on two proxies: Toxiproxy in front, and straybit's proxy behind it.

If the addresses are on loopback, the containers form a *pod*: they share one network namespace.
The harness starts its clusters that way. On a bridge, the host tracks each of their connections,
and the engine reads that whole table whenever a container with a published port starts or stops.

Everything here is pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import TypeVar

import msgspec

from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.defences import parse_defences
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import CLIENT, ServiceKind, Topology

NET = "10.208.0"
"""The first three numbers of every address, unless the environment overrides them."""
POD_NET = "127.208.0"
POD = "pod"
"""Name of the container that owns the network namespace of a pod, and publishes all its ports."""
FRONT, BACK = "toxiproxy", "proxy"
"""Names of the two proxies: clients reach the real Toxiproxy first, then straybit's own proxy."""
API = 8474
DATA = "/data"
"""The volume shared by all nodes; each has its own folder."""
LISTEN, GOSSIP, CONTROL = 8000, 8001, 8002
"""Ports of storage nodes and balancers, of gossip, and of the control server."""

_FIRST_PUBLISHED = 9_000
_FIRST_LINK = 20_000
_PROXIES = {FRONT: 2, BACK: 3}
_FIRST_SERVICE = 11
_MOST_SERVICES = 200

_T = TypeVar("_T")


class Layout:
    """The addresses and ports of all services in the network `net`.

    Raises ValueError if there are too many services for 256 addresses and the ports of their links.
    """

    def __init__(self, topology: Topology, net: str = NET) -> None:
        self.topology = topology
        self.net = net
        self.is_pod = net == POD_NET
        names = [service.name for service in topology.services()]
        if len(names) > _MOST_SERVICES:
            raise ValueError(
                f"{len(names)} services are more than the {_MOST_SERVICES} that fit into "
                "containers here; "
                "take fewer, or run them as processes"
            )
        self._hosts = _PROXIES | {name: number for number, name in enumerate(names, _FIRST_SERVICE)}

    @cached_property
    def ports(self) -> dict[str, int]:
        """Return the port of each link, which is the same on both proxies."""
        return {link.name: port for port, link in enumerate(self.topology.links(), _FIRST_LINK)}

    @cached_property
    def published(self) -> dict[str, int]:
        """Return the port of each proxy's API, each node's control server and each client link."""
        ports = dict.fromkeys(_PROXIES, API)
        ports |= {service.name: CONTROL for service in self.topology.services()}
        ports |= {link.name: self.ports[link.name] for link in self.topology.links(CLIENT)}
        if self.is_pod:  # these listen on all addresses, so they must differ
            return {name: port for port, name in enumerate(ports, _FIRST_PUBLISHED)}
        return ports

    def address(self, name: str) -> str:
        """Return the address of a service or proxy."""
        return f"{self.net}.{self._hosts[name]}"

    def in_front(self) -> list[tuple[str, str, str]]:
        """Return (name, listen, upstream) of each link on Toxiproxy."""
        return [
            (name, self._listener(FRONT, name), f"{self.address(BACK)}:{port}")
            for name, port in self.ports.items()
        ]

    def behind(self) -> list[dict[str, str]]:
        """Return the links on straybit's proxy, in the format of its --config."""
        return [
            {
                "name": link.name,
                "listen": self._listener(BACK, link.name),
                "upstream": (
                    f"{self.address(link.callee)}:"
                    f"{GOSSIP if link.role is ServiceKind.GOSSIP else LISTEN}"
                ),
                "wire": link.wire,
            }
            for link in self.topology.links()
        ]

    def _listener(self, proxy: str, link: str) -> str:
        if proxy == FRONT and link in self.published:
            return f"0.0.0.0:{self.published[link]}"
        host = self.address(proxy) if self.is_pod else "0.0.0.0"
        return f"{host}:{self.ports[link]}"

    def dials(self, caller: str) -> tuple[Dial, ...]:
        """Return the dial table of a service: the listeners of its own links on Toxiproxy."""
        addresses = {service.name: service.address for service in self.topology.services()}
        return tuple(
            Dial(addresses[link.callee], link.role, self.address(FRONT), self.ports[link.name])
            for link in self.topology.links(caller)
        )


def layout_from(environment: Mapping[str, str]) -> Layout:
    """Return the layout that a container's environment describes. Raises ValueError."""
    return Layout(
        _read(environment, "STRAYBIT_TOPOLOGY", Topology()), environment.get("STRAYBIT_NET") or NET
    )


def node_config(name: str, environment: Mapping[str, str], *, token: str) -> NodeConfig:
    """Return the configuration of the service `name`.

    It stores its data below `DATA` and logs to standard output.
    Raises ValueError.
    """
    layout = layout_from(environment)
    service = layout.topology.service(name)
    return NodeConfig(
        service=service,
        members=layout.topology.members(),
        dials=layout.dials(name),
        listen=(layout.address(name), GOSSIP if service.kind is ServiceKind.GOSSIP else LISTEN),
        control=("0.0.0.0", layout.published[name]),
        gossip_listen=(layout.address(name), GOSSIP)
        if service.kind is ServiceKind.BALANCER
        else None,
        token=token,
        data_dir=f"{DATA}/{name}",
        defences=tuple(sorted(parse_defences(environment.get("STRAYBIT_DEFENCES") or "all"))),
        rules=_read(environment, "STRAYBIT_RULES", Rules()),
        seed=_read(environment, "STRAYBIT_SEED", 0),
        held=_read(environment, "STRAYBIT_HELD", False),
        ticks=_read(environment, "STRAYBIT_TICKS", True),
        access_key=environment.get("STRAYBIT_ACCESS_KEY", ""),
        secret_key=environment.get("STRAYBIT_SECRET_KEY", ""),
    )


def _read(environment: Mapping[str, str], name: str, default: _T) -> _T:
    text = environment.get(name)
    if not text:
        return default
    try:
        return msgspec.json.Decoder(type(default)).decode(text)
    except msgspec.DecodeError as error:
        raise ValueError(f"{name}={text!r} cannot be read: {error}") from None
