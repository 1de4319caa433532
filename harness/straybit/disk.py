"""Write files whole or not at all, and say so when the disk is full."""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

NO_SPACE = (errno.ENOSPC, errno.EDQUOT)
"""The error numbers of a full disk, and of a user's quota that is used up."""


class DiskFull(OSError):
    """There is no space for a file. The message is a sentence for the user."""

    def __str__(self) -> str:
        what = self.filename or "a file"
        return f"the disk is full, so {what} could not be written; free some space and try again"


def explain_full_disk(error: BaseException) -> str:
    """Return the sentence for a full disk, or an empty string for any other error."""
    if isinstance(error, OSError) and error.errno in NO_SPACE:
        return str(DiskFull(error.errno, error.strerror, error.filename))
    return ""


def replace_file(path: Path, content: bytes) -> None:
    """Write one file whole or not at all; see `replace_files`."""
    replace_files(path.parent, {path.name: content})


def replace_files(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write files by name. None of them is replaced until all are on the disk.

    A file keeps its permissions, and a symbolic link keeps its target.
    Raises DiskFull or another OSError, and leaves no partial file.
    """
    targets_by_draft = {}
    try:
        for name, content in files.items():
            path = folder / name
            with naming_errors(path):
                if path.exists() and not path.is_file():
                    path.write_bytes(content)  # a pipe or a device, such as /dev/stdout
                    continue
                target = Path(os.path.realpath(path))
                draft = target.with_name(f".{target.name}.{os.urandom(4).hex()}.part")
                targets_by_draft[draft] = target
                draft.write_bytes(content)
                with suppress(OSError):  # the file is new, or its file system has no permissions
                    shutil.copymode(target, draft)
        for draft, target in targets_by_draft.items():
            with naming_errors(target):
                draft.replace(target)
    finally:
        for draft in targets_by_draft:
            with suppress(OSError):
                draft.unlink()


@contextmanager
def naming_errors(path: Path) -> Iterator[None]:
    """Make an OSError of the block name `path`, and turn it into DiskFull if space ran out."""
    try:
        yield
    except OSError as error:
        if error.errno is None:
            raise
        kind = DiskFull if error.errno in NO_SPACE else OSError
        raise kind(error.errno, error.strerror, str(path)) from error
