"""Choose the folders for a cluster's logs and data."""

from __future__ import annotations

import os
import secrets
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path

from straybit.backends import BackendError

DATA_VARIABLE = "STRAYBIT_DATA"
"""Environment variable that names the parent folder of data folders."""
MEMORY = Path("/dev/shm")
ENOUGH = 1 << 30
"""Minimum free space there, in bytes; the reference scenarios write about ten MiB."""

Tidy = Callable[[Path], None]
"""Called with the path of a temporary folder before it is created,
so that it is removed even if we are killed.
"""


def cluster_folder(folder: Path | None, tidy: Tidy = lambda _: None) -> Path:
    """Return the cluster's folder, with a subfolder for logs.

    None creates a temporary folder. Raises BackendError.
    """
    try:
        home = (
            _temporary("straybit-", tempfile.gettempdir(), tidy)
            if folder is None
            else folder.resolve()
        )
        (home / "logs").mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise BackendError(
            f"the cluster's folder cannot be made: {error}; name another one"
        ) from None
    return home


def data_folder(home: Path, tidy: Tidy = lambda _: None, *, keep: bool) -> Path:
    """Return a folder for the services' data. Raises BackendError.

    With `keep`, it is inside the cluster's folder;
    otherwise, in the folder that DATA_VARIABLE names, or in memory.

    Every write is synced. On a disk that is also used by others,
    a sync can take longer than any timeout here:
    in one measurement, all servers of both regions stalled for 1.0 s.
    Data in memory survives SIGKILL as well.
    """
    root = os.environ.get(DATA_VARIABLE) or None
    try:
        if keep or (root is None and not _has_room(MEMORY)):
            data = home / "data"
            tidy(data)
            data.mkdir(exist_ok=True)
            return data
        return _temporary("straybit-data-", root or MEMORY, tidy)
    except OSError as error:
        raise BackendError(
            f"the folder for data cannot be made: {error}; name another in {DATA_VARIABLE}"
        ) from None


def _temporary(prefix: str, root: str | Path, tidy: Tidy) -> Path:
    folder = Path(root, prefix + secrets.token_hex(8)).resolve()
    tidy(folder)
    folder.mkdir(mode=0o700)
    return folder


def _has_room(folder: Path) -> bool:
    try:
        return os.access(folder, os.W_OK) and shutil.disk_usage(folder).free >= ENOUGH
    except OSError:
        return False
