"""Compare the files and SQLite databases of the services in `own_data` across each trial."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cached_property, partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.stores.own_data.sqlite import read_texts
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.databases import DatabaseWatch, SqliteFile
from straybit.targets.compose.own_data.fates import FileHistory
from straybit.targets.compose.own_data.files import FileWatch
from straybit.targets.compose.own_data.reader import (
    FileReader,
    list_storages,
    read_sqlite,
    reading_files,
)
from straybit.targets.compose.own_data.update.watch import ApplicationUpdate, Study
from straybit.targets.compose.own_data.witness import StoreTraffic, StoreWitness
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.starts import is_store
from straybit.waiting import waiting_for

MAX_READERS_AT_ONCE = 4


class ApplicationData:
    """Compares an application's own files and SQLite databases before and after each trial."""

    def __init__(
        self,
        services: ComposeServices,
        links: ComposeLinks,
        stores: Sequence[DrivenStore],
    ) -> None:
        self._services = services
        self._links = links
        self._stores = stores
        self._histories: dict[str, FileHistory] = defaultdict(FileHistory)
        self._databases: dict[tuple[str, str], SqliteFile] = {}
        self._spared: Mapping[str, Sequence[str]] = {}

    @cached_property
    def _image(self) -> str:
        return proxy_image(self._services.application.engine, lambda _: None)

    @property
    def _names(self) -> list[str]:
        described = self._services.description.own_data
        return [name for name in self._services.names if service_of(name) in described]

    @contextmanager
    def sparing(self, paths: Mapping[str, Sequence[str]]) -> Iterator[None]:
        """Let each container lose the given paths without failing a test, during a `with` block."""
        self._spared = paths
        try:
            yield
        finally:
            self._spared = {}

    def take_censuses(
        self, names: Sequence[str], *, study: Study = lambda _name, _reader, census: census
    ) -> dict[str, Census | str]:
        """List the files of each container; for one that cannot be listed, return the reason.

        A shared volume is only listed for the first container that has it.
        """
        services = self._services
        results: dict[str, Census | str] = {}

        def take(name: str, without: Collection[str]) -> None:
            settings = services.description.own_data.get(service_of(name))
            exempt = (*(settings.patterns if settings else ()), *self._spared.get(name, ()))
            try:
                details = services.inspect_any(name)
                storages = list_storages(services, details, without=without)
                with reading_files(services, name, details, self._image) as reader:
                    census = reader.take_census(storages, exempt)
                    results[name] = study(name, reader, census)
            except BackendError as error:
                results[name] = str(error)

        stores = (name for name in services.names if name not in names and is_store(services, name))
        taken = {volume for name in stores for volume in services.details[name].volumes}
        tasks = []
        for name in names:
            tasks.append(partial(take, name, frozenset(taken)))
            mounts = services.details[name].mounts if name in services.names else ()
            taken.update(mount.name for mount in mounts if mount.name and mount.is_writable)
        with waiting_for("the application's files to be listed"):
            LIVE.together(tasks, at_once=MAX_READERS_AT_ONCE)
        return {name: results[name] for name in names}

    def open_reader(self, name: str) -> AbstractContextManager[FileReader]:
        """Return a context manager with a reader of a running container's files.

        Raises BackendError.
        """
        return reading_files(self._services, name, self._services.inspect(name), self._image)

    def _databases_in(self, name: str, census: Census) -> Iterator[SqliteFile]:
        for path in census.databases:
            yield self._databases.setdefault((name, path), SqliteFile(self._services, name, path))

    def learn(self) -> None:
        """Read the application's own files and SQLite databases once before the baseline runs.

        Those runs then show what changes without a fault.
        """
        if not self._services.description.own_data:
            return
        results = self.take_censuses(self._names)
        censuses = {name: one for name, one in results.items() if isinstance(one, Census)}
        for name, census in censuses.items():
            self._histories[name].add(census)
            for file in self._databases_in(name, census):
                with suppress(OSError, BackendError):  # each trial reports that
                    file.read_at_rest()
        for store in self._stores:
            if store.data.has_tables:
                traffic = StoreTraffic(self._services, self._links, store)
                store.data.new_witness = partial(StoreWitness, traffic)

    def watch(self) -> list[DataWatch]:
        """Read the application's files and SQLite databases before a trial.

        Return objects that compare them after it. Those for files come last, since comparing files
        may restart a service.
        """
        if not (names := self._names):
            return []
        databases: list[DataWatch] = []
        files = []
        censuses = self.take_censuses(names, study=lambda _, reader, one: reader.add_digests(one))
        for name, census in censuses.items():
            if isinstance(census, Census):
                databases += [
                    DatabaseWatch(one, census) for one in self._databases_in(name, census)
                ]
            files.append(self.watch_files(name, census))
        return [*databases, *files]

    def watch_update(self) -> UpdateWatch:
        """Read the application's data before its update; return an object to compare it later."""
        stores = [store for store in self._stores if store.data.has_values]
        return ApplicationUpdate(self._services, self, stores=stores, names=self._names)

    def watch_files(
        self, name: str, census: Census | str, callers: Mapping[str, CallerSettings] | None = None
    ) -> FileWatch:
        """Return an object that later compares a container's files with an earlier listing.

        `callers` can replace the description's settings that tell when the container works.
        """
        return FileWatch(
            store=name,
            services=self._services,
            before=self._histories[name].add(census) if isinstance(census, Census) else None,
            why_unread=census if isinstance(census, str) else "",
            callers=self._services.description.callers if callers is None else callers,
            open_reader=partial(self.open_reader, name),
            read_rows=self._read_rows,
            take_census=partial(self._take_census_again, name),
        )

    def _take_census_again(self, name: str) -> Census | str:
        """List one container's files again, including those in volumes that it shares."""
        return self.take_censuses([name])[name]

    def _read_rows(self) -> Iterator[str]:
        """Yield the text values in a sample of rows from all of the application's tables."""
        services = self._services
        for store in self._stores:
            yield from store.data.read_texts()
        for name, path in self._databases:
            with suppress(OSError, BackendError):
                engine = services.application.engine
                yield from read_texts(read_sqlite(engine, services.inspect(name), path))
