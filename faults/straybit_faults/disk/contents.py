"""Copy and compare the bytes of open files, and keep their holes. Functions raise OSError."""

from __future__ import annotations

import fcntl
import os

from straybit_faults.disk.files import read_chunks

_FICLONE = 0x40049409  # from linux/fs.h


def clone(source: int, target: int) -> bool:
    """Let an empty file share the blocks of another. Return False if the file system cannot."""
    try:
        fcntl.ioctl(target, _FICLONE, source)
    except OSError:
        return False
    return True


def copy_bytes(source: int, target: int, size: int) -> None:
    """Fill an empty file with the first `size` bytes of another."""
    if clone(source, target):
        os.ftruncate(target, size)
    else:
        append_bytes(source, target, start=0, size=size)


def append_bytes(source: int, target: int, *, start: int, size: int) -> None:
    """Extend a file of `start` bytes to `size`, with the bytes that another has there."""
    for offset, data in read_chunks(source, start=start, stop=size):
        _write(target, data, offset)
    os.ftruncate(target, size)


def match_bytes(source: int, target: int, size: int) -> bool:
    """Give a file the first `size` bytes of another. Return whether any were different."""
    was_different = False
    for offset, data in read_chunks(source, stop=size):
        if os.pread(target, len(data), offset) != data:
            _write(target, data, offset)
            was_different = True
    if _has_hole(source, size):  # it may have had data there
        for offset, data in read_chunks(target, stop=size):
            expected = os.pread(source, len(data), offset)
            if expected != data:
                _write(target, expected, offset)
                was_different = True
    return was_different


def _has_hole(fd: int, size: int) -> bool:
    try:
        return size > 0 and os.lseek(fd, 0, os.SEEK_HOLE) < size
    except OSError:  # it has just been emptied
        return True


def _write(fd: int, data: bytes, offset: int) -> None:
    while data:
        count = os.pwrite(fd, data, offset)
        data, offset = data[count:], offset + count
