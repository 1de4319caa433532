"""Find the services, and their uses of stores, that no probe of a description covers. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from straybit.chaos.history.visitor import VISITOR
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import ComposeLink


def describe_unchecked(
    description: Description,
    services: Collection[str],
    links: Collection[ComposeLink],
    *,
    only_running: Collection[str],
    written: Collection[tuple[str, str]] = (),
) -> Iterator[str]:
    """Yield a warning for each service whose recovery from a fault the probes cannot fully see.

    An example is a service that uses a store, although no probe checks that it does so again.

    `services` are those that are neither stores nor their proxies. For those in `only_running`, the
    probes only see that they run, unless one of the workload's writes passes through them.
    `written` has each pair of a service and a store through which those writes pass.
    """
    links = [link for link in links if (link.caller, link.callee) not in written]
    passed = {service for service, _ in written}
    callers = description.callers
    for service in sorted(callers.keys() & set(services)):
        used = stores_used_by(service, description, links)
        if unchecked := sorted(used - callers[service].requests.keys()):
            yield (
                f"{service} with {' and '.join(unchecked)}: nothing shows that {service} itself "
                "uses that again after a fault. Name a request that does so in `callers`."
            )
        elif service in only_running and service not in passed:
            yield f"{service}: only that it runs is checked. Give it a `healthcheck`."

    with_commands = set[str]().union(*description.commands.values()) - {VISITOR}
    others = set(services).difference(callers, description.s3, with_commands)
    if description.stores and others and not description.traffic:
        yield (
            f"{', '.join(sorted(others))}: nothing shows whether a store is used again after "
            "a fault. Name such a service in `callers`, or in the `proxies` of its store."
        )


def stores_used_by(
    service: str, description: Description, links: Collection[ComposeLink]
) -> set[str]:
    """Return the stores to which a service has a link, directly or through a proxy."""
    callees = {link.callee for link in links if link.caller == service}
    stores = description.stores.items()
    return {name for name, store in stores if callees.intersection([*store.nodes, *store.proxies])}
