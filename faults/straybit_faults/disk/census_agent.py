"""The program that reads a container's files. It answers requests until its input ends.

It shares the container's process namespace, and so sees all its mounts through the first process.
It follows no link, and changes nothing but times of access.
"""

from __future__ import annotations

import hashlib
import io
import os
import posixpath
import re
import stat
from collections.abc import Collection, Iterator
from contextlib import suppress
from fnmatch import translate
from pathlib import Path

import msgspec

from straybit_faults.disk import census_protocol as protocol
from straybit_faults.disk.census_protocol import (
    UNREAD,
    CensusRequest,
    FileList,
    FileStatus,
    FileTimes,
)
from straybit_faults.disk.serving import serve
from straybit_faults.disk.write_watch import WriteWatch

MAX_SEARCHED_BYTES = 16 * 10**6
"""At the end of a file."""

_SQLITE_HEADER = b"SQLite format 3\0"
_SMALLEST_PAGE_BYTES = 512
_ESCAPE = re.compile(r"\\([0-7]{3})")
_FLAGS = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK


class CensusAgent:
    """Reads the tree at `root`. `mounts` has the type of file system at each of its points."""

    def __init__(self, root: str, mounts: dict[str, str]) -> None:
        self._root = root
        self._mounts = mounts
        self._watches: dict[str, WriteWatch] = {}

    def perform(self, request: CensusRequest) -> object:
        """Return the result of a request. Raises OSError if the container has exited."""
        result: object
        match request:
            case protocol.ListFiles():
                result = self._list(request)
            case protocol.InspectPaths(paths):
                result = list(map(self._inspect, paths))
            case protocol.HashFiles(paths):
                result = list(map(self._hash, paths))
            case protocol.WatchFiles(paths):
                self._watches = dict(self._watch(paths))
                result = None
            case protocol.ExamineFiles(text):
                result = dict(self._examine(text))
            case protocol.MarkUnread(paths):
                result = {path: times for path in paths if (times := self._mark_unread(path))}
            case protocol.ListTimes(folders):
                result = dict(self._list_times(folders))
        Path(self._root).stat()  # otherwise, all files would seem to be missing
        return result

    def _list(self, request: protocol.ListFiles) -> FileList:
        files: dict[str, FileStatus] = {}
        databases: list[str] = []
        is_complete = True
        for path, status in self._walk_all(request):
            if len(files) == request.max_files:
                return FileList(files, databases, is_complete=False)
            if not status.st_size:
                continue
            if not _is_text(path):
                is_complete = False
                continue
            files[path] = FileStatus(status.st_size, status.st_mtime_ns)
            if self._is_database(path, status.st_size):
                databases.append(path)
        return FileList(files, databases, is_complete)

    def _walk_all(self, request: protocol.ListFiles) -> Iterator[tuple[str, os.stat_result]]:
        exempt = _compile(request.exempt)
        yield from self._walk("", exempt, since=request.created)
        for point in request.points:
            with suppress(FileNotFoundError):
                status = os.lstat(self._root + point)
                if exempt.match(point):
                    continue
                if stat.S_ISREG(status.st_mode):
                    yield point, status
                elif stat.S_ISDIR(status.st_mode):
                    yield from self._walk(point, exempt, since=0)

    def _walk(
        self, top: str, exempt: re.Pattern[str], *, since: float
    ) -> Iterator[tuple[str, os.stat_result]]:
        """An overlay copies all folders above a changed file, so older ones have none."""
        skips_old_folders = self._mounts.get("/") == "overlay"
        folders = [top]
        while folders:
            folder = folders.pop()
            for name, status in _entries_of(f"{self._root}{folder}/"):
                path, is_new = f"{folder}/{name}", status.st_ctime >= since
                if path in self._mounts or exempt.match(path):
                    continue
                if stat.S_ISREG(status.st_mode) and is_new:
                    yield path, status
                elif stat.S_ISDIR(status.st_mode) and (is_new or not skips_old_folders):
                    folders.append(path)

    def _open(self, path: str) -> io.FileIO:
        return io.FileIO(os.open(self._root + path, _FLAGS))

    def _is_database(self, path: str, size: int) -> bool:
        if size % _SMALLEST_PAGE_BYTES:
            return False
        with suppress(OSError), self._open(path) as file:
            return file.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER
        return False

    def _inspect(self, path: str) -> FileStatus | None:
        try:
            status = os.lstat(self._root + path)
        except (FileNotFoundError, NotADirectoryError):
            return None
        return FileStatus(status.st_size, status.st_mtime_ns)

    def _watch(self, paths: Collection[str]) -> Iterator[tuple[str, WriteWatch]]:
        for path in paths:
            with suppress(OSError), self._open(path) as file:
                yield path, WriteWatch(file.fileno())

    def _examine(self, text: str) -> Iterator[tuple[str, protocol.FileTraits]]:
        for path, watch in self._watches.items():
            with suppress(OSError), self._open(path) as file:
                size = os.fstat(file.fileno()).st_size
                file.seek(max(0, size - MAX_SEARCHED_BYTES))
                has_text = text.encode() in file.read(MAX_SEARCHED_BYTES)
                yield path, protocol.FileTraits(watch.classify(file.fileno()), has_text)

    def _mark_unread(self, path: str) -> FileTimes | None:
        """A read of our own proves that the file system records reads."""
        with suppress(OSError), self._open(path) as file:
            status = os.fstat(file.fileno())
            os.utime(file.fileno(), ns=(UNREAD, status.st_mtime_ns))
            file.read(1)
            after_read = os.fstat(file.fileno())
            os.utime(file.fileno(), ns=(UNREAD, after_read.st_mtime_ns))
            return None if after_read.st_atime_ns == UNREAD else _times_of(status)
        return None

    def _list_times(self, folders: Collection[str]) -> Iterator[tuple[str, FileTimes]]:
        for folder in folders:
            for name, status in _entries_of(f"{self._root}{folder}/"):
                if _is_text(name):
                    yield posixpath.join(folder, name), _times_of(status)

    def _hash(self, path: str) -> str | None:
        with suppress(OSError), self._open(path) as file:
            return hashlib.file_digest(file, "sha1").hexdigest()
        return None


