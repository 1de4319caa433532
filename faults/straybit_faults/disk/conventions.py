"""What the path of a file declares about it, by published conventions. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from posixpath import split

import msgspec

from straybit_faults.disk.census_protocol import FileStatus
from straybit_faults.disk.traces import PROCESS_FILE_ENDINGS

MAX_LOCK_BYTES = 256
"""A larger file, such as `yarn.lock`, does not just mark a process."""

CACHE_TAG = "CACHEDIR.TAG"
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
        tags = (path for path in files if path.endswith(f"/{CACHE_TAG}"))
        self._caches = tuple(tag.removesuffix(CACHE_TAG) for tag in tags)

    def why_disposable(self, path: str) -> str:
        """Return the convention that declares a file disposable, or an empty string."""
        if path.startswith(self._caches):
            return "in a folder with a CACHEDIR.TAG"
        if _LOCK.search(path) and self._files[path].size <= MAX_LOCK_BYTES:
            return "a pid file or a lock"
        return _why_by_place(path)


class Disposables(msgspec.Struct, frozen=True):
    """What is disposable in a folder that containers see at these `points`; without any, nothing.

    `kept` has the patterns of the files that the user has declared to be data.
    """

    points: tuple[str, ...] = ()
    kept: tuple[str, ...] = ()

    def includes(self, path: str, *, size: int, caches: Collection[str]) -> bool:
        """Return whether an entry is disposable wherever it is seen. `caches` have a tag."""
        places = [f"{point}/{path}".rstrip("/") for point in self.points]
        if not places or any(is_named(place, self.kept) for place in places):
            return False
        if any(not cache or f"{path}/".startswith(f"{cache}/") for cache in caches):
            return True
        if _LOCK.search(f"/{path}") and size <= MAX_LOCK_BYTES:
            return True
        return all(_why_by_place(place) or _why_by_place(f"{place}/") for place in places)


def is_named(path: str, patterns: Collection[str]) -> bool:
    """Return whether any path or pattern of a shell names a file, or a folder around it."""
    return any(
        f"{path}/".startswith(f"{pattern.rstrip('/')}/")
        or fnmatchcase(f"{path}/", f"{pattern.rstrip('/')}/*")
        for pattern in patterns
    )


def _why_by_place(path: str) -> str:
    return next((reason for place, reason in _PATTERNS.items() if place.match(path)), "")


def log_of(path: str) -> tuple[str, str] | None:
    """Return what all rotated parts of one log have in common, or None for any other file."""
    folder, name = split(path)
    return (folder, _ROTATION.sub("", name)) if _LOG.search(name) else None
