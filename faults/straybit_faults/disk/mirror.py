"""Keep a copy of a folder that is in use, and tell what has changed since it was last read.

Theory of operation.
An entry that two readings find the same has been so at each moment between them. So the copy is of
one moment if each entry is read before and after it, and has not changed. To make that likely,
an entry that has changed once gets a quick reading of its own:

    growing   a file that has only been appended to   `read_growing` copies its new bytes
    busy      any other entry that has changed        `read_busy` copies it
    quiet     all the rest                            `read_all` copies it

The moment is when a `read_growing` begins that finds no change, if the next `read_busy` and
`read_all` find none either. `read_all` may take long. It leaves busy entries as they were at that
moment. Of a growing file, it checks that the bytes in the copy are still there, and adds none.
So the lengths of all growing files are of the same moment as everything else, whatever the order
in which the application writes to them.

Sizes and times alone can miss a change: the clock of a file system has coarse ticks, and a write
through `mmap` only moves the time if the page was clean. Linux writes a dirty page back after about
30 s, so both need a file whose time is recent. Each reading compares the bytes of those.
Bytes alone can miss a change that was undone, such as a journal that came and went. So a new time
is a change, too.
"""

# ruff: noqa: PTH102, PTH123, PTH208 - a Path takes longer than the system call

from __future__ import annotations

import errno
import os
import shutil
import stat
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from posixpath import dirname, join

from straybit_faults.disk.contents import append_bytes, match_bytes
from straybit_faults.disk.conventions import CACHE_TAG, Disposables
from straybit_faults.disk.folders import remove_entry
from straybit_faults.disk.protocol import DiskError
from straybit_faults.disk.snapshot import bytes_to_copy, copy_metadata, create_entry

RECENT_S = 60.0
HEADER_BYTES = 4096
"""A file may have a mark in these first bytes while it is being appended to."""

_RACES = (errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.EINVAL, errno.ESTALE, errno.ELOOP)
"""The errors of an entry that is removed or replaced while it is being read."""
_DEVICES = (stat.S_IFCHR, stat.S_IFBLK)


@dataclass(slots=True)
class _Entry:
    """What the source had when an entry was last read. A folder has `names`."""

    kind: int
    inode: int
    size: int
    times_ns: tuple[int, int]
    names: set[str] | None = None
    was_rewritten: bool = False


