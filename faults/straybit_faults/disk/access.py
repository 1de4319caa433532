"""Ask the kernel whether another user may write to a path."""

from __future__ import annotations

import ctypes
import errno
import os
from pathlib import Path
from typing import NamedTuple

_LIBC = ctypes.CDLL(None, use_errno=True)


class Credentials(NamedTuple):
    """The ids by which the kernel checks a process's access to files."""

    user: int
    group: int
    groups: tuple[int, ...]


def act_as(credentials: Credentials) -> None:
    """Change the real ids of this process, which are those that access(2) checks."""
    os.setgroups(credentials.groups)
    os.setresgid(credentials.group, -1, -1)
    os.setresuid(credentials.user, -1, -1)


def is_writable(path: Path) -> bool:
    """Return whether the real user may write to a path, but for a read-only mount."""
    # Linux only complains of such a mount once the permissions have passed.
    return _LIBC.access(bytes(path), os.W_OK) == 0 or ctypes.get_errno() == errno.EROFS
