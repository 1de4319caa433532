"""List, open and search the files in a node's volumes, without ever following a link."""

from __future__ import annotations

import errno
import os
import re
import stat
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path, PurePosixPath

from straybit_faults.disk.protocol import DiskError, NodeMounts

CHUNK_BYTES = 1 << 20
MAX_MATCH_BYTES = 64
MAX_COPIES = 1_000
"""A search stops counting the copies of a needle in a file once it has more than this."""


@dataclass(frozen=True)
class NodeFile:
    """An entry of a volume. `path` is its name in the node, and `parts` lead to it from `root`."""

    path: str
    root: Path
    parts: tuple[str, ...]
    status: os.stat_result

    @property
    def inode(self) -> tuple[int, int]:
        """What identifies the file, even if it is renamed."""
        return self.status.st_dev, self.status.st_ino

    def matches(self, pattern: str) -> bool:
        """Return whether a shell pattern matches the whole path, or its last parts."""
        return fnmatchcase(self.path, pattern) or fnmatchcase(self.path, f"*/{pattern}")

    @contextmanager
    def opened(self, mode: int = os.O_RDONLY) -> Iterator[int]:
        """Yield a descriptor. Raises OSError if any part of the path has become a link."""
        with ExitStack() as stack:
            fd = os.open(self.root, os.O_RDONLY)
            stack.callback(os.close, fd)
            for depth, part in enumerate(self.parts, start=1):
                flags = mode if depth == len(self.parts) else os.O_DIRECTORY
                fd = os.open(part, flags | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=fd)
                stack.callback(os.close, fd)
            yield fd

    def search(self, needles: Sequence[bytes]) -> dict[bytes, list[int]]:
        """Return the offsets of each needle that the file has; nothing if it was deleted."""
        offsets: dict[bytes, list[int]] = {}
        with suppress(FileNotFoundError), self.opened() as fd:
            for start, data in read_chunks(fd, overlap=max(map(len, needles)) - 1):
                for needle in needles:
                    index = data.find(needle)
                    while 0 <= index < CHUNK_BYTES and len(offsets.get(needle, ())) <= MAX_COPIES:
                        offsets.setdefault(needle, []).append(start + index)
                        index = data.find(needle, index + len(needle))
        return offsets


def read_chunks(
    fd: int, *, start: int = 0, stop: int = sys.maxsize, overlap: int = 0
) -> Iterator[tuple[int, bytes]]:
    """Yield the offset and the bytes of each piece of a file, and skip its holes."""
    end = start
    while end < stop:
        try:
            start = os.lseek(fd, end, os.SEEK_DATA)
            end = min(stop, os.lseek(fd, start, os.SEEK_HOLE))
        except OSError as error:
            if error.errno == errno.ENXIO:  # there is no more data
                return
            raise
        for offset in range(start, end, CHUNK_BYTES):
            yield offset, os.pread(fd, min(CHUNK_BYTES + overlap, end - offset), offset)


def find_matches(files: Iterable[NodeFile], pattern: str) -> list[str]:
    """Return the different matches in the names and the bytes of the files."""
    find_all = re.compile(pattern.encode()).findall
    matches: set[bytes] = set()
    for file in files:
        matches.update(find_all(file.path.encode()))
        with suppress(FileNotFoundError), file.opened() as fd:
            for _, data in read_chunks(fd, overlap=MAX_MATCH_BYTES):
                matches.update(find_all(data))
    return sorted(match.decode() for match in matches)


def regular_files(volumes: Path, mounts: NodeMounts) -> Iterator[NodeFile]:
    """Yield the regular files that a node sees in its volumes, in the order of their paths."""
    return (file for file in _entries(volumes, mounts) if stat.S_ISREG(file.status.st_mode))


def refuse_links(volumes: Path, mounts: NodeMounts, pattern: str) -> None:
    """Raise DiskError if a pattern matches no file, but a link or something behind one."""
    if any(file.matches(pattern) for file in regular_files(volumes, mounts)):
        return
    beginnings = [pattern, *map(str, PurePosixPath(pattern).parents)]
    specific = [beginning for beginning in beginnings if beginning.strip("*/.")]
    for entry in _entries(volumes, mounts):
        if stat.S_ISLNK(entry.status.st_mode) and any(map(entry.matches, specific)):
            raise DiskError(
                f"{entry.path} is a symbolic link, which may lead out of the volume. "
                "Name the file itself"
            )


def _entries(volumes: Path, mounts: NodeMounts) -> Iterator[NodeFile]:
    for mount_point, volume in sorted(mounts.items()):
        if volume is not None:
            root = volumes / volume
            yield from _descend(NodeFile(mount_point, root, (), root.lstat()), mounts)


def _descend(folder: NodeFile, mounts: NodeMounts) -> Iterator[NodeFile]:
    with os.scandir(folder.root.joinpath(*folder.parts)) as entries:
        children = sorted(entries, key=lambda child: child.name)
    for child in children:
        readable_name = os.fsencode(child.name).decode(errors="replace")
        path = f"{folder.path}/{readable_name}"
        if path in mounts:  # another mount hides it from the node
            continue
        with suppress(FileNotFoundError):  # a running node may delete anything
            status = child.stat(follow_symlinks=False)
            entry = NodeFile(path, folder.root, (*folder.parts, child.name), status)
            if stat.S_ISDIR(entry.status.st_mode):
                yield from _descend(entry, mounts)
            else:
                yield entry
