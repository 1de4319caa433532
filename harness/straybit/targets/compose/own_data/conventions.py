"""What the path of a file declares about it, by published conventions. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping
from posixpath import split

from straybit_faults.disk.census_protocol import FileStatus
from straybit_faults.disk.traces import PROCESS_FILE_ENDINGS

MAX_LOCK_BYTES = 256
"""A larger file, such as `yarn.lock`, does not just mark a process."""

_CACHE_TAG = "/CACHEDIR.TAG"
"""Marks a folder as a cache, by the Cache Directory Tagging Specification."""
_PLACES = {
    # The Filesystem Hierarchy Standard
    r"/(tmp|var/tmp|run|var/run|var/lock|dev/shm)/": "in a place for temporary files",
    r"/var/log/": "in the place for logs",
    r"/var/cache/": "in a place for caches",
    # The XDG Base Directory Specification, PEP 3147, and npm's manual
    r".*/(\.cache|__pycache__|\.npm)/": "in a place for caches",
    r"/(root|home/[^/]+)/\.(\w+_history|viminfo|lesshst)$": "the history of a terminal",
}
_PATTERNS = {re.compile(pattern, re.DOTALL): reason for pattern, reason in _PLACES.items()}
_LOCK = re.compile(rf"[/._-](?:{'|'.join(PROCESS_FILE_ENDINGS)})$", re.IGNORECASE)
_ROTATION = re.compile(r"\d+T\d+|[\d._:-]+|(?<=\.)(?:gz|xz|bz2|zst)$")
"""What logrotate and the libraries for logging add to a name."""
_LOG = re.compile(r"(?<![a-z])log(?![a-z])", re.IGNORECASE)


class Conventions:
    """The conventions that apply to the `files` of one container."""

    def __init__(self, files: Mapping[str, FileStatus]) -> None:
        self._files = files
        tags = (path for path in files if path.endswith(_CACHE_TAG))
        self._caches = tuple(f"{tag.removesuffix(_CACHE_TAG)}/" for tag in tags)

    def why_disposable(self, path: str) -> str:
        """Return the convention that declares a file disposable, or an empty string."""
        if path.startswith(self._caches):
            return "in a folder with a CACHEDIR.TAG"
        if _LOCK.search(path) and self._files[path].size <= MAX_LOCK_BYTES:
            return "a pid file or a lock"
        return next((reason for place, reason in _PATTERNS.items() if place.match(path)), "")


def log_of(path: str) -> tuple[str, str] | None:
    """Return what all rotated parts of one log have in common, or None for any other file."""
    folder, name = split(path)
    return (folder, _ROTATION.sub("", name)) if _LOG.search(name) else None
