"""Compare the files of one container before and after a trial."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from posixpath import dirname
from typing import Protocol

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.chaos.history.own_data import FileCheck, FileFate, OwnDataCheck, Place
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.layer import read_layer
from straybit.targets.compose.own_data.census import LAYER, Census
from straybit.targets.compose.own_data.fates import Aftermath, RestingFiles
from straybit.targets.compose.own_data.mentions import FileNames
from straybit.targets.compose.own_data.reader import MAX_FILES, FileReader, list_storages

MAX_REQUESTS = 20
"""For the files that pages name."""


class References(Protocol):
    """Where the application may name a file. What cannot be read names none."""

    def read_rows(self) -> Iterable[str]:
        """Return the texts in a sample of all tables."""

    def named_at_first(self, name: str) -> Collection[str]:
        """Return the old files in no lasting volume that rows named before the first trial."""

    def read_links(self) -> Mapping[str, Callable[[], None]]:
        """Return the addresses in the pages that are checked, each with what requests it."""

    def misses(self, name: str, folders: Collection[str], since: float) -> Collection[str]:
        """Return the folders for lack of which a container's pages have failed since a time."""


def find_discarded(services: ComposeServices, census: Census, now: ContainerDetails) -> set[str]:
    """Return the mount points whose files a container no longer has. Raises EngineError."""
    storages = list_storages(services, now)
    return {point for point, storage in census.storages.items() if storages.get(point) != storage}


@dataclass(kw_only=True, eq=False)
class FileWatch:
    """See `DataWatch`. Without `resting`, the files could not be listed, for `why_unread`."""

    store: str
    services: ComposeServices
    resting: RestingFiles | None
    why_unread: str = ""
    open_reader: Callable[[ContainerDetails], AbstractContextManager[FileReader]]
    references: References
    take_census: Callable[[], Census | str]
    _began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.services.clock.unix_now()

    def keep_resting(self) -> None:
        """See `DataWatch`."""
        if self.resting is None:
            return
        now = self.take_census()
        if isinstance(now, Census):
            self.resting = self.resting.until_disaster(now)
        else:
            self.resting, self.why_unread = None, now

    def inspect_empty(self) -> int:
        """See `DataWatch`. Only a store is started before its restore."""
        return 0

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """See `DataWatch`."""
        files = FileCheck(why_unread=self.why_unread)
        omissions: tuple[str, ...] = ()
        if (resting := self.resting) is not None:
            if not resting.census.is_complete:
                omissions = (f"it lists up to {MAX_FILES:,}, and none whose name is not UTF-8",)
            try:
                files = self._compare(resting)
            except BackendError as error:
                files = FileCheck(why_unread=str(error))
        service = service_of(self.store)
        if exempt := self.services.description.own_data[service].exempt:
            omissions += (f"`exempt` leaves out {', '.join(exempt)}",)
        return OwnDataCheck(
            store=self.store, item="file", service=service, files=files, omissions=omissions
        )

    def _compare(self, resting: RestingFiles) -> FileCheck:
        census, services = resting.census, self.services
        details = services.inspect(self.store)
        hashed = [path for path in resting.paths if census.digests.get(path)]
        with self.open_reader(details) as reader:
            after = Aftermath(
                digests=reader.hash(hashed),
                files=reader.inspect([*resting.paths, *resting.recent]),
                discarded=find_discarded(services, census, details),
                began=int(self._began * 1e9),
                started=int(details.state.started_unix * 1e9),
            )
            fates = resting.find_fates(after)
            named = self._find_named(resting, fates, reader, after.discarded)
            in_layer = [path for path in fates if census.point_of(path) == LAYER]
            folders = reader.inspect(_folders_above(in_layer))
        new = {folder for folder, status in folders.items() if status is None}
        if folders:
            new.update(read_layer(services.application.engine, details.id, skip=()).added)

        evidence = resting.prove_alone(fates, after) | named
        evidence = self._find_missed(census, fates, new) | evidence
        used = set(map(census.point_of, census.all_files))
        lasting = [point for point, one in census.storages.items() if one.place is Place.MOUNT]
        return FileCheck(
            at_rest=len(resting.paths),
            in_mounts=sum(census.place_of(path) is Place.MOUNT for path in resting.paths),
            hashed=len(hashed),
            folders=resting.group(fates, evidence, new.__contains__),
            unused_points=tuple(point for point in lasting if point not in used),
        )

    def _find_named(
        self,
        resting: RestingFiles,
        fates: Mapping[str, FileFate],
        reader: FileReader,
        discarded: Collection[str],
    ) -> dict[str, str]:
        """The rows and pages are read now, since the application may have deleted both.

        Where a new container has lost the files, it may have lost their rows, too.
        """
        lost = _lost_among(fates)
        if resting.is_restored:
            lost += [path for path, fate in fates.items() if fate is FileFate.CORRUPT]
        if not lost:
            return {}
        point_of = resting.census.point_of
        names = FileNames(lost, [*resting.census.files, *resting.recent])
        by_rows = names.find_in(self.references.read_rows())
        earlier = self.references.named_at_first(self.store)
        by_rows.update(one for one in lost if one in earlier and point_of(one) in discarded)
        by_pages = self._find_in_pages(names, reader)
        evidence = dict.fromkeys(by_pages, "which a page names")
        return evidence | dict.fromkeys(by_rows, "which a row names")

    def _find_in_pages(self, names: FileNames, reader: FileReader) -> list[str]:
        """A request may make a file again, such as a thumbnail."""
        links = self.references.read_links()
        addresses = [address for address in links if names.find_in([address])][:MAX_REQUESTS]
        for address in addresses:
            links[address]()
        statuses = reader.inspect(names.find_in(addresses))
        return [path for path, status in statuses.items() if status is None or not status.size]

    def _find_missed(
        self, census: Census, fates: Mapping[str, FileFate], new: Collection[str]
    ) -> dict[str, str]:
        folders = {path: census.folder_of(path, new.__contains__) for path in _lost_among(fates)}
        since = self.services.clock.from_unix(self._began)
        missed = self.references.misses(self.store, set(folders.values()), since) if folders else ()
        reason = "and a page that had worked no longer does"
        return {path: reason for path, folder in folders.items() if folder in missed}


def _lost_among(fates: Mapping[str, FileFate]) -> list[str]:
    return [path for path, fate in fates.items() if fate in (FileFate.MISSING, FileFate.EMPTIED)]


def _folders_above(paths: Iterable[str]) -> set[str]:
    folders: set[str] = set()
    for path in paths:
        folder = dirname(path)
        while folder not in folders and folder != "/":
            folders.add(folder)
            folder = dirname(folder)
    return folders
