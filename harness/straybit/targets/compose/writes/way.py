"""Where an application puts an id. This module does no I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from straybit.chaos.history.own_data import Place
from straybit.chaos.workload.values import count_values
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.own_data.census import Census
from straybit_faults.disk.census_protocol import FileTraits, WriteStyle
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

MAX_EXAMINED_FILES = 200


class Hop(NamedTuple):
    """One step of a write: a service has sent the write's id to a store, or received it."""

    service: str
    store: str
    is_sent: bool


class Holder(NamedTuple):
    """A place in a store that contains the id of a write, such as `the table orders`."""

    store: str
    place: str

    def __str__(self) -> str:
        return f"{self.place} of {self.store}"


class FileRole(Enum):
    """How a write through an application changes a file or folder, such as by appending to it.

    The members are ordered from the surest sign of stored data to what may be just a log.
    """

    FOLDER = "new files in"
    SQLITE = "the SQLite file"
    RENAMED = "a new version of"
    REWRITTEN = "the file"
    EDITED = "a part of"
    APPENDED = "the end of"

    @property
    def is_in_place(self) -> bool:
        """Whether the application writes into an existing file, and does not replace it.

        SQLite databases do not count.
        """
        return self in _ROLES_IN_PLACE.values()


_ROLES_IN_PLACE = {
    WriteStyle.REWRITTEN: FileRole.REWRITTEN,
    WriteStyle.EDITED: FileRole.EDITED,
    WriteStyle.APPENDED: FileRole.APPENDED,
}


class KeptFile(NamedTuple):
    """A file or folder in a container in which the application stores each write."""

    container: str
    path: str
    role: FileRole
    place: Place

    def covers(self, path: str) -> bool:
        """Return whether a path belongs to a file or folder in which writes are stored.

        That includes an SQLite file's write-ahead log, and all files inside a folder.
        """
        if self.role is FileRole.FOLDER:
            return path.startswith(f"{self.path}/")
        has_log = self.role is FileRole.SQLITE
        return path == self.path or (has_log and path == f"{self.path}-wal")

    def contains(self, other: KeptFile) -> bool:
        """Return whether this folder, in which writes are stored, contains another such path."""
        return self != other and self.container == other.container and self.covers(other.path)


@dataclass(frozen=True, kw_only=True)
class Way:
    """Where a write through an application goes without a fault.

    `hops` are its steps between services and stores. `holders` and `files` are where its id stays
    in the end. `links` have carried ids, also those to a broker that straybit does not know.
    """

    hops: Sequence[Hop] = ()
    links: Collection[tuple[str, str]] = ()
    holders: Collection[Holder] = ()
    files: Sequence[KeptFile] = ()

    @property
    def first(self) -> Hop | None:
        """The first step in which a service sends a write's id to a store."""
        return next((hop for hop in self.hops if hop.is_sent), None)

    @property
    def delivery(self) -> Hop | None:
        """The step in which a worker receives a write's id from a queue, if there is one."""
        first = self.first
        received = (hop for hop in self.hops if not hop.is_sent)
        return next((hop for hop in received if first and hop.service != first.service), None)

    @property
    def names_files(self) -> bool:
        """Whether a write uses no store, and only creates files or renames them into place."""
        roles = {file.role for file in self.files}
        is_named = bool(roles) and roles <= {FileRole.FOLDER, FileRole.RENAMED}
        return is_named and not (self.holders or self.hops)

    def describe(self) -> str:
        """Return a phrase that names the queue, tables and files that get an application's writes.

        Return an empty string if none was found.
        """
        plain = [one for one in self.files if one.role is not FileRole.SQLITE]
        files = [one for one in plain if not any(other.contains(one) for other in plain)]
        places = sorted(map(str, self.holders))[:3]
        places += [f"{one.role.value} {one.path} of {one.container}" for one in files[:3]]
        steps = [f"through {hop.store} to {hop.service}" for hop in filter(None, [self.delivery])]
        if places:
            steps.append(f"to {', '.join(places)}")
        return ", and then ".join(steps)


def find_hops(events: Iterable[TrafficEvent], stores: Collection[str]) -> dict[str, list[Hop]]:
    """Return the path of each workload write between services and stores, by the write's key.

    A step is an event of the recorded network traffic that contains the write's id. The steps are
    in order. `stores` are names of services.
    """
    hops: dict[str, dict[Hop, None]] = defaultdict(dict)
    for event in events:
        service, store = link_ends(event.proxy)
        if store in stores and service not in stores:
            for key in count_values(event.data.decode("latin-1")):
                hops[key][Hop(service, store, event.direction is Direction.UP)] = None
    return {key: list(own) for key, own in hops.items()}


def find_carrying_links(events: Iterable[TrafficEvent]) -> set[tuple[str, str]]:
    """Return the links between services that have carried a written id, in any protocol."""
    links = {link_ends(one.proxy) for one in events if count_values(one.data.decode("latin-1"))}
    return {(caller, callee) for caller, callee in links if caller != TEST}


def find_changed(before: Census, after: Census) -> list[str]:
    """Return a container's files that changed between two listings, except SQLite databases."""
    files = after.files.items()
    return [path for path, now in files if before.files.get(path, now) != now][:MAX_EXAMINED_FILES]


def find_new_folders(name: str, before: Census, after: Census, writes: int) -> Iterator[KeptFile]:
    """Yield the folders of a container in which the application creates a file for each write.

    They are found by comparing the listings `before` and `after` some test writes, so temporary
    files don't count. The folder with the most new files comes first.
    """
    new = after.files.keys() - before.all_files.keys()
    counts = Counter(after.folder_of(path, lambda _: False) for path in new)
    for folder, count in sorted(counts.items(), key=lambda item: (-item[1], item[0])):
        if count >= writes / 2:
            yield KeptFile(name, folder, FileRole.FOLDER, after.place_of(f"{folder}/"))


def find_kept_files(
    name: str, census: Census, traits: Mapping[str, FileTraits]
) -> Iterator[KeptFile]:
    """Yield a container's files that one test write has replaced, or that contain its id."""
    for path, (style, has_id) in sorted(traits.items()):
        if style is WriteStyle.REPLACED:
            yield KeptFile(name, path, FileRole.RENAMED, census.place_of(path))
        elif has_id:
            yield KeptFile(name, path, _ROLES_IN_PLACE[style], census.place_of(path))


def without_logs(files: Sequence[KeptFile], *, has_holders: bool) -> list[KeptFile]:
    """Narrow the files that contain a write's id down to those that are data, and not logs.

    A file that the application modifies in place may be a log, so it is only kept if no other file
    or store has the id. The files that are most surely data come first.
    """
    others = [one for one in files if not one.role.is_in_place]
    chosen = others if others or has_holders else files
    return sorted(chosen, key=lambda one: list(FileRole).index(one.role))
