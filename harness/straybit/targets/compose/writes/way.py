"""Where an application puts an id. This module does no I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from straybit.chaos.history.own_data import Place
from straybit.chaos.workload.values import count_values
from straybit.targets.compose.network.traffic import link_ends
from straybit.targets.compose.own_data.census import Census
from straybit_faults.disk.census_protocol import FileTraits, WriteStyle
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

MAX_EXAMINED_FILES = 200


class Hop(NamedTuple):
    """A service has sent an id to a store, or received it from there."""

    service: str
    store: str
    is_sent: bool


class Holder(NamedTuple):
    """A `place` in a store that has an id, such as `the table orders`."""

    store: str
    place: str

    def __str__(self) -> str:
        return f"{self.place} of {self.store}"


class FileRole(Enum):
    """What a write does at a path, the most telling first."""

    FOLDER = "new files in"
    SQLITE = "the SQLite file"
    RENAMED = "a new version of"
    REWRITTEN = "the file"
    EDITED = "a part of"
    APPENDED = "the end of"

    @property
    def is_in_place(self) -> bool:
        """Whether a write changes a plain file, and does not replace it."""
        return self in _ROLES_IN_PLACE.values()


_ROLES_IN_PLACE = {
    WriteStyle.REWRITTEN: FileRole.REWRITTEN,
    WriteStyle.EDITED: FileRole.EDITED,
    WriteStyle.APPENDED: FileRole.APPENDED,
}


class KeptFile(NamedTuple):
    """A file or a folder that each write changes for good."""

    container: str
    path: str
    role: FileRole
    place: Place

    def covers(self, path: str) -> bool:
        """Return whether a path is this file, its write-ahead log, or inside this folder."""
        if self.role is FileRole.FOLDER:
            return path.startswith(f"{self.path}/")
        has_log = self.role is FileRole.SQLITE
        return path == self.path or (has_log and path == f"{self.path}-wal")

    def contains(self, other: KeptFile) -> bool:
        """Return whether this is a folder that holds the `other`."""
        return self != other and self.container == other.container and self.covers(other.path)


@dataclass(frozen=True, kw_only=True)
class Way:
    """The way of a write without a fault: its `hops`, and where its id stays in the end."""

    hops: Sequence[Hop] = ()
    holders: Collection[Holder] = ()
    files: Sequence[KeptFile] = ()

    @property
    def first(self) -> Hop | None:
        """The first request to a store."""
        return next((hop for hop in self.hops if hop.is_sent), None)

    @property
    def delivery(self) -> Hop | None:
        """The hop on which a worker gets the id from a queue."""
        first = self.first
        received = (hop for hop in self.hops if not hop.is_sent)
        return next((hop for hop in received if first and hop.service != first.service), None)

    def describe(self) -> str:
        """Return a phrase on where a write goes, or an empty string if nothing was seen."""
        plain = [one for one in self.files if one.role is not FileRole.SQLITE]
        files = [one for one in plain if not any(other.contains(one) for other in plain)]
        places = sorted(map(str, self.holders))[:3]
        places += [f"{one.role.value} {one.path} of {one.container}" for one in files[:3]]
        steps = [f"through {hop.store} to {hop.service}" for hop in filter(None, [self.delivery])]
        if places:
            steps.append(f"to {', '.join(places)}")
        return ", and then ".join(steps)


def find_hops(events: Iterable[TrafficEvent], stores: Collection[str]) -> dict[str, list[Hop]]:
    """Return the hops of each key in some traffic, in their order. `stores` are services."""
    hops: dict[str, dict[Hop, None]] = defaultdict(dict)
    for event in events:
        service, store = link_ends(event.proxy)
        if store in stores and service not in stores:
            for key in count_values(event.data.decode("latin-1")):
                hops[key][Hop(service, store, event.direction is Direction.UP)] = None
    return {key: list(own) for key, own in hops.items()}


def find_changed(before: Census, after: Census) -> list[str]:
    """Return the plain files that existed in one census, and have changed by the next."""
    files = after.files.items()
    return [path for path, now in files if before.files.get(path, now) != now][:MAX_EXAMINED_FILES]


def find_new_folders(name: str, before: Census, after: Census, writes: int) -> Iterator[KeptFile]:
    """Yield the folders that have got a new file for most writes, the busiest first.

    A temporary file is gone by now.
    """
    new = after.files.keys() - before.all_files.keys()
    counts = Counter(after.folder_of(path, lambda _: False) for path in new)
    for folder, count in sorted(counts.items(), key=lambda item: (-item[1], item[0])):
        if count >= writes / 2:
            yield KeptFile(name, folder, FileRole.FOLDER, after.place_of(f"{folder}/"))


def find_kept_files(
    name: str, census: Census, traits: Mapping[str, FileTraits]
) -> Iterator[KeptFile]:
    """Yield the files that one write has replaced, or that have its id."""
    for path, (style, has_id) in sorted(traits.items()):
        if style is WriteStyle.REPLACED:
            yield KeptFile(name, path, FileRole.RENAMED, census.place_of(path))
        elif has_id:
            yield KeptFile(name, path, _ROLES_IN_PLACE[style], census.place_of(path))


def without_logs(files: Sequence[KeptFile], *, has_holders: bool) -> list[KeptFile]:
    """Return the files, the most telling first, without those that may be mere logs.

    A file that only has the id may be a log, unless nothing else keeps the id.
    """
    others = [one for one in files if not one.role.is_in_place]
    chosen = others if others or has_holders else files
    return sorted(chosen, key=lambda one: list(FileRole).index(one.role))
