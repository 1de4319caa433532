"""Temporary folders that name their owner, so that `straybit sweep` finds those of a killed run.

Whatever may hold a secret, such as a resolved compose file, belongs in one of them.
"""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp

import psutil

from straybit.backends.containers.owner import is_alive, this_owner

_PREFIX = "straybit-"
_OWNER_FILE = ".straybit-owner"
_REMOVE_AT_END_OF_INPUT = 'trap "" INT TERM HUP; read -r line; rm -rf "$1"'


def make_folder(purpose: str, owner: str = "") -> Path:
    """Return a new private folder, which the process `owner`, or else this one, needs."""
    folder = Path(mkdtemp(prefix=f"{_PREFIX}{purpose}-"))
    (folder / _OWNER_FILE).write_text(owner or this_owner())
    return folder


@contextmanager
def temporary_folder(purpose: str) -> Iterator[Path]:
    """Yield a folder of `make_folder`, and remove it afterwards."""
    folder = make_folder(purpose)
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def folder_for_sockets(purpose: str) -> Iterator[Path]:
    """Yield a private folder with a short path. A shell removes it, even after `kill -9`."""
    folder = mkdtemp(prefix=f"{_PREFIX}{purpose}-", dir="/tmp")
    remover = ["/bin/sh", "-c", _REMOVE_AT_END_OF_INPUT, "sh", folder]
    with subprocess.Popen(remover, stdin=subprocess.PIPE, start_new_session=True):
        yield Path(folder)


def find_abandoned_folders(parents: Iterable[Path]) -> list[Path]:
    """Return this user's folders of `make_folder` in `parents` whose owner has exited."""
    folders = {folder for parent in parents for folder in parent.glob(f"{_PREFIX}*")}
    return sorted(filter(_is_abandoned, folders))


def _is_abandoned(folder: Path) -> bool:
    with suppress(OSError):  # it is not such a folder, or has just been removed
        if folder.is_symlink() or folder.stat().st_uid != os.getuid():
            return False
        file = folder / _OWNER_FILE
        owner = file.read_text(errors="replace")
        alive = is_alive(owner)
        if alive is None:
            is_of_this_machine = owner.startswith(f"{socket.gethostname()}/")
            return is_of_this_machine and file.stat().st_mtime < psutil.boot_time()
        return not alive
    return False
