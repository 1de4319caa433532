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
    """Records the servers outside the application to which its services have connected.

    Each is recorded as a link whose callee is an IP address. `may_damage` has the names, addresses
    and address ranges of the outside servers that services may call during faults.
    """

    def __init__(self, application: ContainerGroup, may_damage: Collection[str]) -> None:
        self._application = application
        self._may_damage = may_damage
        self._allowlist = HostAllowlist(may_damage)
        self._called: set[ComposeLink] = set()

    def record(self, sidecar: Sidecar, destinations: Mapping[str, int]) -> None:
        """Record the IP addresses and ports to which one container has connected."""
        new = {
            ComposeLink(sidecar.service, address, port) for address, port in destinations.items()
        }
        self._called = self._called | new

    def links(self, sidecars: Sidecars) -> list[ComposeLink]:
        """Return the links from services to servers outside the application, as seen so far."""
        sidecars.update()
        for sidecar, destinations in sidecars.ask_each("destinations"):
            self.record(sidecar, destinations)
        return sorted(link for link in self._called if link.callee not in sidecars.addresses)

    def check(self, sidecars: Sidecars) -> None:
        """Raise EngineError if a service has called a forbidden server outside the application."""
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
        """Yield advice on the settings that stop stores from calling their vendors' servers.

        There is a line for each of the given services that is a known store with such a setting.
        """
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
    """Resolve host names inside the links' calling containers; return the name of each address."""
    callers = {link.caller for link in links}
    by_address: dict[str, str] = {}
    for name in names:
        for sidecar in sidecars:
            if sidecar.service in callers:
                by_address |= dict.fromkeys(sidecars.hub.ask(sidecar.name, "resolve", name), name)
    return by_address
