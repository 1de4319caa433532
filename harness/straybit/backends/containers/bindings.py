"""The published ports in the output of `docker inspect`. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from straybit.backends.containers.details import ContainerDetails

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


def outer_ports(details: ContainerDetails) -> dict[PortBinding, int]:
    """Return the outer port of each binding. Loopback stands for "all addresses"."""
    if not details.state.running or details.state.restarting:
        return {}
    requested = details.host_config.port_bindings
    ports = {}
    for name, entries in details.network_settings.ports.items():
        inner, _, protocol = name.partition("/")
        fixed = {entry.host_port for entry in requested.get(name, ())}
        seen: Counter[tuple[str, bool]] = Counter()
        for entry in entries:
            host = _LOOPBACK_FOR.get(entry.host_ip, entry.host_ip)
            is_fixed = entry.host_port in fixed
            binding = PortBinding(
                inner=int(inner),
                protocol=protocol,
                host=host,
                is_fixed=is_fixed,
                ordinal=seen[entry.host_ip, is_fixed],
                is_public=entry.host_ip in _LOOPBACK_FOR,
            )
            seen[entry.host_ip, is_fixed] += 1
            ports[binding] = int(entry.host_port)
    return ports
