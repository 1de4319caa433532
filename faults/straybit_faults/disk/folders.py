"""Look at a folder, which may have any size, or empty it. Nothing here follows a link."""

from __future__ import annotations

import os
import shutil
import stat
from collections import deque
from collections.abc import Collection, Iterator
from pathlib import Path

from straybit_faults.disk.protocol import MountKind, MountUse

MAX_INSPECTED_ENTRIES = 20_000
_KERNEL_FILE_SYSTEMS = ("proc", "sysfs", "cgroup", "cgroup2", "devtmpfs")


def inspect_mount(path: Path, since: float) -> MountUse:
    """Go by the times of contents, since an entry point may change all owners at each start."""
    is_folder = path.is_dir()
    has_files = False
    for count, (_, status) in enumerate(walk(path), 1):
        is_file = stat.S_ISREG(status.st_mode)
        has_files |= is_file
        if count > MAX_INSPECTED_ENTRIES or (is_file and status.st_mtime >= since):
            return MountUse(is_folder=is_folder, was_written=True)
    return MountUse(is_folder=is_folder, is_empty=is_folder and not has_files)


def kind_of(path: Path) -> MountKind:
    """Return what is behind a mount. The root of the host is special, since it has /proc."""
    if _has_kernel_file_system(path) or not (path.is_dir() or path.is_file()):
        return "special"
    return "folder" if path.is_dir() else "file"


def _has_kernel_file_system(point: Path) -> bool:
    mounts = map(str.split, Path("/proc/self/mounts").read_text(errors="replace").splitlines())
    kinds = (fields[2] for fields in mounts if Path(fields[1]).is_relative_to(point))
    return any(kind in _KERNEL_FILE_SYSTEMS for kind in kinds)


def empty_folder(folder: Path) -> None:
    """Remove everything in a folder, if it exists."""
    for entry in list(folder.iterdir()) if folder.is_dir() else ():
        remove_entry(entry)


def remove_entry(path: Path) -> None:
    """Remove a file or a whole folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def walk(root: Path, excluded: Collection[str] = ()) -> Iterator[tuple[str, os.stat_result]]:
    """Yield each entry with its path from the root, the least deep ones first.

    The `excluded` folders are not entered. An entry that a program removes meanwhile is skipped.
    """
    waiting = deque([""])
    while waiting:
        path = waiting.popleft()
        location = f"{root}/{path}" if path else root
        try:
            status = os.lstat(location)
            yield path, status
            if stat.S_ISDIR(status.st_mode) and path not in excluded:
                prefix = f"{path}/" if path else ""
                waiting += (prefix + name for name in os.listdir(location))  # noqa: PTH208 - quicker
        except (FileNotFoundError, NotADirectoryError, PermissionError):
            continue
