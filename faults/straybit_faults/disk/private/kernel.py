"""The calls of Linux that Python lacks. They raise OSError."""

from __future__ import annotations

import ctypes
import os
from pathlib import Path

MS_RDONLY = 1
MS_RELATIME = 1 << 21
MS_BIND = 1 << 12
_WAIT_WRITE_WAIT = 7

_LIBC = ctypes.CDLL(None, use_errno=True)


def mount(source: str | Path, target: Path, kind: str, flags: int, options: str = "") -> None:
    """Mount a file system."""
    paths = os.fsencode(source), os.fsencode(target)
    result = _LIBC.mount(*paths, kind.encode(), ctypes.c_ulong(flags), options.encode())
    _check(result, f"{source} cannot be mounted")


def unmount(target: Path) -> None:
    """Remove the topmost mount of a folder."""
    _check(_LIBC.umount2(os.fsencode(target), 0), f"{target} cannot be unmounted")


def write_back(fd: int, offset: int, size: int) -> None:
    """Write a part of a file to its disk, without its metadata."""
    span = ctypes.c_int64(offset), ctypes.c_int64(size)
    _check(_LIBC.sync_file_range(fd, *span, _WAIT_WRITE_WAIT), "a page cannot be written")


def _check(result: int, failure: str) -> None:
    if result:
        number = ctypes.get_errno()
        raise OSError(number, f"{failure}: {os.strerror(number)}")
