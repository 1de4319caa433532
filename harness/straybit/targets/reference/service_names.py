"""Look up the names of a topology's services."""

from __future__ import annotations

from straybit_nodes.topology import ServiceKind, Topology


def service_names(topology: Topology) -> list[str]:
    """Return the names of all services."""
    return [service.name for service in topology.services()]


def member_names(topology: Topology) -> list[str]:
    """Return the names of the services that take part in gossip."""
    return [member.name for member in topology.members()]


def names_of_kind(topology: Topology, kind: ServiceKind, region: str | None = None) -> list[str]:
    """Return the names of the services of one kind, in one region or in all."""
    return [
        service.name
        for service in topology.services()
        if service.kind is kind and region in (None, service.region)
    ]
