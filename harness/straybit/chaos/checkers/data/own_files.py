"""Sentences about the files of the user's services, and about an application without data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.history.own_data import FileFate, OwnDataCheck, Place

MAX_FOLDERS = 4
NO_DATA_YET = (
    "your application has no data yet, so none could get lost. Use it first, with an upload if it "
    "takes any, or let `prepare` in straybit.yaml add some"
)


def describe_files(check: OwnDataCheck) -> str:
    """Say how many were compared. For a check of anything else, return an empty string."""
    if (files := check.files) is None:
        return ""
    line = f"in {check.store}, the last trial compared {count_of(files.at_rest, 'file')} at rest"
    if files.hashed < files.at_rest:
        line += f": {files.hashed:,} by their bytes, and the others by their sizes"
    if not files.at_rest:
        line = f"straybit found no files at rest in {check.store}"
    if files.why_unread:
        line = f"in {check.store}, the last trial compared no files"
    return "; ".join([line, *check.omissions])


def describe_warnings(check: OwnDataCheck) -> Iterator[str]:
    """Yield a sentence for each fate of files that are not known to be data. It has no counts."""
    if (files := check.files) is None:
        return
    by_fate = defaultdict(list)
    for change in files.folders:
        if not change.evidence:
            by_fate[change.fate, change.place is Place.MOUNT].append(change.folder)
    for (fate, is_mounted), folders in by_fate.items():
        names = ", ".join(folders[:MAX_FOLDERS]) + " and more" * (len(folders) > MAX_FOLDERS)
        if fate is FileFate.REBUILT:
            yield f"a new container of {check.store} had to build files in {names} again"
        elif check.is_restored and is_mounted:
            yield (
                f"after the restore, {check.store} lacks files in {names}, or has others. "
                "No row or page names them; if they are data, add them to the backup"
            )
        elif fate is FileFate.MISSING and not is_mounted:
            yield (
                f"{check.store} lost files in {names}, which no volume keeps. "
                "No row or page names them; if they are data, mount a volume there"
            )
        else:
            yield (
                f"in {check.store}, files in {names} were deleted or changed. "
                "No row or page names them, so the application may have done that"
            )


def count_compared(checks: Sequence[OwnDataCheck]) -> int:
    """Count the files and the rows of SQLite. A store has the workload's data to show for it."""
    files = sum(one.files.at_rest for one in checks if one.files and not one.files.why_unread)
    return files + sum(change.sampled for one in checks if one.service for change in one.changes)


def lacks_data(checks: Sequence[OwnDataCheck]) -> bool:
    """Return whether a whole application was read, and had no item, and no file in any mount."""
    if not any(one.files for one in checks):
        return False
    changes = [change for one in checks for change in one.changes]
    has_items = any(change.sampled or change.size or change.why_unread for change in changes)
    has_files = any(one.files.in_mounts or one.files.why_unread for one in checks if one.files)
    return not (has_items or has_files)
