"""Name the outside hosts that a sealed copy has tried to call. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.targets.compose.copying.model import extra_hosts_of
from straybit.targets.compose.description.links import Model, names_of, outside_hosts
from straybit_faults.gate.protocol import Lookup

MAX_NAMED = 5


def blocked_hosts(
    lookups: Iterable[Lookup], containers: Mapping[str, ContainerDetails], model: Model
) -> dict[str, list[str]]:
    """Return the outside hosts whose DNS lookups have failed in a sealed copy, by service.

    The names of services are left out, since their lookups also fail while they are down.
    """
    own = _list_own_names(containers, model)
    outside = {host for one in model["services"].values() for host in extra_hosts_of(one)}
    services = {one.name: service_of(name) for name, one in containers.items()}
    hosts = defaultdict(list)
    for lookup in lookups:
        is_called_outside = lookup.name in outside or lookup.name in outside_hosts(model)
        if lookup.container in services and (is_called_outside or lookup.name not in own):
            hosts[services[lookup.container]].append(lookup.name)
    return {service: sorted(set(names)) for service, names in sorted(hosts.items())}


def _list_own_names(containers: Mapping[str, ContainerDetails], model: Model) -> set[str]:
    """Return the host names that belong to the copy itself, also with each search domain."""
    names = {"localhost"}
    domains = {"localdomain", *(one["name"] for one in (model.get("networks") or {}).values())}
    for container in containers.values():
        names.update([container.config.hostname, container.name])
        domains.update(container.network_settings.networks)
    for name, service in model["services"].items():
        names.update(names_of(name, service))
        domains.update(service.get("dns_search") or ())
        domains.add(service.get("domainname", ""))
        domains.add(service.get("hostname", "").partition(".")[2])
    qualified = (f"{name}.{domain}".rstrip(".") for name in names for domain in domains)
    return {name.lower() for name in ("", *names, *qualified)}


def list_hosts(hosts: list[str]) -> str:
    """Join the first few host names with commas, and say how many more there are."""
    more = f", and {len(hosts) - MAX_NAMED} more" if len(hosts) > MAX_NAMED else ""
    return ", ".join(hosts[:MAX_NAMED]) + more


def describe_outside_addresses(model: Model, subnets: Iterable[str]) -> Iterator[str]:
    """Yield a warning for each IP address in a compose file that a sealed copy cannot reach.

    A call to such an address fails before straybit can see it.
    """
    networks = list(map(IPv4Network, subnets))
    for host, setting in outside_hosts(model).items():
        with suppress(ValueError):  # it is a name
            address = IPv4Address(host)
            if not (address.is_loopback or any(address in network for network in networks)):
                yield f"{setting} {host}, which the copy cannot reach."
