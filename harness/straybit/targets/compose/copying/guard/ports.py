"""The addresses that lead to the original."""

from __future__ import annotations

import socket
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import urlsplit

from straybit.backends.containers.forwarder import tcp_socket
from straybit.backends.containers.reach import has_bridge_here
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.addresses import address_variable
from straybit.targets.compose.copying.model import extra_hosts_of
from straybit.targets.compose.description.reach import parse_hosts

_ENGINE_HOSTS = ("host-gateway", "host.docker.internal", "gateway.docker.internal")
"""The names by which a container reaches the host of its engine."""


class ServicePort(NamedTuple):
    """A compose service's name, and a port number inside its containers."""

    service: str
    port: int

    def describe_way(self) -> str:
        """Return advice that tells the user how a test reaches a service's port in the copy."""
        return f'cluster.address("{self.service}", {self.port}) or ${address_variable(*self)}'


@dataclass(frozen=True, kw_only=True)
class OriginalPorts:
    """The network addresses at which a test could reach the running original application.

    `published` has its published ports, by their numbers on the host. `services` has the service at
    each IP address of a container, if those are on this machine. `engine_host` is the name of the
    engine's machine, if that is another one.
    """

    published: Mapping[int, ServicePort]
    services: Mapping[str, str]
    engine_host: str = ""

    def explain_refusal(self, host: str, port: int) -> str:
        """Return why a test may not connect to an address, or an empty string."""
        if service := self.services.get(host):
            place = ServicePort(service, port)
        elif port in self.published and self.is_on_host(host):
            place = self.published[port]
        else:
            return ""
        return (
            f"straybit: {host}:{port} is {place.service} of your own application, but this test "
            f"runs on a copy. To reach the copy, use {place.describe_way()}."
        )

    def is_on_host(self, host: str) -> bool:
        """Return whether a host name or IP address refers to this machine, or to Docker's host."""
        addresses = _resolve(host or "localhost")
        of_engine = _resolve(self.engine_host) if self.engine_host else set()
        return bool(addresses & of_engine) or any(map(_is_of_this_machine, addresses))

    def describe_ways(self) -> str:
        """Return advice for a failed child process: what to use instead of the original's ports."""
        ways = (f"for {port}, use {one.describe_way()}" for port, one in self.published.items())
        return (
            "A program that a test starts cannot connect to the ports of your own application. "
            f"To reach the copy: {'; '.join(ways)}."
        )


def read_ports(original: Application) -> OriginalPorts:
    """Return the published ports and the container addresses of the original application.

    Raises EngineError.
    """
    published: dict[int, ServicePort] = {}
    services: dict[str, str] = {}
    for summary in original.summaries():
        service = original.service_in(summary)
        services |= dict.fromkeys(summary.addresses, service)
        for port in summary.ports:
            if port.public_port:
                published[port.public_port] = ServicePort(service, port.private_port)
    return OriginalPorts(
        published=dict(sorted(published.items())),
        services=services if services and has_bridge_here(original.engine) else {},
        engine_host=urlsplit(original.engine.host).hostname or "",
    )


def refuse_calls_to_original(original: Application, may_call: Collection[str]) -> None:
    """Raise TargetError if a host that a copy may call (`may_call`) is the original itself."""
    if not may_call:
        return
    ports = read_ports(original)
    addresses: dict[str, str] = {}
    for service in original.model["services"].values():
        addresses |= extra_hosts_of(service)
    for host in parse_hosts(may_call):
        address = addresses.get(host.name, host.name)
        for port in sorted(ports.published.keys() & set(host.ports)):
            if address in (*_ENGINE_HOSTS, *_list_gateways(original)) or ports.is_on_host(address):
                service = ports.published[port].service
                raise TargetError(
                    f"`may_call` names {host.name}:{port}, which is {service} of your own "
                    f"application. Remove that entry, and let your services call {service} by name."
                )


def _list_gateways(original: Application) -> list[str]:
    networks = original.engine.ask(lambda api: api.networks(), "networks cannot be listed")
    ranges = (one for net in networks for one in (net.get("IPAM") or {}).get("Config") or ())
    return [one["Gateway"] for one in ranges if "Gateway" in one]


def _resolve(host: str) -> set[str]:
    with suppress(OSError, UnicodeError):
        return {str(entry[4][0]) for entry in socket.getaddrinfo(host, None)}
    return set()


def _is_of_this_machine(address: str) -> bool:
    """Return whether an IP address belongs to this machine, by trying to bind it."""
    with suppress(OSError), tcp_socket(address) as probe:
        probe.bind((address, 0))
        return True
    return False
