"""Sentences about the files of the user's services, and about an application without data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.history.own_data import FileCheck, FileFate, OwnDataCheck

MAX_FOLDERS = 4
NO_DATA_YET = (
    "your application has no data yet, so none could get lost. Use it first, with an upload if it "
    "takes any, or let `prepare` in straybit.yaml add some"
)


def describe_files(check: OwnDataCheck) -> str:
    """Say how many of the user's files in one container were compared before and after a fault.

    Return an empty string if `check` is not about files.
    """
    if (files := check.files) is None:
        return ""
    line = f"in {check.store}, the last trial compared {count_of(files.at_rest, 'file')} at rest"
    if files.hashed < files.at_rest:
        line += f": {files.hashed:,} by their bytes, and the others by their sizes"
    if not files.at_rest:
        line = f"in {check.store}, the last trial found no files at rest"
    if files.why_unread:
        line = f"in {check.store}, the last trial compared no files"
    if files.moved:
        line += f"; {files.moved:,} moved"
    return "; ".join([line, *check.omissions, *_describe_disposable(files)])


def _describe_disposable(files: FileCheck) -> Iterator[str]:
    by_reason = defaultdict(list)
    for change in files.folders:
        if change.disposable:
            by_reason[change.disposable].append(
                change.example if change.count == 1 else change.folder
            )
    for reason, names in by_reason.items():
        yield f"disposable: {list_some(names)} ({reason})"


def describe_warnings(check: OwnDataCheck) -> Iterator[str]:
    """Yield a warning if files vanished from a container, and it is not known if they mattered.

    That happens only for trials that straybit 0.10 recorded.
    """
    changes = check.files.folders if check.files else ()
    lost = (one for one in changes if one.fate is not FileFate.REWRITTEN)
    if folders := [one.folder for one in lost if not (one.evidence or one.disposable)]:
        names = list_some(folders)
        yield f"{check.store} lost files in {names}, and straybit cannot tell whether that is harm"


def list_some(names: Iterable[str]) -> str:
    """Join the first few distinct strings with commas, and add `and more` if some are left."""
    unique = list(dict.fromkeys(names))
    return ", ".join(unique[:MAX_FOLDERS]) + " and more" * (len(unique) > MAX_FOLDERS)


def count_compared(checks: Sequence[OwnDataCheck]) -> int:
    """Count the user's files, SQLite rows and values that were compared before and after a fault.

    Data in stores is left out, because reports count the workload's writes for those.
    """
    files = sum(one.files.at_rest for one in checks if one.files and not one.files.why_unread)
    values = sum(one.compared_values for one in checks if one.service)
    return (
        files
        + values
        + sum(change.sampled for one in checks if one.service for change in one.changes)
    )


def lacks_data(checks: Sequence[OwnDataCheck], *, is_in_use: bool) -> bool:
    """Return whether an application has no data to test: no rows, and no files in its volumes.

    Return False if the files of its services were not examined.
    A file that keeps changing may be a log file, so it counts as data only if `is_in_use` says that
    the visitor uses the application.
    """
    if not any(one.files for one in checks):
        return False
    changes = [change for one in checks for change in one.changes]
    has_items = any(change.sampled or change.size or change.why_unread for change in changes)
    has_files = any(one.files.in_mounts or one.files.why_unread for one in checks if one.files)
    has_files |= is_in_use and any(one.files.changing_in_mounts for one in checks if one.files)
    return not (has_items or has_files or any(one.compared_values for one in checks))
