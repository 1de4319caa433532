"""Read all values of a store of SQL."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack, closing
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.pool import Connect
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import Driver
from straybit.stores.own_data.contents import MissingDatasetError
from straybit.stores.own_data.readers import MAX_TIMEOUTS
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.tables import Database, Table, ValueReader
from straybit.stores.sql import NoTableError

READ_TIMEOUT_S = 30.0
"""The time limit for each batch of rows."""


def add_store(
    inventory: Inventory, store: str, nodes: Sequence[str], connect: Connect, *, now_unix: float
) -> None:
    """Add the tables that the leader has, apart from those that are `exempt`.

    What cannot be read is noted in the inventory.
    """
    whole = Table(Database(store, ""), "")
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(connect(one, READ_TIMEOUT_S))) for one in nodes]
        drivers = [one for one in connections if isinstance(one, Driver)]
        driver = next(filter(_is_leader, drivers), drivers[0])
        datasets: list[Dataset] = []
        try:
            datasets += driver.surveyor().datasets()  # this keeps what comes before an error
        except OSError as error:
            inventory.unread[whole] = describe_error(error)

        timeouts = 0
        for dataset in (one for one in datasets if not driver.settings.is_exempt(one.name)):
            table = Table(Database(store, dataset.path[0]), ".".join(dataset.path[1:]))
            if timeouts >= MAX_TIMEOUTS:
                inventory.unread[table] = "earlier reads have timed out"
                continue
            try:
                with ValueReader.of(driver).read_rows(dataset) as rows:
                    inventory.add_table(table, rows, now_unix=now_unix)
            except (MissingDatasetError, NoTableError):  # it was dropped meanwhile
                continue
            except OSError as error:
                timeouts += isinstance(error, TimeoutError)
                inventory.unread[table] = describe_error(error)


def _is_leader(driver: Driver[Any, Any]) -> bool:
    try:
        driver.require_leader()
    except OSError:
        return False
    return True
