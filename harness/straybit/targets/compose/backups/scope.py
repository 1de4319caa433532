"""Which containers a test of a backup erases, and which must pause during the restore."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.description.backups import EVERYTHING
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.store_drivers.starts import is_store
from straybit.targets.compose.system.host import ComposeHost


class DisasterScope:
    """The containers that take part in the test of one backup, and the role of each.

    The backup is an entry of `backups` in the description. `victims` are the containers whose data
    is erased before the restore.
    """

    def __init__(self, host: ComposeHost, name: str) -> None:
        self._host = host
        self._services = services = host.services
        description = services.description
        self.settings = description.backups[name]
        named = {*services.application.model["services"], *description.groups}
        self.is_whole = name == EVERYTHING and name not in named
        store = description.stores.get(name) or description.driven.get(name)
        self.victims: Sequence[str] = services.names
        if not self.is_whole:
            self.victims = host.containers_of(*(store.nodes if store else [name]))

    def commands(self, key: str, leader: str) -> dict[str, str]:
        """Return, by container, the user's commands for one step of a backup or a restore.

        `key` is `backup`, `restore_files` or `restore`.
        """
        groups = self._services.description.groups
        return self.settings.commands(container_of(leader), groups)[key]

    def runners(self, *keys: str) -> list[str]:
        """Return the containers that run the given steps of a backup's test, such as `restore`."""
        names = (name for key in keys for name in self.commands(key, self.victims[0]))
        return list(dict.fromkeys(names))

    @property
    def involved(self) -> list[str]:
        """The containers that a test of a backup erases, or runs backup or restore commands in."""
        runners = self.runners("backup", "restore_files", "restore")
        return list(dict.fromkeys([*self.victims, *runners]))

    def spare(self, keepers: Collection[str]) -> None:
        """Exempt the containers that only hold backups from the erasure that tests a restore.

        They play the part of a backup server on another machine.
        """
        needed = {*self.runners("backup", "restore_files", "restore"), *self.clients}
        self.victims = [name for name in self.victims if name in needed or name not in keepers]

    @property
    def stores(self) -> list[str]:
        """The containers of the stores whose data is erased to test a backup.

        They must be running when the user's `restore` command runs.
        """
        if not self.is_whole:
            return list(self.victims)
        return [name for name in self.victims if is_store(self._services, name)]

    @property
    def proxies(self) -> list[str]:
        """The user's own proxies in front of the stores whose backup is tested."""
        driven = (one for one in self._host.driven if one.containers[0] in self.stores)
        return [proxy for store in driven for proxy in store.settings.proxies]

    @property
    def clients(self) -> list[str]:
        """The application's containers that are known to use the stores whose backup is tested."""
        services = self._services
        servers = set(map(service_of, [*self.stores, *self.proxies]))
        users = {link.caller for link in self._host.callers.links if link.callee in servers}
        users.update(name for name, one in services.description.callers.items() if one.requests)
        others = (name for name in services.names if not is_store(services, name))
        return [name for name in others if service_of(name) in users - servers]

    @property
    def dependents(self) -> list[str]:
        """The containers of the callers, which must work again after a backup is restored.

        A service whose backup is tested as a store is left out, even if it is listed as a caller.
        """
        callers = self._services.description.callers
        others = (name for name in self._services.names if name not in self.stores)
        return [name for name in others if service_of(name) in callers]

    def find_volumes_of_jobs(self, copy: ApplicationCopy) -> Iterator[tuple[str, str]]:
        """Yield each finished one-off service with each volume that only such services can write.

        A test of a backup does not erase those volumes.
        """
        model = copy.model_with_profiles()["services"]
        running = set(map(service_of, self._services.names))
        emptied = {volume for name in running for volume in _writable_volumes(model[name])}
        for job in sorted(set(copy.with_jobs) - running):
            for volume in sorted(_writable_volumes(model[job]) - emptied):
                yield job, volume


def _writable_volumes(service: Model) -> set[str]:
    mounts = (one for one in service.get("volumes") or () if not one.get("read_only"))
    return {one["source"] for one in mounts if one["type"] == "volume" and one.get("source")}