class Mirror:
    """Copies `source` to `target`. Methods raise DiskError and OSError.

    The `excluded` folders stay empty, and the `omitted` files are left out. Both are relative.
    A reading returns a path that has changed, or None. Only a strict one counts the `disposables`.
    """

    def __init__(
        self,
        source: Path,
        target: Path,
        *,
        excluded: Collection[str] = (),
        omitted: Collection[str] = (),
        disposables: Disposables,
        reserve_bytes: int = 0,
    ) -> None:
        self._source = str(source)
        self._target = str(target)
        self._excluded = set(excluded)
        self._omitted = set(omitted)
        self._disposables = disposables
        self._reserve_bytes = reserve_bytes
        self._entries: dict[str, _Entry] = {}
        self._growing: set[str] = set()
        self._busy: set[str] = set()
        self._caches: set[str] = set()
        self._first_links: dict[int, str] = {}
        self._changed: list[str] = []
        self._touched_folders: set[str] = set()
        self._recent_since = 0.0

    # -- readings ----------------------------------------------------------------------------------

    def read_growing(self, *, is_strict: bool = True) -> str | None:
        """Copy what has been appended to the growing files."""
        return self._read(self._followed(self._growing, is_strict), self._extend, is_strict)

    def read_busy(self, *, is_strict: bool = True) -> str | None:
        """Copy the other entries that have changed before."""
        return self._read(self._followed(self._busy, is_strict), self._refresh, is_strict)

    def read_all(self, *, is_strict: bool = True) -> str | None:
        """Copy the quiet entries, and check that the growing files have only grown."""
        if not self._entries:
            return self._read([""], self._add, is_strict)
        quiet = [path for path in self._entries if path not in self._busy]
        return self._read(quiet, self._verify, is_strict)

    def _followed(self, paths: set[str], is_strict: bool) -> list[str]:
        """Sort the paths, so that a folder comes before its entries."""
        return sorted(path for path in paths if self._must_rest(path, is_strict))

    def _read(self, paths: list[str], read: Callable[[str], None], is_strict: bool) -> str | None:
        self._changed = []
        self._recent_since = time.time() - RECENT_S
        for path in paths:
            if path in self._entries or not path:  # or else its folder has just gone
                self._attempt(read, path)
        self._restore_times_of_folders()
        changes = (path for path in self._changed if self._must_rest(path, is_strict))
        return next(changes, None)

    def _attempt(self, read: Callable[[str], None], path: str) -> None:
        try:
            read(path)
        except OSError as error:
            if error.errno not in _RACES:
                raise
            self._remove(path)
            self._changed.append(path)
            if dirname(path) in self._entries:
                self._busy.add(dirname(path))

    def _must_rest(self, path: str, is_strict: bool) -> bool:
        if is_strict:
            return True
        entry = self._entries.get(path)
        size = entry.size if entry else 0
        return not self._disposables.includes(path, size=size, caches=self._caches)

    # -- entries that are known --------------------------------------------------------------------

    def _extend(self, path: str) -> None:
        entry, status = self._entries[path], os.lstat(self._in_source(path))
        if _is_as_before(entry, status):
            return
        self._changed.append(path)
        if _is_same_entry(entry, status) and status.st_size >= entry.size:
            with self._opened(path) as (source, target):
                if not match_bytes(source, target, min(entry.size, HEADER_BYTES)):
                    self._resize(source, target, entry, status)
                    return
        self._note_rewrite(path)
        self._refresh(path)

    def _verify(self, path: str) -> None:
        if path not in self._growing:
            self._refresh(path)
            return
        entry, status = self._entries[path], os.lstat(self._in_source(path))
        if _is_same_entry(entry, status) and status.st_size >= entry.size:
            with self._opened(path) as (source, target):
                if not match_bytes(source, target, entry.size):
                    copy_metadata(self._in_source(path), self._in_target(path), status)
                    return
        self._changed.append(path)
        self._note_rewrite(path)
        self._refresh(path)

    def _refresh(self, path: str) -> None:
        entry, status = self._entries[path], os.lstat(self._in_source(path))
        is_as_before = _is_as_before(entry, status)
        if entry.names is not None and stat.S_ISDIR(status.st_mode):
            has_changed = self._refresh_folder(path, entry.names)
        elif is_as_before and (entry.kind != stat.S_IFREG or status.st_ctime < self._recent_since):
            return
        elif entry.kind == stat.S_IFREG and _is_same_entry(entry, status):
            has_changed = self._refresh_file(path, entry, status)
        else:
            self._remove(path)
            self._add_busy(path)
            return
        if has_changed or not is_as_before:
            entry.size, entry.times_ns = status.st_size, _times_of(status)
            copy_metadata(self._in_source(path), self._in_target(path), status)
            self._changed.append(path)
            if path not in self._growing:
                self._busy.add(path)

    def _refresh_folder(self, path: str, known_names: set[str]) -> bool:
        names = self._list(path)
        gone, new = known_names - names, names - known_names
        for name in gone:
            self._remove(join(path, name))
        for name in new:
            self._attempt(self._add_busy, join(path, name))
        return bool(gone or new)

    def _refresh_file(self, path: str, entry: _Entry, status: os.stat_result) -> bool:
        old_size = entry.size
        with self._opened(path) as (source, target):
            was_different = match_bytes(source, target, min(old_size, status.st_size))
            if status.st_size != old_size:
                self._resize(source, target, entry, status)
        if was_different or status.st_size < old_size:
            self._note_rewrite(path)
        elif status.st_size > old_size and not entry.was_rewritten:
            self._busy.discard(path)
            self._growing.add(path)
        return was_different

    def _resize(self, source: int, target: int, entry: _Entry, status: os.stat_result) -> None:
        self._require_room(min(status.st_size - entry.size, bytes_to_copy(status)))
        append_bytes(source, target, start=entry.size, size=status.st_size)
        entry.size, entry.times_ns = status.st_size, _times_of(status)

    def _note_rewrite(self, path: str) -> None:
        self._entries[path].was_rewritten = True
        self._growing.discard(path)
        self._busy.add(path)

    # -- entries that come and go ------------------------------------------------------------------

    def _add_busy(self, path: str) -> None:
        """An entry that appears while the folder is being copied may soon change again."""
        self._add(path)
        self._busy.add(path)

    def _add(self, path: str) -> None:
        source, target = self._in_source(path), self._in_target(path)
        status = os.lstat(source)
        kind = stat.S_IFMT(status.st_mode)
        entry = self._entries[path] = _Entry(kind, status.st_ino, status.st_size, _times_of(status))
        folder, _, name = path.rpartition("/")
        if path:
            self._names_in(folder).add(name)
            self._touched_folders.add(folder)
        if name == CACHE_TAG:
            self._caches.add(folder)
        self._changed.append(path)

        if kind in _DEVICES:
            return
        if kind == stat.S_IFDIR:
            entry.names = set()
            os.mkdir(target)
            for name in self._list(path):
                self._attempt(self._add, join(path, name))
        elif (first := self._first_link(path, status)) != path:
            os.link(self._in_target(first), target)
        else:
            self._require_room(bytes_to_copy(status))
            create_entry(source, target, status)
        copy_metadata(source, target, status)

    def _first_link(self, path: str, status: os.stat_result) -> str:
        """Return the path at which the copy has the same file, or else `path`."""
        if status.st_nlink == 1 or not stat.S_ISREG(status.st_mode):
            return path
        first = self._entries.get(self._first_links.get(status.st_ino, path))
        if not (first and _is_same_entry(first, status) and _is_as_before(first, status)):
            self._first_links[status.st_ino] = path
        return self._first_links.setdefault(status.st_ino, path)

    def _remove(self, path: str) -> None:
        self._forget(path)
        remove_entry(Path(self._in_target(path)))
        if path:
            folder, _, name = path.rpartition("/")
            self._names_in(folder).discard(name)
            self._touched_folders.add(folder)

    def _forget(self, path: str) -> None:
        entry = self._entries.pop(path, None)
        self._growing.discard(path)
        self._busy.discard(path)
        for name in entry.names or () if entry else ():
            self._forget(join(path, name))

    def _restore_times_of_folders(self) -> None:
        for path in self._touched_folders & self._entries.keys():
            written_ns, _ = self._entries[path].times_ns
            with suppress(FileNotFoundError):  # it has become a device
                os.utime(self._in_target(path), ns=(written_ns, written_ns), follow_symlinks=False)
        self._touched_folders.clear()

    # -- the file system ---------------------------------------------------------------------------

    def _in_source(self, path: str) -> str:
        return f"{self._source}/{path}" if path else self._source

    def _in_target(self, path: str) -> str:
        return f"{self._target}/{path}" if path else self._target

    def _names_in(self, folder: str) -> set[str]:
        names = self._entries[folder].names
        assert names is not None
        return names

    def _list(self, folder: str) -> set[str]:
        names = () if folder in self._excluded else os.listdir(self._in_source(folder))
        if self._omitted:
            return {name for name in names if join(folder, name) not in self._omitted}
        return set(names)

    @contextmanager
    def _opened(self, path: str) -> Iterator[tuple[int, int]]:
        """Yield the descriptors of a file and of its copy."""
        source = os.open(self._in_source(path), os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        try:
            with open(self._in_target(path), "r+b", buffering=0) as target:
                yield source, target.fileno()
        finally:
            os.close(source)

    def _require_room(self, size: int) -> None:
        if shutil.disk_usage(dirname(self._target)).free - size < self._reserve_bytes:
            raise DiskError("the engine's disk has no room for it")


def _times_of(status: os.stat_result) -> tuple[int, int]:
    return status.st_mtime_ns, status.st_ctime_ns


def _is_same_entry(entry: _Entry, status: os.stat_result) -> bool:
    return entry.inode == status.st_ino and entry.kind == stat.S_IFMT(status.st_mode)


def _is_as_before(entry: _Entry, status: os.stat_result) -> bool:
    """A shared folder of a virtual machine may give the same file another inode."""
    has_same_kind = entry.kind == stat.S_IFMT(status.st_mode)
    return has_same_kind and entry.size == status.st_size and entry.times_ns == _times_of(status)
