"""The requests that the disk agent takes, and its answers. Each is one line of JSON."""

from __future__ import annotations

from typing import Literal

import msgspec

VOLUMES = "/volumes"
"""The agent's folder with one mount for each volume."""
SNAPSHOT = "/snapshot"

MountKind = Literal["folder", "file", "special"]
"""A special one stores nothing: a socket, a device, or a file system such as /proc."""

NodeMounts = dict[str, str | None]
"""The volume at each mount point of a node; None for a mount that must be left alone."""


class DiskError(Exception):
    """The agent refuses a request."""


class Needle(msgspec.Struct, frozen=True):
    """Bytes to search for, and the index of the one to damage."""

    data: bytes
    index: int = 0


class FileChange(msgspec.Struct, frozen=True):
    """The bytes at an offset before and after the damage; at most the first 16."""

    offset: int
    before: bytes
    after: bytes


class StoredFile(msgspec.Struct, frozen=True):
    """A file, with its path in the node's container and its size in bytes."""

    path: str
    size: int


class DamagedFile(msgspec.Struct, frozen=True, kw_only=True):
    """The answer to `DamageFile`. `rotten` is what a flip has made of the needle."""

    number: int
    path: str
    changes: tuple[FileChange, ...]
    needle: bytes = b""
    rotten: bytes = b""
    other_paths: tuple[str, ...] = ()
    """The node's other files with the same needle."""


class FileStatus(msgspec.Struct, frozen=True, kw_only=True):
    """What has happened to a damaged file since the damage."""

    is_untouched: bool = False
    """Whether it is certain that nobody has read it."""
    file_was_read: bool = False
    page_was_read: bool = False
    is_repaired: bool = False


class MountUse(msgspec.Struct, frozen=True, kw_only=True):
    """What is behind a mount. One that is too large to look through counts as written."""

    is_folder: bool = False
    is_empty: bool = False
    was_written: bool = False


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class CheckSnapshot(_Request, frozen=True):
    """Refuse unless there is a complete snapshot of exactly these volumes."""


class RestoreVolumes(_Request, frozen=True):
    """Make all volumes equal to the snapshot."""


class CheckPath(_Request, frozen=True):
    """Refuse a pattern that only leads to symbolic links."""

    mounts: NodeMounts
    pattern: str


class FindFiles(_Request, frozen=True):
    """List the files that contain `data`, apart from those that are being watched.

    Only those are read that have changed `since` a Unix time.
    """

    mounts: NodeMounts
    data: bytes
    since: float = 0.0


class FindMatches(_Request, frozen=True):
    """List the different matches of a regular expression in the names and the bytes of files."""

    mounts: NodeMounts
    pattern: str


class FindPaths(_Request, frozen=True):
    """List the different matches of a regular expression at the start of the paths of files."""

    mounts: NodeMounts
    pattern: str


class DamageFile(_Request, frozen=True, kw_only=True):
    """Damage one file, and watch it.

    This hits every copy of the first needle that a matching file has, or else the byte at `offset`.
    The default `bit` is the lowest one that is 0.
    """

    mounts: NodeMounts
    pattern: str = "*"
    needles: tuple[Needle, ...] = ()
    offset: int = 0
    kind: Literal["flip", "zero", "truncate", "control"] = "flip"
    bit: int | None = None
    block_bytes: int = 0


class InspectFile(_Request, frozen=True):
    """Return the status of a damaged file."""

    number: int


class StopWatching(_Request, frozen=True):
    """Forget all damaged files."""


class InspectMount(_Request, frozen=True):
    """Return the `MountUse` of one entry of `VOLUMES`, since a Unix time."""

    name: str
    since: float


DiskRequest = (
    InspectMount
    | CheckSnapshot
    | RestoreVolumes
    | CheckPath
    | FindFiles
    | FindMatches
    | FindPaths
    | DamageFile
    | InspectFile
    | StopWatching
)


class DiskReply(msgspec.Struct, frozen=True):
    """The result of a request, or why it was refused, or how it failed."""

    result: object = None
    refusal: str = ""
    failure: str = ""
