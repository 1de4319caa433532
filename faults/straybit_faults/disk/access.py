"""The program that asks the kernel whether a container's processes may write to some mounts.

It shares their process namespace, and has the same mounts, read-only, in `VOLUMES`.
Its argument is the Unix time of the container's start. It prints the name of each such mount.
"""

from __future__ import annotations

import ctypes
import errno
import itertools
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from straybit_faults.disk.folders import MAX_INSPECTED_ENTRIES, inspect_mount, kind_of
from straybit_faults.disk.protocol import VOLUMES

_ENGINES_INIT = "docker-init"
_LIBC = ctypes.CDLL(None, use_errno=True)


class Credentials(NamedTuple):
    """The ids by which the kernel checks a process's access to files."""

    user: int
    group: int
    groups: tuple[int, ...]


def credentials_in(proc: Path) -> set[Credentials]:
    """Return those of the first process and its descendants. `docker exec` starts other trees."""
    statuses = dict(_statuses_in(proc))
    credentials = set()
    family = ["1"]
    for pid in family:
        family += [child for child, status in statuses.items() if status["PPid"] == [pid]]
        status = statuses[pid]
        if status["Name"] != [_ENGINES_INIT] and status["State"][0] != "Z":
            user, group = int(status["Uid"][-1]), int(status["Gid"][-1])
            credentials.add(Credentials(user, group, tuple(map(int, status["Groups"]))))
    return credentials


def _statuses_in(proc: Path) -> Iterator[tuple[str, dict[str, list[str]]]]:
    for file in proc.glob("[0-9]*/status"):
        try:
            lines = file.read_text(errors="replace").splitlines()
        except OSError:  # it has just exited
            continue
        fields = (line.partition(":") for line in lines)
        yield file.parent.name, {name: value.split() for name, _, value in fields}


def act_as(credentials: Credentials) -> None:
    """Change the real ids of this process, which are those that access(2) checks."""
    os.setgroups(credentials.groups)
    os.setresgid(credentials.group, -1, -1)
    os.setresuid(credentials.user, -1, -1)


def is_writable(path: Path) -> bool:
    """Return whether the real user may write to a path, but for a read-only mount."""
    # Linux only complains of such a mount once the permissions have passed.
    return _LIBC.access(bytes(path), os.W_OK) == 0 or ctypes.get_errno() == errno.EROFS


def may_write(path: Path, credentials: Credentials) -> bool:
    """Return whether they may change a file, or anything in a folder. A large folder counts.

    This process goes on to `act_as` them.
    """
    act_as(credentials)
    for count, entry in enumerate(itertools.chain([path], path.rglob("*"))):
        if count > MAX_INSPECTED_ENTRIES:
            return True
        if entry.is_symlink() or not (entry.is_dir() or entry.is_file()):
            continue
        if is_writable(entry):
            return True
    return False


def main() -> None:
    """A mount also counts if it has changed, since an entry point may run as another user."""
    since = float(sys.argv[1])
    writers = credentials_in(Path("/proc"))
    for path in Path(VOLUMES).iterdir():
        if kind_of(path) == "special":
            continue
        if inspect_mount(path, since).was_written or any(may_write(path, one) for one in writers):
            sys.stdout.write(f"{path.name}\n")


if __name__ == "__main__":
    main()
