"""Guess from a compose file which service calls which; pure.

The model is what `docker compose config --format json` prints.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import msgspec

from straybit.engine.capture.addresses import find_ports, hosts_in
from straybit.quoting.dollars import unescape_dollars
from straybit_faults.values import known_schemes

Model = Mapping[str, Any]
"""The parsed compose configuration of an application, or of one of its services."""

UNKNOWN_PORT = 65_535
"""The placeholder for a link's port if only the callee's image knows the port."""


class ComposeLink(msgspec.Struct, frozen=True, order=True):
    """A link of a compose application: the service `caller` connects to a port of `callee`."""

    caller: str
    callee: str
    port: int

    def __str__(self) -> str:
        port = "" if self.port == UNKNOWN_PORT else f":{self.port}"
        return f"{self.caller} -> {self.callee}{port}"


def find_links(model: Model, exposed: Mapping[str, Sequence[int]] = {}) -> dict[ComposeLink, str]:
    """Guess which services call which from their settings; return each link with a reason.

    `exposed` has the ports that the image of each service exposes.
    """
    found: dict[ComposeLink, str] = {}
    usual = dict(reversed(known_schemes().values())).values()  # the first port of each protocol
    for caller, service in model["services"].items():
        if service.get("network_mode") == "host":
            continue
        for callee, other in model["services"].items():
            shares_network = networks_of(model, caller) & networks_of(model, callee)
            if callee == caller or other.get("network_mode") or not shares_network:
                continue
            ports = sorted(
                ports_of(other, exposed.get(callee, ())), key=lambda port: port not in usual
            )
            names = names_of(callee, other, service.get("links", ()))
            default = ports[0] if ports else UNKNOWN_PORT
            links = dict(find_ports(names, settings_of(service), default=default))
            dependency = service.get("depends_on", {}).get(callee)
            if not links and dependency is not None and (ports or not _is_job(dependency)):
                links = {default: "depends_on"}
            found |= {ComposeLink(caller, callee, port): reason for port, reason in links.items()}
    return found


def _is_job(dependency: Model) -> bool:
    return dependency.get("condition") == "service_completed_successfully"


def owner_of(model: Model, name: str) -> str:
    """Return the name of the compose service whose network namespace a given service runs in.

    That is the service itself, unless its `network_mode` names another one.
    """
    mode = model["services"][name].get("network_mode") or ""
    other = mode.removeprefix("service:")
    return (
        owner_of(model, other)
        if mode.startswith("service:") and other in model["services"]
        else name
    )


def networks_of(model: Model, name: str) -> frozenset[str]:
    """Return the networks that a service belongs to."""
    return frozenset(model["services"][owner_of(model, name)].get("networks") or ())


def names_of(name: str, service: Model, links: Sequence[str] = ()) -> tuple[str, ...]:
    """Return the host names by which other services reach this one.

    They include its aliases in a caller's `links`.
    """
    aliases = (
        alias
        for network in (service.get("networks") or {}).values()
        for alias in (network or {}).get("aliases", ())
    )
    own = (service.get("container_name"), service.get("hostname"))
    linked = (link.partition(":")[2] for link in links if link.startswith(f"{name}:"))
    return tuple(dict.fromkeys((name, *filter(None, own), *aliases, *linked)))


def ports_of(service: Model, exposed: Sequence[int] = ()) -> tuple[int, ...]:
    """Return the TCP ports on which a service listens, according to its settings and image."""
    entries = (str(entry).partition("/") for entry in service.get("expose", ()))
    declared = [int(port) for port, _, protocol in entries if port.isdigit() and protocol != "udp"]
    return tuple(dict.fromkeys((*exposed, *declared, *published_ports(service))))


def published_ports(service: Model) -> list[int]:
    """Return the TCP ports of a service that are published, in the order of the compose file."""
    ports = service.get("ports", ())
    return [port["target"] for port in ports if port.get("protocol", "tcp") == "tcp"]


def settings_of(service: Model) -> dict[str, str]:
    """Return a compose service's environment variables and command line as one dict.

    The command line has the empty string as its name.
    """
    words = " ".join(
        map(str, (*(service.get("entrypoint") or ()), *(service.get("command") or ())))
    )
    found = {"": words, **(service.get("environment") or {})}
    return {
        name: unescape_dollars(str(value)) for name, value in found.items() if value is not None
    }


def outside_hosts(model: Model) -> dict[str, str]:
    """Return the outside hosts that the services' variables and commands name.

    Each comes with a phrase that says which setting names it.
    """
    found: dict[str, str] = {}
    inside = {"localhost", "127.0.0.1", "0.0.0.0", "::1", "::"}
    for name, service in model["services"].items():
        inside |= {
            *names_of(name, service),
            *(link.rpartition(":")[2] for link in service.get("links", ())),
        }
        inside |= {
            (network or {}).get("ipv4_address", "")
            for network in (service.get("networks") or {}).values()
        }
        for key, value in settings_of(service).items():
            found |= dict.fromkeys(hosts_in(key, value), f"{key or 'the command'} of {name} names")
    return {host: setting for host, setting in found.items() if host not in inside}


def callees_first(links: Collection[ComposeLink]) -> list[str]:
    """Return the services at the ends of the given links, each after the services that it calls.

    Services that call each other are in any order.
    """
    ordered: list[str] = []
    visited: set[str] = set()

    def visit(service: str) -> None:
        if service in visited:
            return
        visited.add(service)
        for link in sorted(links):
            if link.caller == service:
                visit(link.callee)
        ordered.append(service)

    for link in sorted(links):
        visit(link.caller)
    return ordered
