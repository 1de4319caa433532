"""Compare one SQLite database before and after a trial."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import cached_property

from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.files import read_file
from straybit.chaos.history.own_data import (
    ApplicationActivity,
    DatasetChange,
    MissingLog,
    OwnDataCheck,
)
from straybit.chaos.history.survey import Dataset
from straybit.engine.state.readers.sqlite_image import NoDatabaseError
from straybit.stores.own_data.comparison import Comparison, prefer_original
from straybit.stores.own_data.contents import UNSHARDED, Edits
from straybit.stores.own_data.explanation import Explainer
from straybit.stores.own_data.habits import REST_S, Habits
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.sqlite import MAX_TABLES, SqliteContents, read_database
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.files import find_discarded
from straybit.targets.compose.own_data.reader import read_sqlite
from straybit.targets.compose.own_data.sqlite_logs import LogWatch
from straybit.targets.compose.store_drivers.starts import find_started

_UNREADABLE = f"it needs the application's own SQLite, or comes after the first {MAX_TABLES} tables"
_NO_TRAFFIC = "it cannot see the statements that go to SQLite"


class SqliteFile:
    """Reads one SQLite database of the application from its container, `name`.

    It also learns which rows its tables lose without a fault.
    """

    def __init__(self, services: ComposeServices, name: str, path: str) -> None:
        self.services = services
        self.name = name
        self.path = path
        self.habits: dict[str, Habits] = defaultdict(Habits)
        self._last = SqliteContents()

    def dataset(self, table: str) -> Dataset:
        """Return the identifier of an SQLite table, named `FILE:TABLE` as in the key `exempt`."""
        return Dataset("table", f"{self.path}:{table}")

    def read(self, details: ContainerDetails, like: SqliteContents | None = None) -> SqliteContents:
        """Read the tables of an SQLite database from the given container. Raises OSError."""
        settings = self.services.description.own_data[service_of(self.name)]
        try:
            image = read_sqlite(self.services.application.engine, details, self.path)
        except NoDatabaseError:
            return SqliteContents(damage="it no longer has the header of SQLite")
        return read_database(
            image, is_exempt=lambda table: settings.is_exempt(self.dataset(table).name), like=like
        )

    def read_bytes(self, path: str) -> bytearray:
        """Return the bytes of an SQLite file or its write-ahead log from the current container.

        Raises OSError and BackendError.
        """
        services = self.services
        return read_file(services.application.engine, services.inspect(self.name), path)[1]

    def read_at_rest(self) -> SqliteContents:
        """Read an SQLite database without a fault, and learn which rows it deletes by itself.

        Raises OSError and BackendError.
        """
        earlier, self._last = self._last, self.read(self.services.inspect(self.name))
        if earlier.max_rows == self._last.max_rows:
            for table in earlier.tables.keys() & self._last.tables.keys():
                self.habits[table].add(
                    self.reading(earlier, table), self.reading(self._last, table)
                )
        return self._last

    def read_before_trial(self) -> SqliteContents:
        """Read an SQLite database twice before a trial, to see which rows vanish without a fault.

        They do in a table that acts as a queue. Raises OSError and BackendError.
        """
        try:
            first = self.read_at_rest()
            LIVE.pause(max(0.0, first.at + REST_S - LIVE.now()))
            return self.read_at_rest()
        finally:
            self._last = SqliteContents()  # a fault follows

    def reading(self, contents: SqliteContents, table: str) -> Reading:
        """Extract one table's rows from the contents of an SQLite database, for comparison."""
        if table in contents.tables:
            return Reading(contents.at, parts={self.name: {UNSHARDED: contents.tables[table]}})
        if table in contents.unread:
            return Reading(contents.at, unreached={self.name: _UNREADABLE})
        return Reading(contents.at, lacking={self.name})


class DatabaseWatch:
    """Compares the rows of one SQLite file before and after a trial; implements `DataWatch`.

    The constructor reads the file for the first time.
    """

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
            self._before = file.read_before_trial()
        except (OSError, BackendError) as error:
            self._why_unread = str(error)
        if self._before.damage:
            self._why_unread = f"it was damaged before the fault: {self._before.damage}"
        self._explainers = {
            table: Explainer(file.habits[table], self._before.at) for table in self._before.tables
        }
        self._comparisons: dict[str, Comparison] = {}
        self._at_disaster: SqliteContents | None = None
        self._log_watch: LogWatch | None = None

    def keep_resting(self) -> None:
        """Read an SQLite database again, just before the test of a backup destroys it.

        The restore then only has to bring back the rows that have not changed since the first
        reading.
        """
        try:
            details = self._services.inspect(self._file.name)
            self._at_disaster = self._file.read(details, self._before)
        except (OSError, BackendError) as error:
            self._why_unread = str(error)
        with suppress(OSError, BackendError):  # advice changes no verdict
            self._log_watch = LogWatch(self._file.path, self._file.read_bytes)

    @cached_property
    def _missing_log(self) -> MissingLog | None:
        """The write-ahead log that the restore of an SQLite backup has left out, if there is one.

        It is cached, since the application soon creates a new write-ahead log, which would hide
        that.
        """
        with suppress(OSError, BackendError):
            return self._log_watch.inspect_restored() if self._log_watch else None
        return None

    def inspect_empty(self) -> int:
        """Return 0, as an SQLite file is not inspected between its erasure and its restore.

        Only a store is started empty in the test of a backup, to count the tables that have lost
        data.
        """
        return 0

    def _start_comparisons(self) -> None:
        self._comparisons = {}
        for table in self._before.tables:
            self._explainers[table].start_over()
            before = self._file.reading(self._before, table)
            comparison = Comparison(self._file.dataset(table), before)
            if self._at_disaster is not None:
                now = self._file.reading(self._at_disaster, table)
                if now.lacking:
                    continue
                comparison.keep_resting(now)
            self._comparisons[table] = comparison

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """Read an SQLite database again, and return how its tables differ from before the trial."""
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
            other_writer=service_of(self._file.name),
            has_restarted=bool(started),
            service=service_of(self._file.name),
            application=ApplicationActivity(started=started, why_unread=_NO_TRAFFIC),
            missing_log=self._missing_log if self._at_disaster else None,
        )

    def _find_changes(self, *, has_started: bool) -> Iterator[DatasetChange]:
        file, before, census = self._file, self._before, self._census
        details = self._services.inspect(file.name)
        discarded = find_discarded(self._services, census, details)
        is_discarded = census.point_of(file.path) in discarded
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
        log = f"{file.path}-wal"  # a mount of the file alone leaves its log in the container
        has_lost_log = log in census.all_files and census.point_of(log) in discarded
        for table, comparison in self._comparisons.items():
            now = file.reading(after, table)
            change = replace(comparison.add(now, restarted=()), discarded_with=place)
            if has_lost_log and change.lost and not (place or change.has_kept_newer):
                change = replace(change, discarded_with=census.place_of(log))
            if has_started and change.was_replaced and not (place or self._at_disaster):
                change = prefer_original(change, file.reading(self._original, table), now)
            self._explainers[table].add(now)
            yield self._explainers[table].explain(change, requested=Edits(), counted=None)

    @cached_property
    def _original(self) -> SqliteContents:
        originals = self._services.copy.originals if self._services.copy else {}
        if details := originals.get(self._file.name):
            with suppress(OSError):
                return self._file.read(details, self._before)
        return SqliteContents()
