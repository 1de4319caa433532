"""The services that an update has added. No description has them, but they may have got data."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any

from straybit.backends.containers.details import ContainerDetails
from straybit.chaos.workload.recorder import describe_error
from straybit.quoting import gate
from straybit.stores.catalog import driver_for
from straybit.stores.driver import Driver
from straybit.stores.facts import KnownStore
from straybit.stores.logins import resolve_logins
from straybit.stores.node import StoreNode
from straybit.stores.own_data.readers import READ_TIMEOUT_S
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.stores import add_store
from straybit.stores.own_data.values.tables import Database, Table, ValueReader
from straybit.stores.roles import store_in
from straybit.targets.compose.containers.programs import command_lines
from straybit.targets.compose.containers.services import ComposeServices


@dataclass(frozen=True)
class Newcomer:
    """A running container that the application's new version has added.

    `store` is the known store that it runs, if any.
    """

    services: ComposeServices
    name: str
    details: ContainerDetails
    store: KnownStore | None

    @property
    def has_values(self) -> bool:
        """Whether a service that a new version has added is an SQL store that straybit can read."""
        kind = self.store.kind if self.store else ""
        return bool(kind) and issubclass(driver_for(kind), ValueReader)

    def add_values(self, inventory: Inventory) -> None:
        """Add to `inventory` the tables of a store that the application's new version has added.

        This uses the first of the store's usual logins that works.
        """
        reason = "it has no login that straybit knows"
        for node in self._list_nodes():
            connect = partial(_connect, node)
            try:
                with closing(connect(self.name, READ_TIMEOUT_S)) as driver:
                    driver.surveyor().version()
            except OSError as error:
                reason = describe_error(error)
                continue
            now_unix = self.services.clock.unix_now()
            add_store(inventory, self.name, [self.name], connect, now_unix=now_unix)
            return
        inventory.unread[Table(Database(self.name, ""), "")] = reason

    def _list_nodes(self) -> Iterator[StoreNode[Any]]:
        assert self.store is not None, "only a store has values"
        settings_type = driver_for(self.store.kind).settings_type
        for login in resolve_logins(self.store, self.services.login_source_in(self.details)):
            gate.learn_secret(login.get("password", ""))
            options: dict[str, Any] = {"kind": self.store.kind, **login}
            settings = settings_type(**options)
            route = self.services.routes.to_container
            yield StoreNode(
                self.name, settings, partial(route, self.details, settings.default_port)
            )


def _connect(node: StoreNode[Any], _name: str, timeout_s: float) -> Driver[Any, Any]:
    return driver_for(node.settings.kind)(node, timeout_s)


def find_newcomers(services: ComposeServices, old_names: Collection[str]) -> Iterator[Newcomer]:
    """Yield the running containers that the application's new version has added.

    Raises EngineError.
    """
    application = services.application
    for name, summary in application.by_name().items():
        is_new = name not in old_names and summary.state == "running"
        if is_new and (details := application.inspect(summary.id)):
            store = store_in(command_lines(application.engine, details))
            yield Newcomer(services, name, details, store)
