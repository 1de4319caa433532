"""Keep a copy of a folder that is in use, and tell when that has stopped changing.

Theory of operation.
If a pass finds every file as the last pass left it, the copy is of the moment between the two.
Sizes and times alone can miss a change: the clock of a file system has coarse ticks, and a write
through `mmap` only moves the time if the page was clean. Linux writes a dirty page back after about
30 s, so both need a file whose time is recent. Each pass compares the bytes of those.
A file that has only got a new time, such as a heartbeat, is no change.
"""

from __future__ import annotations

import errno
import os
import shutil
import stat
import time
from collections.abc import Collection
from pathlib import Path

from straybit_faults.disk import traces
from straybit_faults.disk.folders import remove_entry
from straybit_faults.disk.protocol import DiskError
from straybit_faults.disk.snapshot import (
    bytes_to_copy,
    copy_metadata,
    copy_missing,
    has_same_bytes,
)

RECENT_S = 60.0

_RACES = (errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.EINVAL, errno.ESTALE)
"""The errors of an entry that is removed or replaced while it is being read."""


class Mirror:
    """Copies `source` to `target`. The `excluded` folders, relative to it, stay empty."""

    def __init__(
        self, source: Path, target: Path, *, excluded: Collection[str], reserve_bytes: int
    ) -> None:
        self._source = source
        self._target = target
        self._excluded = set(excluded)
        self._reserve_bytes = reserve_bytes
        self._signatures: dict[str, tuple[int, ...]] = {}
        self._hard_links: dict[int, Path] = {}
        self._changed: list[str] = []
        self._recent_since = 0.0

    def update(self) -> str | None:
        """Make one pass. Return the path of an entry that has changed, or None if none has.

        Raises DiskError and OSError.
        """
        self._hard_links = {}
        self._changed = []
        self._recent_since = time.time() - RECENT_S
        self._visit("")
        return self._changed[0] if self._changed else None

    def _visit(self, path: str) -> None:
        source, target = self._source / path, self._target / path
        try:
            status = source.lstat()
            if stat.S_ISDIR(status.st_mode):
                self._visit_folder(path, status)
            elif not (stat.S_ISCHR(status.st_mode) or stat.S_ISBLK(status.st_mode)):
                self._visit_file(path, status)
        except OSError as error:
            if error.errno not in _RACES:
                raise
            self._signatures.pop(path, None)
            remove_entry(target)
            self._changed.append(path)

    def _visit_folder(self, path: str, status: os.stat_result) -> None:
        source, target = self._source / path, self._target / path
        is_new = target.is_symlink() or not target.is_dir()
        if is_new:
            remove_entry(target)
            target.mkdir()
        names = set() if path in self._excluded else _names_in(source)
        changes_before = len(self._changed)
        for name in _names_in(target) - names:
            remove_entry(target / name)
            self._changed.append(_join(path, name))
        for name in names:
            self._visit(_join(path, name))
        if is_new:
            self._changed.append(path)
        if self._signatures.get(path) != _signature(status) or len(self._changed) > changes_before:
            copy_metadata(source, target, status)
            self._signatures[path] = _signature(status)

    def _visit_file(self, path: str, status: os.stat_result) -> None:
        source, target = self._source / path, self._target / path
        has_same_signature = self._signatures.get(path) == _signature(status)
        is_recent = status.st_ctime >= self._recent_since
        if has_same_signature and not is_recent and os.path.lexists(target):
            return
        if not _is_equal(source, target, status):
            remove_entry(target)
            self._require_room(bytes_to_copy(status))
            copy_missing(source, target, self._hard_links)
            self._changed.append(path)
        elif not has_same_signature:
            copy_metadata(source, target, status)
        self._signatures[path] = _signature(status)

    def _require_room(self, size: int) -> None:
        if shutil.disk_usage(self._target.parent).free - size < self._reserve_bytes:
            raise DiskError("the engine's disk has no room for it")


def _names_in(folder: Path) -> set[str]:
    return {child.name for child in folder.iterdir()}


def _join(folder: str, name: str) -> str:
    return f"{folder}/{name}" if folder else name


def _signature(status: os.stat_result) -> tuple[int, ...]:
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def _is_equal(source: Path, target: Path, status: os.stat_result) -> bool:
    """Compare the kinds and the contents of two entries that are no folders."""
    if not os.path.lexists(target):
        return False
    if stat.S_IFMT(target.lstat().st_mode) != stat.S_IFMT(status.st_mode):
        return False
    if stat.S_ISLNK(status.st_mode):
        return source.readlink() == target.readlink()
    if not stat.S_ISREG(status.st_mode):
        return True
    return has_same_bytes(source, target) or all(map(_is_process_memory, (source, target)))


def _is_process_memory(file: Path) -> bool:
    with file.open("rb") as content:
        return traces.is_process_memory(content.read(traces.HEADER_BYTES))
