"""Read all the application's data before an update, and look for it afterwards.

Theory of operation.
Two readings before the update, with the workload's first writes between them, show what is at rest.
Afterwards, straybit waits until the new containers are idle, since a migration may still run.
If values are missing then, one more restart shows which of them any start replaces.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Protocol

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.stores.own_data.habits import REST_S
from straybit.stores.own_data.values.baseline import Baseline, Turnover
from straybit.stores.own_data.values.comparison import PageViews, ValueComparison
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.tables import Database
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.files import FileWatch, find_discarded
from straybit.targets.compose.own_data.reader import FileReader
from straybit.targets.compose.own_data.update.checks import SqliteHome, UpdateChecks
from straybit.targets.compose.own_data.update.disposal import UpdateDisposal
from straybit.targets.compose.own_data.update.files import (
    list_new_digests,
    locate_digests,
    study_after,
    study_before,
)
from straybit.targets.compose.own_data.update.newcomers import find_newcomers
from straybit.targets.compose.own_data.update.pages import visit_pages
from straybit.targets.compose.own_data.update.reading import AddValues, read_values
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.waiting import waiting_for
from straybit_faults.disk.conventions import Conventions

MAX_BUSY_S = 60.0
"""How long a migration may keep a working application busy before its data is compared."""

Censuses = Mapping[str, Census | str]
"""The listing of each container's files, or why it has none."""
Study = Callable[[str, FileReader, Census], Census]
"""A function that adds details, such as digests, to the file listing of a named container."""


class ApplicationFiles(Protocol):
    """The interface through which the test of an application's update lists and compares files.

    `ApplicationData` implements it.
    """

    def take_censuses(self, names: Sequence[str], *, study: Study) -> Censuses:
        """List the files of each container; for one that cannot be listed, return the reason."""

    def watch_files(self, name: str, census: Census | str) -> FileWatch:
        """Return an object that later compares a container's files with an earlier listing."""


