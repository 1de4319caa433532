"""The published ports in the output of `docker inspect`. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

_LOOPBACK_FOR = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}


@dataclass(frozen=True, kw_only=True)
class PortBinding:
    """A container's port `inner`, published at the address `host`. Restarts do not change this.

    If `is_fixed` is false, the engine chooses the outer port anew at every start.
    `ordinal` tells bindings apart that are otherwise equal.
    `is_public` means that it is published on all addresses of the engine's host.
    """

    inner: int
    protocol: str
    host: str
    is_fixed: bool
    ordinal: int = 0
    is_public: bool = False

    def __str__(self) -> str:
        return f"{self.inner}/{self.protocol}"


def outer_ports(details: Mapping[str, Any]) -> dict[PortBinding, int]:
    """Return the outer port of each binding. Loopback stands for "all addresses"."""
    if not details["State"]["Running"] or details["State"].get("Restarting"):
        return {}
    requested = details["HostConfig"].get("PortBindings") or {}
    ports = {}
    for name, entries in (details["NetworkSettings"].get("Ports") or {}).items():
        inner, _, protocol = name.partition("/")
        fixed = {entry.get("HostPort") for entry in requested.get(name) or ()}
        seen: Counter[tuple[str, bool]] = Counter()
        for entry in entries or ():
            host = _LOOPBACK_FOR.get(entry["HostIp"], entry["HostIp"])
            is_fixed = entry["HostPort"] in fixed
            binding = PortBinding(
                inner=int(inner),
                protocol=protocol,
                host=host,
                is_fixed=is_fixed,
                ordinal=seen[entry["HostIp"], is_fixed],
                is_public=entry["HostIp"] in _LOOPBACK_FOR,
            )
            seen[entry["HostIp"], is_fixed] += 1
            ports[binding] = int(entry["HostPort"])
    return ports
