"""Servers outside the application, known from the connections that its services open."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network

from straybit.engine.capture.allowlist import HostAllowlist
from straybit.stores.roles import store_in
from straybit.targets.compose.attach.sidecars import Sidecar, Sidecars
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.programs import command_lines
from straybit.targets.compose.description.description import refuse_hosts
from straybit.targets.compose.description.links import ComposeLink, outside_hosts


class OutsideServers:
    """Collects what the services have called. The callee of such a link is an address.

    `may_damage` has the names, addresses and address ranges of the servers that are allowed.
    """

    def __init__(self, application: ContainerGroup, may_damage: Collection[str]) -> None:
        self._application = application
        self._may_damage = may_damage
        self._allowlist = HostAllowlist(may_damage)
        self._called: set[ComposeLink] = set()

    def record(self, sidecar: Sidecar, destinations: Mapping[str, int]) -> None:
        """Record the addresses that one container has called, each with a port."""
        new = {
            ComposeLink(sidecar.service, address, port) for address, port in destinations.items()
        }
        self._called = self._called | new

    def links(self, sidecars: Sidecars) -> list[ComposeLink]:
        """Return all links so far that leave the application."""
        sidecars.update()
        for sidecar, destinations in sidecars.ask_each("destinations"):
            self.record(sidecar, destinations)
        return sorted(link for link in self._called if link.callee not in sidecars.addresses)

    def check(self, sidecars: Sidecars) -> None:
        """Raise EngineError if a service has called an outside server that is not allowed."""
        refused = [link for link in self.links(sidecars) if not self._allows(link.callee)]
        if not refused:
            return
        allowed = _resolve(sidecars, self._may_damage, refused)
        containers = {
            address: summary.name
            for summary in self._application.engine.containers()
            for address in summary.addresses
        }
        refused = [
            link
            for link in refused
            if link.callee not in allowed and containers.get(link.callee) not in self._may_damage
        ]
        names = containers | _resolve(sidecars, outside_hosts(self._application.model), refused)
        refuse_hosts(
            {names.get(link.callee, link.callee): f"{link.caller} connects to" for link in refused},
            " ".join(dict.fromkeys(self._name_switches({link.caller for link in refused}))),
        )

    def _name_switches(self, callers: Collection[str]) -> Iterator[str]:
        """Yield advice on turning off the update checks of each known store among the callers."""
        application = self._application
        for summary in application.summaries("running"):
            details = application.inspect(summary.id)
            if details is None or application.service_in(summary) not in callers:
                continue
            store = store_in(command_lines(application.engine, details))
            if store and not store.offline.items() <= details.config.environment.items():
                variables = " and ".join(map("=".join, store.offline.items()))
                yield (
                    f"If {store.name} is only calling its makers, as it does for updates, "
                    f"give its services {variables} in `environment` instead."
                )

    def _allows(self, address: str) -> bool:
        for entry in self._may_damage:
            with suppress(ValueError):  # it is a name
                if ip_address(address) in ip_network(entry, strict=False):
                    return True
        return self._allowlist.allows(address)


def _resolve(
    sidecars: Sidecars, names: Iterable[str], links: Collection[ComposeLink]
) -> dict[str, str]:
    """Look up host names as the callers of `links` do, and return them by address."""
    callers = {link.caller for link in links}
    by_address: dict[str, str] = {}
    for name in names:
        for sidecar in sidecars:
            if sidecar.service in callers:
                by_address |= dict.fromkeys(sidecars.hub.ask(sidecar.name, "resolve", name), name)
    return by_address