def _times_of(status: os.stat_result) -> FileTimes:
    return FileTimes(status.st_ino, status.st_atime_ns, status.st_mtime_ns)


def _entries_of(folder: str) -> Iterator[tuple[str, os.stat_result]]:
    """The application may delete anything meanwhile."""
    with suppress(FileNotFoundError, NotADirectoryError), os.scandir(folder) as entries:
        for entry in entries:
            try:
                yield entry.name, entry.stat(follow_symlinks=False)
            except FileNotFoundError:
                continue


def _compile(patterns: Collection[str]) -> re.Pattern[str]:
    """A name with brackets may be meant as it is."""
    options = [one for text in patterns for one in (translate(text), rf"{re.escape(text)}\Z")]
    return re.compile("|".join(options) or "(?!)")


def _is_text(path: str) -> bool:
    try:
        path.encode()
    except UnicodeEncodeError:
        return False
    return True


def parse_mounts(mountinfo: str) -> dict[str, str]:
    """Return the type of file system at each mount point."""
    mounts = {}
    for line in mountinfo.splitlines():
        mount, _, source = line.partition(" - ")
        point = _ESCAPE.sub(lambda match: chr(int(match[1], 8)), mount.split(" ")[4])
        mounts[point] = source.split(" ")[0]
    return mounts


def main() -> None:
    """Answer each request on standard input."""
    mounts = parse_mounts(Path("/proc/1/mountinfo").read_text(errors="replace"))
    serve(msgspec.json.Decoder(CensusRequest), CensusAgent("/proc/1/root", mounts).perform)


if __name__ == "__main__":
    main()
