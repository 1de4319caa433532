"""The requests to the agent that reads the files of a running container."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

import msgspec

UNREAD = 0
"""The time of access of a file that nobody has read since `MarkUnread`."""


class FileStatus(NamedTuple):
    """`written` is the time of the last write, in nanoseconds."""

    size: int
    written: int


class FileTimes(NamedTuple):
    """When an inode was last `read` and `written`, in nanoseconds."""

    inode: int
    read: int
    written: int


class WriteStyle(StrEnum):
    """How a program has written to a file."""

    REPLACED = "replaced"
    """Another file has its path now, as after a rename."""
    REWRITTEN = "rewritten"
    """It was emptied, and then written again."""
    EDITED = "edited"
    """Some of its old bytes have changed, as the pages of a database do."""
    APPENDED = "appended"
    """All its old bytes have stayed."""


class FileTraits(NamedTuple):
    """How a file was written since `WatchFiles`, and whether it has the text."""

    style: WriteStyle
    has_text: bool


class FileList(msgspec.Struct, frozen=True):
    """The regular files that are not empty. `databases` are those with the header of SQLite."""

    files: dict[str, FileStatus]
    databases: list[str]
    is_complete: bool


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class ListFiles(_Request, frozen=True):
    """Return a `FileList` of some mounts, and of what the layer has got since it was `created`.

    `exempt` has paths and patterns of files and folders to leave out.
    """

    points: tuple[str, ...]
    created: float
    exempt: tuple[str, ...]
    max_files: int


class InspectPaths(_Request, frozen=True):
    """Return the `FileStatus` of each, or None if it is missing."""

    paths: list[str]


class HashFiles(_Request, frozen=True):
    """Return a digest of each file, or None if it cannot be read."""

    paths: list[str]


class WatchFiles(_Request, frozen=True):
    """Remember some files as they are now, for `ExamineFiles`."""

    paths: list[str]


class ExamineFiles(_Request, frozen=True):
    """Return the `FileTraits` of each watched file that can be read, by its path."""

    text: str


class MarkUnread(_Request, frozen=True):
    """Set the time of access of some files to `UNREAD`, and return their earlier `FileTimes`."""

    paths: list[str]


class ListTimes(_Request, frozen=True):
    """Return the `FileTimes` of each entry of some folders, by its path."""

    folders: list[str]


CensusRequest = (
    ListFiles | InspectPaths | HashFiles | WatchFiles | ExamineFiles | MarkUnread | ListTimes
)
