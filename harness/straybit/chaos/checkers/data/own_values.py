"""Sentences and counts about the values that a trial has compared across an update."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.data.own_files import list_some
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.updates import list_accepted
from straybit.chaos.history.own_data import FileCheck, OwnDataCheck


def count_not_found(checks: Sequence[OwnDataCheck]) -> int:
    """Count the user's values and files that a new version of the application has lost.

    Losses that the user has accepted count, too.
    """
    databases = (one for check in checks if check.update for one in check.update.databases)
    files = (check.files for check in checks if check.update and check.files)
    folders = (folder for one in files for folder in one.folders if not folder.disposable)
    return sum(database.lost for database in databases) + sum(folder.count for folder in folders)


def summarize_update(checks: Sequence[OwnDataCheck]) -> str:
    """Summarize what an application's update did to the user's data, or return "".

    An example is `906 values and 12 files are kept; 30 moved`.
    """
    databases = [one for check in checks if check.update for one in check.update.databases]
    files = [check.files for check in checks if check.update and check.files]
    counts = {
        "value": sum(database.compared for database in databases),
        "file": sum(one.at_rest - _count_disposable(one) for one in files),
    }
    if not (amounts := [count_of(count, noun) for noun, count in counts.items() if count > 0]):
        return ""
    subject = " and ".join(amounts)
    line = f"{subject} {'is' if sum(counts.values()) == 1 else 'are'} kept"
    if not_found := count_not_found(checks):
        line = f"{subject} compared; {not_found:,} not found"
    moved = sum(database.moved for database in databases) + sum(one.moved for one in files)
    return f"{line}; {moved:,} moved" if moved else line


def _count_disposable(files: FileCheck) -> int:
    return sum(folder.count for folder in files.folders if folder.disposable)


def describe_values(check: OwnDataCheck) -> str:
    """Say how many database values were compared between two versions of the application.

    Return an empty string if `check` is about files, or not about an update to a new version.
    """
    if check.update is None or check.files is not None:
        return ""
    databases = [database for database in check.update.databases if database.compared]
    if not databases:
        return f"straybit found none of your own data to compare in {check.store}"
    names = list_some(database.name for database in databases)
    amount = count_of(check.compared_values, "value")
    line = f"in {check.owner}, the last trial looked for {amount} of {names}"
    return "; ".join([line, *_list_remarks(check)])


def _list_remarks(check: OwnDataCheck) -> Iterator[str]:
    databases = check.update.databases if check.update else ()
    if moved := sum(database.moved for database in databases):
        yield f"{moved:,} moved"
    if shown := sum(database.shown for database in databases):
        yield f"your pages showed {shown:,}"
    if accepted := list_accepted(check):
        lost = sum(loss.count for loss in accepted)
        places = list_some(loss.place for loss in accepted)
        yield f"`accept_gaps` accepts the loss of {lost:,} in {places}"
    if restless := [column for database in databases for column in database.restless]:
        yield f"some also change without an update, in {list_some(restless)}"
