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
RAM_DISK = Path("/dev/shm")
MIN_FREE_RAM_DISK_BYTES = 1 << 30
"""With less free space, data goes to disk. The reference scenarios write about 10 MiB."""

CleanupRegistrar = Callable[[Path], None]
"""Called before a temporary folder is created, so that it is removed even after a kill."""


def cluster_folder(
    folder: Path | None, register_cleanup: CleanupRegistrar = lambda _: None
) -> Path:
    """Return the cluster's folder, with a subfolder for logs.

    If `folder` is None, create a temporary one. Raises BackendError.
    """
    try:
        if folder is None:
            home = _create_temporary("straybit-", tempfile.gettempdir(), register_cleanup)
        else:
            home = folder.resolve()
        (home / "logs").mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise BackendError(
            f"the cluster's folder cannot be created: {error}; name another one"
        ) from None
    return home


def data_folder(
    home: Path, register_cleanup: CleanupRegistrar = lambda _: None, *, keep: bool
) -> Path:
    """Return a folder for the services' data. Raises BackendError.

    If `keep` is true, the data folder is inside the cluster's folder.
    Otherwise it is created under $STRAYBIT_DATA if that is set, or else on the RAM disk.

    Memory is preferred because the services sync every write. On a shared disk, a sync can take
    longer than their timeouts: in one measurement, all servers of both regions stalled for 1.0 s.
    Files in memory survive the SIGKILL of a service, just as files on disk do.
    """
    root = os.environ.get(DATA_VARIABLE) or None
    try:
        if keep or (root is None and not _has_room(RAM_DISK)):
            data = home / "data"
            register_cleanup(data)
            data.mkdir(exist_ok=True)
            return data
        return _create_temporary("straybit-data-", root or RAM_DISK, register_cleanup)
    except OSError as error:
        raise BackendError(
            f"the folder for data cannot be created: {error}; name another in {DATA_VARIABLE}"
        ) from None


def _create_temporary(prefix: str, root: str | Path, register_cleanup: CleanupRegistrar) -> Path:
    folder = Path(root, prefix + secrets.token_hex(8)).resolve()
    register_cleanup(folder)
    folder.mkdir(mode=0o700)
    return folder


def _has_room(folder: Path) -> bool:
    try:
        return (
            os.access(folder, os.W_OK) and shutil.disk_usage(folder).free >= MIN_FREE_RAM_DISK_BYTES
        )
    except OSError:
        return False
