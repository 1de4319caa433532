"""The files of one container at one moment, and where they are. This module does no I/O."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice
from posixpath import basename, dirname

from straybit.chaos.history.own_data import Place
from straybit_faults.disk.census_protocol import FileStatus
from straybit_faults.disk.conventions import Conventions

LAYER = ""
"""The mount point that stands for the container's own layer."""
MAX_HASHED_FILES = 2_000
MAX_HASHED_BYTES = 100 * 10**6
MAX_HASHED_BYTES_AT_RISK = 500 * 10**6
"""The most bytes to hash among the files that are in no volume.

Their hashes show whether a new container makes the same files again.
"""

DATABASE_ENDINGS = ("", "-wal", "-shm", "-journal")
"""What follows the path of an SQLite database in the names of its files."""
_GENERATED_NAME = re.compile(r"[^/]{1,2}|[\d_-]+|[\da-f-]{8,}|[\dA-Z]{26}")
"""Matches a folder that is named after a date, an id, a ULID, or the start of a hash."""


@dataclass(frozen=True)
class Storage:
    """The volume, tmpfs or writable layer that holds the files at one of a container's paths.

    When its `identity` changes, its files are gone.
    """

    place: Place
    identity: str


@dataclass(frozen=True, kw_only=True)
class Census:
    """A listing of one container's files at one moment.

    `storages` says what is mounted at each mount point. `started` is the container's start as a
    Unix time in nanoseconds, like the times of the files.
    """

    storages: Mapping[str, Storage]
    all_files: Mapping[str, FileStatus]
    databases: Collection[str] = ()
    digests: Mapping[str, str | None] = field(default_factory=dict)
    shipped: Collection[str] = ()
    """The files that have an identical copy in the image; only known before an update."""
    exempt: Sequence[str] = ()
    started: int = 0
    is_complete: bool = True
    _points: dict[str, str] = field(default_factory=dict, repr=False, compare=False)

    @cached_property
    def files(self) -> dict[str, FileStatus]:
        """A container's files, without those that are part of an SQLite database."""
        parts = {path + ending for path in self.databases for ending in DATABASE_ENDINGS}
        return {path: status for path, status in self.all_files.items() if path not in parts}

    def point_of(self, path: str) -> str:
        """Return the mount point under which a container's file lies."""
        if path in self.storages:
            return path
        folder = path.rpartition("/")[0]
        if folder not in self._points:
            self._points[folder] = self.point_of(folder)
        return self._points[folder]

    def place_of(self, path: str) -> Place:
        """Return where a container's file is stored, such as in a volume or a tmpfs."""
        return self.storages[self.point_of(path)].place

    def has_size(self, path: str, size: int) -> bool:
        """Return whether a container's file listing has a file with this path and size."""
        return path in self.files and self.files[path].size == size

    def collection_of(self, path: str) -> str:
        """Return the folder under which a file is grouped with similar ones.

        That is its own folder, or the one above any folder with a generated name, such as a hash.
        """
        collection = point = self.point_of(path)
        for name in path.removeprefix(point).split("/")[1:-1]:
            if _GENERATED_NAME.fullmatch(name):
                break
            collection += f"/{name}"
        return collection

    def collections_around(self, paths: Iterable[str]) -> set[str]:
        """Return the folders that contain the given files, and their parents up to the mount point.

        Folders with generated names, such as hashes, are left out.
        """
        one_of_each_folder = {dirname(path): path for path in paths}.values()
        return {folder for path in one_of_each_folder for folder in self._folders_up_from(path)}

    def _folders_up_from(self, path: str) -> Iterator[str]:
        folder, point = self.collection_of(path), self.point_of(path)
        yield folder
        while folder != point:
            folder = folder.rpartition("/")[0]
            yield folder

    @cached_property
    def collections(self) -> set[str]:
        """The folders that have files below them in a container's file listing.

        Folders with generated names, such as ids or dates, are left out.
        """
        return self.collections_around(self.files)

    def find_weeded(self, later: Census) -> set[str]:
        """Return the folders that have lost some, but not all, files between two file listings."""
        gone = self.files.keys() - later.files.keys()
        return set(map(self.collection_of, gone)) & later.collections

    def size_of_database(self, path: str) -> int:
        """Return the size of an SQLite database in bytes, including its write-ahead log."""
        parts = filter(None, (self.all_files.get(path + one) for one in DATABASE_ENDINGS))
        return sum(status.size for status in parts)

    def last_write_to_database(self, path: str) -> int:
        """Return the latest modification time of an SQLite database's files.

        With a write-ahead log, even reading the database writes to them.
        """
        parts = filter(None, (self.all_files.get(path + one) for one in DATABASE_ENDINGS))
        return max((status.written for status in parts), default=0)

    def folder_of(self, path: str, is_new: Callable[[str], bool]) -> str:
        """Return the container folder at which a volume should be mounted to keep a given file.

        `is_new` tells whether the image lacks a folder.
        """
        point = self.point_of(path)
        if path == point or self.storages[point].place in (Place.TMPFS, Place.ANONYMOUS):
            return point
        folder = dirname(path)
        while folder not in (point, "/"):
            parent = dirname(folder)
            is_inside_new = point == LAYER and is_new(parent)
            if parent == "/" or not (is_inside_new or _GENERATED_NAME.fullmatch(basename(folder))):
                break
            folder = parent
        return folder


def choose_hashed(census: Census) -> set[str]:
    """Choose which of a container's files to hash: a sample, and the data that is in no volume."""
    files, conventions = census.files, Conventions(census.files)
    unkept = (path for path in files if census.place_of(path) is not Place.MOUNT)
    at_risk = [path for path in unkept if not conventions.why_disposable(path)]
    spread = sorted(files, key=lambda path: zlib.crc32(path.encode()))
    sample = islice(choose_fitting(spread, files, MAX_HASHED_BYTES), MAX_HASHED_FILES)
    return {*sample, *choose_fitting(at_risk, files, MAX_HASHED_BYTES_AT_RISK)}


def choose_fitting(
    paths: Iterable[str], files: Mapping[str, FileStatus], left: int
) -> Iterator[str]:
    """Yield files that together have at most `left` bytes, skipping any that does not fit."""
    for path in paths:
        if files[path].size <= left:
            left -= files[path].size
            yield path
