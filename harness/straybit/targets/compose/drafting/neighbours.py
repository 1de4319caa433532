"""The services that are not stores, and how they are connected to the stores."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.description.links import UNKNOWN_PORT, ComposeLink, ports_of
from straybit.targets.compose.network.traffic import TEST

MAX_PORTS = 8
"""How many ports of a service are tried."""
FIRST_RANDOM_PORT = 32_768
"""The first port that Linux may choose for a server that names none."""


class Neighbours:
    """The services that are not stores, with their ports and their links to other services.

    Methods raise BackendError and ProxyError.
    """

    def __init__(self, services: ComposeServices, attachment: Attachment) -> None:
        self.services = services
        self.pages = PageClient(services)
        self._attachment = attachment
        routes = (ComposeLink(one.proxy, one.service, UNKNOWN_PORT) for one in self.pages.sites)
        self._guesses = {*services.application.guess_links(), *routes}
        self._speaks_http: dict[tuple[str, int], bool] = {}

    @property
    def names(self) -> list[str]:
        """The names of all services that are not stores."""
        services = self.services
        return sorted({service_of(one) for one in services.names if not services.known_store(one)})

    def has_called(self, service: str, callees: Collection[str]) -> bool:
        """Return whether a service was seen with a connection to any of the `callees`."""
        return _has_link(self._attachment.used | self._attachment.bypassed, service, callees)

    def find_silent_servers(self) -> set[str]:
        """Return the services that listen on a port, and were never seen calling another one."""
        callers = {link.caller for link in self._attachment.used | self._attachment.bypassed}
        return {name for name in self.names if name not in callers and self.ports_of(name)}

    def is_connected(self, service: str, callees: Collection[str]) -> bool:
        """Return whether a service has a connection to any of the `callees` now."""
        return _has_link(self._attachment.proxied(), service, callees)

    def may_call(self, service: str, callees: Collection[str]) -> bool:
        """Return whether a service has called any of `callees`, or its settings suggest it will.

        Many services connect only when they handle a request.
        """
        return not self.callees_of(service).isdisjoint(callees)

    def callees_of(self, service: str) -> set[str]:
        """Return the services that a service has called, depends on, or names in a setting."""
        links = self._guesses | self._attachment.used | self._attachment.bypassed
        needed = self.services.application.model["services"][service].get("depends_on") or ()
        return {link.callee for link in links if link.caller == service}.union(needed)

    def links(self) -> set[ComposeLink]:
        """Return the links between services that were used, or that their settings suggest."""
        links = self._guesses | self._attachment.used | self._attachment.bypassed
        return {link for link in links if link.caller != TEST}

    def ports_of(self, service: str) -> list[int]:
        """Return the TCP ports on which a service listens, but only the lowest few."""
        sidecars = self._attachment.sidecars
        own = (sidecars.listening(one) for one in sidecars if one.service == service)
        return sorted(next(own, ()))[:MAX_PORTS]

    def lasting_ports(self, service: str) -> tuple[int, ...]:
        """Return a service's listening ports whose numbers are fixed, not chosen at each start."""
        declared = ports_of(self.services.application.model["services"][service])
        listening = self.ports_of(service)
        return tuple(port for port in listening if port < FIRST_RANDOM_PORT or port in declared)

    def speaks_http(self, service: str, port: int) -> bool:
        """Return whether a service answers HTTP on a port.

        This asks for a file that any crawler asks for, and that no application acts on.
        """
        if (service, port) not in self._speaks_http:
            self._speaks_http[service, port] = False
            with suppress(OSError):
                self.pages.get(service, Page(port, "/robots.txt"))
                self._speaks_http[service, port] = True
        return self._speaks_http[service, port]


def _has_link(links: Collection[ComposeLink], caller: str, callees: Collection[str]) -> bool:
    return any(link.caller == caller and link.callee in callees for link in links)
