"""The description of a cluster that has gained or lost a service. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from straybit.targets.compose.description.description import Description


def with_service(
    description: Description, service: str, *, like: str, port: int | None
) -> Description:
    """Return the application's description with a new service, set up like an existing one.

    Only the `traffic` command is not copied.
    """

    def extended(services: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(dict.fromkeys([*services, service])) if like in services else services

    changes: dict[str, Any] = {}
    for key, values in (description.commands | {"notices": description.notices}).items():
        if like in values and key != "traffic":
            changes[key] = {service: values[like], **values}
    stores = dict(description.stores)
    for name, store in description.stores.items():
        if like in store.nodes:
            ports = {node: store.port_of(node) for node in store.nodes}
            ports[service] = port or ports[like]
            stores[name] = replace(store, nodes=extended(store.nodes), port=ports)
    groups = {name: extended(services) for name, services in description.groups.items()}
    return replace(description, stores=stores, groups=groups, **changes)


def role_of(description: Description, service: str) -> Iterable[str]:
    """Yield the names of the description's stores and groups that include a service.

    Services with the same names have the same role in the cluster.
    """
    yield from (
        f"stores.{name}" for name, store in description.stores.items() if service in store.nodes
    )
    yield from (name for name, services in description.groups.items() if service in services)
