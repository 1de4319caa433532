"""Choose addresses for a network of containers."""

from __future__ import annotations

import ipaddress
import random
import socket
from collections.abc import Iterable
from pathlib import Path

import psutil

from straybit.backends.containers.engine import Engine

ATTEMPTS = 5
"""Number of candidate subnets to return, since another process may claim one first."""

ROUTES = Path("/proc/net/route")
"""The host's routing table.

Networks that the host already reaches, such as a VPN, must stay reachable.
"""


def free_subnets(engine: Engine, *, table: Path = ROUTES) -> list[str]:
    """Return the prefixes of free /24 networks, such as `10.209.7`.

    Networks that do not overlap the host's routes in `table` come first.
    """
    in_use = _engine_subnets(engine)
    numbers = random.SystemRandom().sample(range(16 * 256), ATTEMPTS * 4)
    candidates = [f"10.{209 + number // 256}.{number % 256}" for number in numbers]
    free = [prefix for prefix in candidates if not _overlaps(prefix, in_use)]
    routes = _routes(table.read_text()) if table.is_file() else _interface_networks()
    return sorted(free, key=lambda prefix: _overlaps(prefix, routes))[:ATTEMPTS]


def _engine_subnets(engine: Engine) -> list[ipaddress.IPv4Network]:
    """Return the IPv4 subnets of the engine's networks."""
    subnets = []
    for network in engine.ask(lambda api: api.networks(), "networks cannot be listed"):
        address_management = network.get("IPAM") or {}
        for config in address_management.get("Config") or []:
            if "." in config.get("Subnet", ""):
                subnets.append(ipaddress.IPv4Network(config["Subnet"], strict=False))
    return subnets


def _overlaps(prefix: str, others: Iterable[ipaddress.IPv4Network]) -> bool:
    return any(ipaddress.IPv4Network(f"{prefix}.0/24").overlaps(other) for other in others)


def _routes(table: str) -> list[ipaddress.IPv4Network]:
    """Return the destinations in the host's routing table, except for the default route."""
    routes = []
    for line in table.splitlines()[1:]:
        columns = line.split()
        destination = _parse_address(columns[1])
        mask = _parse_address(columns[7])
        if not mask.is_unspecified:
            routes.append(ipaddress.IPv4Network(f"{destination}/{mask}", strict=False))
    return routes


def _interface_networks() -> list[ipaddress.IPv4Network]:
    """Return the networks of the host's interfaces, for a system without a readable table."""
    return [
        ipaddress.IPv4Network(f"{entry.address}/{entry.netmask or 32}", strict=False)
        for entries in psutil.net_if_addrs().values()
        for entry in entries
        if entry.family == socket.AF_INET
    ]


def _parse_address(little_endian_hex: str) -> ipaddress.IPv4Address:
    return ipaddress.IPv4Address(int(little_endian_hex, 16).to_bytes(4, "little"))
