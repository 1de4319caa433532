"""The files of one container at one moment, and where they are. This module does no I/O."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from posixpath import basename, dirname

from straybit.chaos.history.own_data import Place
from straybit_faults.disk.census_protocol import FileStatus

LAYER = ""
"""Stands for the mount point of the container's own files."""
MAX_HASHED_FILES = 2_000
MAX_HASHED_BYTES = 100 * 10**6

_BESIDE_DATABASE = ("", "-wal", "-shm", "-journal")
_GENERATED_NAME = re.compile(r"[^/]{1,2}|[\d_-]+|[\da-f-]{8,}")
"""That of a folder for a date, an id, or the start of a hash."""


@dataclass(frozen=True)
class Storage:
    """What is at a mount point. When its `identity` changes, its files are gone."""

    place: Place
    identity: str


@dataclass(frozen=True, kw_only=True)
class Census:
    """`storages` are by mount point. `started` is a Unix time in nanoseconds, like `written`."""

    storages: Mapping[str, Storage]
    all_files: Mapping[str, FileStatus]
    databases: Collection[str] = ()
    digests: Mapping[str, str | None] = field(default_factory=dict)
    started: int = 0
    is_complete: bool = True
    _points: dict[str, str] = field(default_factory=dict, repr=False, compare=False)

    @cached_property
    def files(self) -> dict[str, FileStatus]:
        """Those that are no part of a database."""
        parts = {path + ending for path in self.databases for ending in _BESIDE_DATABASE}
        return {path: status for path, status in self.all_files.items() if path not in parts}

    def point_of(self, path: str) -> str:
        """Return the mount point around a file."""
        if path in self.storages:
            return path
        folder = path.rpartition("/")[0]
        if folder not in self._points:
            self._points[folder] = self.point_of(folder)
        return self._points[folder]

    def place_of(self, path: str) -> Place:
        """Return the kind of its storage."""
        return self.storages[self.point_of(path)].place

    def list_old_without_volume(self) -> list[str]:
        """Return the files from before its start that a new container would not have."""
        old = (path for path, status in self.files.items() if status.written < self.started)
        return [path for path in old if self.place_of(path) is not Place.MOUNT]

    def size_of_database(self, path: str) -> int:
        """Return its bytes, with those of its log."""
        parts = filter(None, (self.all_files.get(path + one) for one in _BESIDE_DATABASE))
        return sum(status.size for status in parts)

    def folder_of(self, path: str, is_new: Callable[[str], bool]) -> str:
        """Return the folder that a file belongs to, where a volume would keep it.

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


def choose_sample(files: Mapping[str, FileStatus]) -> list[str]:
    """Return the files whose bytes are compared. The choice is spread over all folders."""
    chosen: list[str] = []
    left = MAX_HASHED_BYTES
    for path in sorted(files, key=lambda path: zlib.crc32(path.encode())):
        if len(chosen) == MAX_HASHED_FILES:
            break
        if files[path].size <= left:
            left -= files[path].size
            chosen.append(path)
    return chosen
