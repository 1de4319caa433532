"""The requests that the agent of a backup drill takes, and its answers."""

from __future__ import annotations

import msgspec


class FolderUsage(msgspec.Struct, frozen=True, kw_only=True):
    """The files that are not empty. The `new` ones have changed since the last `Mark`."""

    files: int = 0
    size: int = 0
    new_files: int = 0
    free: int = 0
    """The bytes that are left on its disk."""
    is_file: bool = False


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class Mark(_Request, frozen=True):
    """Count all files as old."""


class MeasureFolder(_Request, frozen=True):
    """Return the `FolderUsage` of a path in `VOLUMES`."""

    path: str


class EmptyFolder(_Request, frozen=True):
    """Remove everything below a path in `VOLUMES`, apart from the paths that are `kept`.

    The folders in `mounted` are only emptied, since a container cannot start without them.
    """

    path: str
    kept: tuple[str, ...] = ()
    mounted: tuple[str, ...] = ()


class SearchVolume(_Request, frozen=True):
    """Return whether the name or the bytes of any file of a volume match a pattern."""

    name: str
    pattern: str


DrillRequest = Mark | MeasureFolder | EmptyFolder | SearchVolume
