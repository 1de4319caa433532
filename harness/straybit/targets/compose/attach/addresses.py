"""Map IP addresses to services. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from straybit.targets.compose.network.traffic import TEST
from straybit_faults.attach.nftables import HostSet


class AddressBook:
    """A map between the services and their IP addresses.

    Any other address is taken to be that of the user's test code. A container that has exited keeps
    its addresses until another one takes them, because it usually gets them back when it starts
    again.
    """

    def __init__(self) -> None:
        self.services: set[str] = set()
        """The services that have, or have had, a network of their own."""
        self.owners: dict[str, str] = {}
        """The service of each address."""
        self._containers: dict[str, str] = {}

    def assign(self, service: str, container_id: str, addresses: Collection[str]) -> None:
        """Record the IP addresses of a service's container, in place of its earlier ones."""
        self.services = self.services | {service}  # a new set, because other threads may be reading
        if not addresses:
            return  # it is being stopped
        for address, holder in list(self._containers.items()):
            if holder == container_id:
                del self._containers[address], self.owners[address]
        self._containers |= dict.fromkeys(addresses, container_id)
        self.owners |= dict.fromkeys(addresses, service)

    def assign_link_local(self, service: str, addresses: Iterable[str]) -> None:
        """Record the link-local IP addresses that a service's container has given itself."""
        self.owners |= dict.fromkeys(addresses, service)

    def peers(self, services: Collection[str]) -> HostSet:
        """Return the IP addresses of the given services, for use in a firewall rule.

        The name `test` stands for every address that belongs to no service.
        """
        chosen = {address for address, owner in self.owners.items() if owner in services}
        if TEST in services:
            return HostSet(sorted(self.owners.keys() - chosen), is_negated=True)
        return HostSet(sorted(chosen))
