"""Turn the comparison across an update into a result per store, SQLite file and container."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import DatasetChange, OwnDataCheck, Place, UpdateCheck
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.values.comparison import ValueComparison
from straybit.stores.own_data.values.tables import Database, Table

_ITEM = "value"


class SqliteHome(NamedTuple):
    """Where an SQLite file is stored, such as in a volume, and whether that storage is gone.

    An update of the application may discard it together with the old container.
    """

    place: Place
    is_discarded: bool = False


@dataclass(frozen=True, kw_only=True)
class UpdateChecks:
    """Turns a comparison of data before and after an application's update into report entries.

    There is one for each store, SQLite file and container. `accepted` are the names in
    `accept_gaps`. This does no I/O.
    """

    comparison: ValueComparison
    accepted: tuple[str, ...] = ()
    homes: Mapping[Database, SqliteHome]

    def of_store(self, store: str) -> OwnDataCheck:
        """Return what the application's new version has done to the data in a store's databases."""
        return self._check(store, lambda one: one.owner == store and not one.is_file)

    def of_sqlite(self, database: Database) -> OwnDataCheck:
        """Return what the application's new version has done to the data in one SQLite file."""
        check = self._check(f"{database.owner}:{database.name}", database.__eq__)
        assert check.update is not None
        home = self.homes[database]
        update = replace(check.update, discarded_with=home.place if home.is_discarded else None)
        destination = self.comparison.find_destination(database)
        if destination is not None and destination.is_file:
            place = self.homes[destination].place
            if home.place is Place.MOUNT and place is not Place.MOUNT:
                update = replace(update, moved_to=destination.name, moved_into=place)
        return replace(check, service=service_of(database.owner), update=update)

    def of_files(self, check: OwnDataCheck) -> OwnDataCheck:
        """Mark the result of a container's file comparison as part of the test of a new version."""
        return replace(check, update=UpdateCheck(accepted=self.accepted))

    def _check(self, store: str, is_own: Callable[[Database], bool]) -> OwnDataCheck:
        comparison = self.comparison
        before, after = comparison.baseline.inventory, comparison.after
        unread = {table: why for table, why in after.unread.items() if is_own(table.database)}
        unread |= {table: why for table, why in before.unread.items() if is_own(table.database)}
        changes = [
            DatasetChange(dataset=_name_dataset(table), why_unread=why)
            for table, why in unread.items()
        ]
        hiding = [table for table in after.unread if table not in before.unread]
        results = (one for database, one in comparison.results.items() if is_own(database))
        update = UpdateCheck(
            databases=tuple(results),
            accepted=self.accepted,
            unread_place=next((str(_name_dataset(table)) for table in hiding), ""),
        )
        return OwnDataCheck(store=store, item=_ITEM, changes=tuple(changes), update=update)


def _name_dataset(table: Table) -> Dataset:
    database = table.database
    if table.name:
        return Dataset("table", database.name_table(table.name))
    return Dataset("database", database.name) if database.name else Dataset("store", database.owner)
