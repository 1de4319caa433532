"""Copy files, and restore volumes from a snapshot: bytes, holes, owners, modes, times and links.

A restore never changes the snapshot, so one that was interrupted can be repeated.
"""

# ruff: noqa: PTH102, PTH115, PTH123, PTH208, PTH211 - a Path takes longer than the system call

from __future__ import annotations

import ctypes
import math
import os
import shutil
import stat
from pathlib import Path

from straybit_faults.disk.contents import copy_bytes
from straybit_faults.disk.files import read_chunks
from straybit_faults.disk.folders import walk
from straybit_faults.disk.protocol import DiskError

SPARE_BYTES = 256 * 10**6
"""The space that private disks must leave for the nodes."""
STAT_BLOCK_BYTES = 512

StrPath = str | Path


class FolderSnapshot:
    """The snapshot in `store` of each folder in `volumes`. Methods raise DiskError and OSError."""

    def __init__(self, volumes: Path, store: Path) -> None:
        self._volumes = volumes
        self._complete = store / "complete"

    def take(self) -> None:
        """Save the volumes, which nobody may write meanwhile."""
        unfinished = self._complete.with_name("unfinished")
        copy_missing(self._volumes, unfinished, {})
        unfinished.rename(self._complete)

    def check_complete(self) -> None:
        """Refuse unless the snapshot has exactly these volumes."""
        if not self._complete.is_dir():
            raise DiskError("the snapshot was never completed, so nothing was damaged. Discard it")
        if _names_in(self._complete) != _names_in(self._volumes):
            raise DiskError("the snapshot is of other volumes")

    def restore(self) -> None:
        """Make the volumes equal to the snapshot. Files that are equal already are kept."""
        self.check_complete()
        volumes = list(self._volumes.iterdir())
        for volume in volumes:  # first, to make room
            _remove_different(volume, self._complete / volume.name)
        for volume in volumes:
            copy_missing(self._complete / volume.name, volume, {})
        for volume in volumes:
            flush(volume)


def _names_in(folder: Path) -> set[str]:
    return {child.name for child in folder.iterdir()}


def megabytes(size: int) -> str:
    """Return a size as in `1,200 MB`."""
    return f"{size / 10**6:,.0f} MB"


def bytes_to_copy(status: os.stat_result) -> int:
    """Return the space for a copy of an entry. That lacks holes, and room reserved past its end."""
    blocks_in_use = math.ceil(status.st_size / status.st_blksize)
    return min(status.st_blocks * STAT_BLOCK_BYTES, blocks_in_use * status.st_blksize)


def used_bytes(path: Path) -> int:
    """Return the space that a copy of a file or a folder takes."""
    size = 0
    for _, status in walk(path):
        links = 1 if stat.S_ISDIR(status.st_mode) else max(1, status.st_nlink)
        size += bytes_to_copy(status) // links
    return size


def flush(folder: Path) -> None:
    """Write a folder's file system to disk, which is quicker than an fsync of each file."""
    fd = os.open(folder, os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(fd):
            raise OSError(ctypes.get_errno(), "the files cannot be written to disk")
    finally:
        os.close(fd)


def copy_missing(source: StrPath, target: StrPath, hard_links: dict[int, StrPath]) -> None:
    """Create what `target` lacks. `hard_links` has the first copy of each shared inode."""
    _copy_tree(source, target, hard_links, exists=os.path.lexists(target))


def _copy_tree(
    source: StrPath, target: StrPath, hard_links: dict[int, StrPath], *, exists: bool
) -> None:
    status = os.lstat(source)
    if stat.S_ISDIR(status.st_mode):
        if not exists:
            os.mkdir(target)
        present = set(os.listdir(target))
        for name in os.listdir(source):
            _copy_tree(f"{source}/{name}", f"{target}/{name}", hard_links, exists=name in present)
    elif not exists and status.st_ino in hard_links:
        os.link(hard_links[status.st_ino], target)
    elif not exists:
        create_entry(source, target, status)
        if status.st_nlink > 1 and stat.S_ISREG(status.st_mode):
            hard_links[status.st_ino] = target
    copy_metadata(source, target, status)


def copy_metadata(source: StrPath, target: StrPath, status: os.stat_result) -> None:
    """Copy the owner, the mode, the times and the attributes. `status` is that of `source`."""
    os.chown(target, status.st_uid, status.st_gid, follow_symlinks=False)
    for attribute in os.listxattr(target, follow_symlinks=False):
        if attribute.startswith(("user.", "system.posix_acl")):  # the others belong to the host
            os.removexattr(target, attribute, follow_symlinks=False)
    shutil.copystat(source, target, follow_symlinks=False)


def create_entry(source: StrPath, target: StrPath, status: os.stat_result) -> None:
    """Copy an entry that is no folder, without its metadata. A file gets the size in `status`."""
    if stat.S_ISLNK(status.st_mode):
        os.symlink(os.readlink(source), target)
    elif not stat.S_ISREG(status.st_mode):
        os.mknod(target, status.st_mode, status.st_rdev)
    else:
        with open(source, "rb", buffering=0) as original, open(target, "xb", buffering=0) as copy:
            copy_bytes(original.fileno(), copy.fileno(), status.st_size)


def _remove_different(folder: Path, saved_folder: Path) -> None:
    for path in list(folder.iterdir()):
        saved = saved_folder / path.name
        if _is_folder(path) and _is_folder(saved):
            _remove_different(path, saved)
        elif _is_folder(path):
            shutil.rmtree(path)
        elif not _is_same_file(path, saved):
            path.unlink()


def _is_folder(path: Path) -> bool:
    return not path.is_symlink() and path.is_dir()


def _is_same_file(path: Path, saved: Path) -> bool:
    """Compare two plain files by their bytes, since rot changes neither size nor time."""
    for file in (path, saved):
        if file.is_symlink() or not file.is_file() or file.stat().st_nlink > 1:
            return False
    return has_same_bytes(path, saved)


def has_same_bytes(path: Path, other: Path) -> bool:
    """Return whether two plain files have the same contents."""
    if path.stat().st_size != other.stat().st_size:
        return False
    with path.open("rb") as first, other.open("rb") as second:
        fds = first.fileno(), second.fileno()
        return _has_data_of(*fds) and _has_data_of(*reversed(fds))  # their holes may differ


def _has_data_of(fd: int, other_fd: int) -> bool:
    return all(os.pread(fd, len(data), offset) == data for offset, data in read_chunks(other_fd))