class ApplicationUpdate:
    """Compares an application's data before and after an update; implements `UpdateWatch`.

    The constructor reads the `stores`, and the files of the containers `names`.
    """

    def __init__(
        self,
        services: ComposeServices,
        files: ApplicationFiles,
        *,
        stores: Sequence[DrivenStore],
        names: Sequence[str],
    ) -> None:
        self._services = services
        self._files = files
        self._stores = stores
        self._readers: list[AddValues] = [
            partial(one.data.add_values, store=one.name) for one in stores
        ]
        self._began_unix = services.clock.unix_now()
        self._old_names = set(services.names)
        self._pages = visit_pages(services)
        censuses = files.take_censuses(names, study=lambda _, *seen: study_before(*seen))
        self._watches = {name: files.watch_files(name, one) for name, one in censuses.items()}
        self._before = _keep_listed(censuses)
        self._databases = self._list_databases(self._before)
        self._baseline = Baseline(inventory=read_values(services, self._readers, self._databases))
        self._read_at = LIVE.now()

    def keep_resting(self) -> None:
        """Read the application's rows and web pages a second time before it gets a new version.

        Only those that have not changed between the readings must survive the update.
        """
        LIVE.pause(max(0.0, self._read_at + REST_S - LIVE.now()))
        again = visit_pages(self._services)
        self._pages = {at: text.meet(again[at]) for at, text in self._pages.items() if at in again}
        first = self._baseline.inventory
        second = read_values(self._services, self._readers, self._databases, earlier=first)
        first_read_at, self._read_at = self._read_at, LIVE.now()
        watched_s = self._read_at - first_read_at
        self._baseline = Baseline.of(first, second, watched_s=watched_s)

    def compare(self, *, has_recovered: bool) -> list[OwnDataCheck]:
        """After updating the application, search all its data for the values and files it had.

        Return a result for each store, SQLite file and container that had some.
        """
        if has_recovered:
            self._await_rest()
        views = list(self._view_pages())  # a first request may create a database
        newcomers = list(find_newcomers(self._services, self._old_names))
        names = [*self._watches, *(one.name for one in newcomers if one.store is None)]
        censuses = self._files.take_censuses(names, study=self._study)
        after = _keep_listed(censuses)
        # The engine also copies a file from a container that has exited.
        unlisted = [one for one in self._databases if isinstance(censuses.get(one.owner), str)]
        databases = [*self._list_databases(after), *unlisted]
        readers = [*self._readers, *(one.add_values for one in newcomers if one.has_values)]
        read_again = partial(read_values, self._services, readers, databases)
        inventory = read_again()
        inventory.add_files(list_new_digests(self._before.values(), after.values()))

        comparison = ValueComparison(
            baseline=self._baseline,
            after=inventory,
            elapsed_s=LIVE.now() - self._read_at,
            written=[one for one in databases if self._was_written(one, after)],
            pages=views,
        )
        of_files = list(self._compare_files(after, inventory))
        if has_recovered and comparison.may_be_routine and self._restart(after):
            turnover = Turnover.between(inventory, read_again(earlier=inventory))
            baseline = replace(self._baseline, at_restart=turnover)
            comparison = replace(comparison, baseline=baseline)
        checks = UpdateChecks(
            comparison=comparison,
            accepted=self._services.description.accept_gaps,
            homes=dict(self._find_homes(after)),
        )
        of_stores = [checks.of_store(store.name) for store in self._stores]
        of_sqlite = map(checks.of_sqlite, self._databases)
        return [*of_stores, *of_sqlite, *map(checks.of_files, of_files)]

    # -- where the data is -------------------------------------------------------------------------

    def _study(self, name: str, reader: FileReader, census: Census) -> Census:
        return study_after(reader, census, self._before.get(name))

    def _list_databases(self, censuses: Mapping[str, Census]) -> list[Database]:
        """Return the SQLite files in the containers' file listings, apart from those in caches."""
        databases = []
        for name, census in censuses.items():
            settings = self._services.description.own_data.get(service_of(name), OwnDataSettings())
            conventions = Conventions(census.all_files)
            for path in census.databases:
                if settings.must_keep(path) or not conventions.why_disposable(path):
                    databases.append(Database(name, path, is_file=True))
        return databases

    def _was_written(self, database: Database, after: Mapping[str, Census]) -> bool:
        census = after.get(database.owner)
        since = max(census.started if census else 0, self._began_unix * 1e9)
        return census is not None and census.last_write_to_database(database.name) >= since

    def _find_homes(self, after: Mapping[str, Census]) -> Iterator[tuple[Database, SqliteHome]]:
        for database in self._list_databases(after):
            yield database, SqliteHome(after[database.owner].place_of(database.name))
        for database in self._databases:
            census, discarded = self._before[database.owner], set()
            with suppress(BackendError):  # the update may have removed its service
                details = self._services.inspect_any(database.owner)
                discarded = find_discarded(self._services, census, details)
            is_discarded = census.point_of(database.name) in discarded
            yield database, SqliteHome(census.place_of(database.name), is_discarded)

    def _view_pages(self) -> Iterator[PageViews]:
        for at, text in visit_pages(self._services).items():
            if at in self._pages:
                yield PageViews(at.service, at.page.path, self._pages[at], text)

    def _compare_files(
        self, after: Mapping[str, Census], inventory: Inventory
    ) -> Iterator[OwnDataCheck]:
        whereabouts = locate_digests(self._before.values(), after.values(), inventory)
        for name, watch in self._watches.items():
            new_disposal = partial(UpdateDisposal, whereabouts=whereabouts)
            yield watch.compare_by(new_disposal, now=after.get(name))

    # -- experiments -------------------------------------------------------------------------------

    def _list_started(self) -> list[FileWatch]:
        """Return the file watchers of the containers that the application's update has started.

        Each of them compares one container's files with an earlier listing.
        """
        started = []
        for name, watch in self._watches.items():
            with suppress(BackendError):
                if self._services.inspect(name).state.started_unix > self._began_unix:
                    started.append(watch)
        return started

    @waiting_for("the updated application to come to rest", MAX_BUSY_S)
    def _await_rest(self) -> None:
        """Wait until the stores and the services of the application's new version are idle.

        A store is busy while it runs a service's SQL statement, which may be part of a migration.
        """
        deadline = LIVE.now() + MAX_BUSY_S
        watches = self._list_started()
        in_stores = (name for store in self._stores for name in store.containers)
        watches += (self._files.watch_files(name, "") for name in in_stores)

        def await_one(watch: FileWatch) -> None:
            with suppress(BackendError):  # the reading reports that
                watch.experiment.await_rest(deadline)

        LIVE.together([partial(await_one, watch) for watch in watches])

    def _restart(self, after: Mapping[str, Census]) -> bool:
        """Restart each service of the application's new version; return whether all work again."""
        watches = [watch for watch in self._list_started() if watch.store in after]
        try:
            traces = [watch.experiment.run(after[watch.store], ()) for watch in watches]
        except BackendError:
            return False
        return bool(traces) and not any(trace.why_blind for trace in traces)


def _keep_listed(censuses: Censuses) -> dict[str, Census]:
    return {name: census for name, census in censuses.items() if isinstance(census, Census)}
