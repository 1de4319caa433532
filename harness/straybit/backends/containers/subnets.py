"""Choose addresses for a network of containers."""

from __future__ import annotations

import ipaddress
import random
from collections.abc import Iterable
from pathlib import Path

from straybit.backends.containers.engine import Engine

ATTEMPTS = 5
"""Number of networks to choose: another process may take one before it is created."""

ROUTES = Path("/proc/net/route")
"""The host's routing table.

Networks that the host already reaches, such as a VPN, must stay reachable.
"""


def free_nets(engine: Engine, *, table: Path = ROUTES) -> list[str]:
    """Return free networks of 256 addresses;
    those that do not overlap the host's routes in `table` come first.
    """
    networks = engine.ask(lambda api: api.networks(), "networks cannot be listed")
    taken = [
        ipaddress.IPv4Network(config["Subnet"], strict=False)
        for network in networks
        for config in (network.get("IPAM") or {}).get("Config") or []
        if "." in config.get("Subnet", "")
    ]
    tried = random.SystemRandom().sample(range(1 << 12), ATTEMPTS * 4)
    nets = [f"10.{209 + number // 256 % 16}.{number % 256}" for number in tried]
    free = [net for net in nets if not _overlaps(net, taken)]
    routes = _routes(table.read_text() if table.is_file() else "")
    return sorted(free, key=lambda net: _overlaps(net, routes))[:ATTEMPTS]


def _overlaps(net: str, others: Iterable[ipaddress.IPv4Network]) -> bool:
    return any(ipaddress.IPv4Network(f"{net}.0/24").overlaps(other) for other in others)


def _routes(table: str) -> list[ipaddress.IPv4Network]:
    """Return the networks in /proc/net/route
    that the host does not reach through its default route.
    """
    rows = [line.split() for line in table.splitlines()[1:]]
    words = [
        (int(row[1], 16).to_bytes(4, "little"), int(row[7], 16).to_bytes(4, "little"))
        for row in rows
    ]
    return [
        ipaddress.IPv4Network((to, str(ipaddress.IPv4Address(mask))), strict=False)
        for to, mask in words
        if any(mask)
    ]
