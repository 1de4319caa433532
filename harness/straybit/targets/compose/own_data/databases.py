"""Compare one SQLite database before and after a trial."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import cached_property

from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.chaos.history.own_data import ApplicationActivity, DatasetChange, OwnDataCheck
from straybit.chaos.history.survey import Dataset
from straybit.engine.state.readers.sqlite_image import NoDatabaseError
from straybit.stores.own_data.comparison import Comparison, Reading, prefer_original
from straybit.stores.own_data.contents import UNSHARDED
from straybit.stores.own_data.sqlite import MAX_TABLES, SqliteContents, read_database
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.files import find_discarded
from straybit.targets.compose.own_data.reader import read_sqlite
from straybit.targets.compose.own_data.witness import find_started

TELLING_GROWTHS = 2
"""A queue, too, may be longer at one reading than at the last."""

_UNREADABLE = f"it needs the application's own SQLite, or comes after the first {MAX_TABLES} tables"
_NO_TRAFFIC = "it cannot see the statements that go to SQLite"


class SqliteFile:
    """A database in the container `name`. It learns which of its tables only grow."""

    def __init__(self, services: ComposeServices, name: str, path: str) -> None:
        self.services = services
        self.name = name
        self.path = path
        self._last = SqliteContents()
        self._growths: Counter[str] = Counter()
        self._shrunk: set[str] = set()

    def dataset(self, table: str) -> Dataset:
        """Return a table with its name for `exempt`."""
        return Dataset("table", f"{self.path}:{table}")

    def read(self, details: ContainerDetails, like: SqliteContents | None = None) -> SqliteContents:
        """Read it in some container of its service. Raises OSError."""
        settings = self.services.description.own_data[service_of(self.name)]
        try:
            image = read_sqlite(self.services.application.engine, details, self.path)
        except NoDatabaseError:
            return SqliteContents(damage="it no longer has the header of SQLite")
        return read_database(
            image, is_exempt=lambda table: settings.is_exempt(self.dataset(table).name), like=like
        )

    def read_at_rest(self) -> SqliteContents:
        """Read it without a fault. Raises OSError and BackendError."""
        earlier, self._last = self._last, self.read(self.services.inspect(self.name))
        for table in earlier.tables.keys() & self._last.tables.keys():
            old, new = earlier.tables[table], self._last.tables[table]
            if (new.size or 0) > (old.size or 0):
                self._growths[table] += 1
            if not old.items.keys() <= new.items.keys():
                self._shrunk.add(table)
        return self._last

    @property
    def growing(self) -> set[str]:
        """See `DatasetChange.only_grew`."""
        grown = {table for table, count in self._growths.items() if count >= TELLING_GROWTHS}
        return grown - self._shrunk


class DatabaseWatch:
    """Reads a file of a `census` at once. See `DataWatch`."""

    def __init__(self, file: SqliteFile, census: Census) -> None:
        self._file = file
        self._census = census
        self._services = file.services
        self._began = file.services.clock.unix_now()
        self._whole = Dataset("database", file.path)
        self.store = f"{file.name}:{file.path}"
        self._why_unread = ""
        self._before = SqliteContents()
        try:
            self._before = file.read_at_rest()
        except (OSError, BackendError) as error:
            self._why_unread = str(error)
        if self._before.damage:
            self._why_unread = f"it was damaged before the fault: {self._before.damage}"
        self._growing = file.growing
        self._comparisons: dict[str, Comparison] = {}
        self._at_disaster: SqliteContents | None = None

    def keep_resting(self) -> None:
        """See `DataWatch`."""
        try:
            details = self._services.inspect(self._file.name)
            self._at_disaster = self._file.read(details, self._before)
        except (OSError, BackendError) as error:
            self._why_unread = str(error)

    def inspect_empty(self) -> int:
        """See `DataWatch`. Only a store is started before its restore."""
        return 0

    def _start_comparisons(self) -> None:
        self._comparisons = {}
        for table in self._before.tables:
            comparison = Comparison(self._file.dataset(table), self._reading(self._before, table))
            if self._at_disaster is not None:
                now = self._reading(self._at_disaster, table)
                if now.lacking:
                    continue
                comparison.keep_resting(now)
            self._comparisons[table] = comparison

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """See `DataWatch`."""
        if only is None:
            self._start_comparisons()
        started: tuple[str, ...] = ()
        try:
            started = find_started(self._services, self._began)
            changes = list(self._find_changes(has_started=bool(started)))
        except (OSError, BackendError) as error:
            changes = [DatasetChange(dataset=self._whole, why_unread=str(error))]
        unchecked = self._before.check.value
        return OwnDataCheck(
            store=self.store,
            item="row",
            changes=tuple(changes),
            omissions=(unchecked,) if unchecked else (),
            has_restarted=bool(started),
            service=service_of(self._file.name),
            application=ApplicationActivity(started=started, why_unread=_NO_TRAFFIC),
        )

    def _find_changes(self, *, has_started: bool) -> Iterator[DatasetChange]:
        file, before, census = self._file, self._before, self._census
        details = self._services.inspect(file.name)
        is_discarded = census.point_of(file.path) in find_discarded(self._services, census, details)
        place = census.place_of(file.path) if is_discarded else None
        if self._why_unread:
            why_unread = "" if is_discarded else self._why_unread
            yield DatasetChange(
                dataset=self._whole,
                is_gone=is_discarded,
                discarded_with=place,
                why_unread=why_unread,
            )
            return
        after = file.read(details, before)
        if after.damage:
            damage = f"fails its integrity check: {after.damage}"
            yield DatasetChange(dataset=self._whole, damage=damage)
            return
        if before.tables and not (after.tables or after.unread):
            size = sum(table.size or 0 for table in before.tables.values())
            yield DatasetChange(dataset=self._whole, is_gone=True, size=size, discarded_with=place)
            return

        for table in sorted(before.unread):
            yield DatasetChange(dataset=file.dataset(table), why_unread=_UNREADABLE)
        for table, comparison in self._comparisons.items():
            now = self._reading(after, table)
            change = comparison.add(now, restarted=())
            change = replace(change, discarded_with=place, only_grew=table in self._growing)
            if has_started and change.was_replaced and not (place or self._at_disaster):
                change = prefer_original(change, self._reading(self._original, table), now)
            yield change

    @cached_property
    def _original(self) -> SqliteContents:
        originals = self._services.copy.originals if self._services.copy else {}
        if details := originals.get(self._file.name):
            with suppress(OSError):
                return self._file.read(details, self._before)
        return SqliteContents()

    def _reading(self, contents: SqliteContents, table: str) -> Reading:
        name = self._file.name
        if table in contents.tables:
            return Reading(parts={name: {UNSHARDED: contents.tables[table]}})
        if table in contents.unread:
            return Reading(unreached={name: _UNREADABLE})
        return Reading(lacking={name})
