"""Read all values of an application: those in its SQL stores, and in its SQLite files."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path
from tempfile import TemporaryDirectory

from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_exponential

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.files import CopyError, describe_version, download_file
from straybit.engine.state.readers.sqlite_image import UnsettledError
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.sqlite import add_sqlite
from straybit.stores.own_data.values.tables import Database, Table
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit.targets.compose.own_data.reader import SETTLE_S
from straybit.waiting import waiting_for

AddValues = Callable[[Inventory], None]
"""A function that adds the tables of one store to an inventory."""

_PARTS = ("", "-wal", "-journal")
"""The endings of the files of an SQLite database.

SQLite completes or undoes a transaction from the last two, as it would in the container.
"""


@waiting_for("all values of your data to be read")
def read_values(
    services: ComposeServices,
    stores: Iterable[AddValues],
    files: Iterable[Database],
    *,
    earlier: Inventory | None = None,
) -> Inventory:
    """Read all values in the given SQL stores and SQLite files, and return them with any errors.

    An `earlier` result may save time, if the application has not been updated since.
    """
    inventory = Inventory(earlier=earlier)
    for add_values in stores:
        add_values(inventory)
    for database in files:
        try:
            _add_file(inventory, services, database)
        except (OSError, BackendError) as error:
            inventory.unread[Table(database, "")] = str(error)
    return inventory


def _add_file(inventory: Inventory, services: ComposeServices, database: Database) -> None:
    settings = services.description.own_data.get(service_of(database.owner), OwnDataSettings())
    retrying = Retrying(
        retry=retry_if_exception_type((UnsettledError, CopyError)),
        stop=stop_after_delay(SETTLE_S),
        wait=wait_exponential(multiplier=0.001, max=0.1),
        reraise=True,
    )
    with TemporaryDirectory(prefix="straybit-") as folder:
        copy = Path(folder, "database")
        retrying(_copy_file, services, database, copy)
        now_unix = services.clock.unix_now()
        add_sqlite(inventory, database, copy, is_exempt=settings.is_exempt, now_unix=now_unix)


def _copy_file(services: ComposeServices, database: Database, copy: Path) -> None:
    """Copy an SQLite database out of its container, and raise if it changes meanwhile.

    The engine copies the files, so this takes no lock.
    """
    engine, container_id = services.application.engine, services.inspect_any(database.owner).id
    paths = [database.name + part for part in _PARTS]
    versions = [describe_version(engine, container_id, path) for path in paths]
    for path, part in zip(paths, _PARTS, strict=True):
        download_file(engine, container_id, path, Path(f"{copy}{part}"))
    if versions != [describe_version(engine, container_id, path) for path in paths]:
        raise UnsettledError("it keeps changing")
