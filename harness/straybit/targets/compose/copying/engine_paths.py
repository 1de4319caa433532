"""The names that Docker Desktop gives to the paths of this machine."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Mapping
from itertools import product
from pathlib import Path
from typing import Any

_PREFIXES = ("/host_mnt", "/run/desktop/mnt/host")
"""The folders in which Docker Desktop's virtual machine has the files of its host."""
_WINDOWS_DRIVE = re.compile(r"^/mnt(?=/[a-z](/|$))")
_BY_HASH = re.compile(r"/docker-desktop-bind-mounts/[^/]+/([0-9a-f]{64})$")
"""Matches a WSL 2 path as Docker Desktop mounts it: by its distribution and its SHA-256."""
_OF_VIRTUAL_MACHINE = ("/host_mnt/", "/run/", "/var/run/", "/var/lib/docker")


def is_name_of(reported: str, path: str) -> bool:
    """Return whether a bind mount's source, as Docker reports it, is the given local path."""
    reported = os.path.normpath(reported)
    spellings = {path, os.path.realpath(path)}
    if by_hash := _BY_HASH.search(reported):
        return by_hash[1] in (hashlib.sha256(os.fsencode(one)).hexdigest() for one in spellings)
    shared = [_WINDOWS_DRIVE.sub("", one) for one in spellings]
    return reported in spellings or reported in map("".join, product(_PREFIXES, shared))


def would_be_created(path: str, info: Mapping[str, Any]) -> bool:
    """Return whether mounting a missing host path would make the Docker engine create it.

    Docker Desktop on Windows does that even for `--mount` (docker/for-win 10422 and 11958).
    Its engine sees the files of WSL, but not those of a container in which straybit may run.
    """
    is_in_wsl = "WSL_DISTRO_NAME" in os.environ
    is_desktop = info.get("OperatingSystem") == "Docker Desktop"
    if not (is_in_wsl and is_desktop) or path.startswith(_OF_VIRTUAL_MACHINE):
        return False
    try:
        Path(path).stat()
    except OSError as error:
        return isinstance(error, FileNotFoundError)  # the engine may read more than this user
    return False
