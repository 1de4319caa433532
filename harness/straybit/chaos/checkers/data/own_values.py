"""Sentences and counts about the values that a trial has compared across an update."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.data.own_files import list_some
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.updates import list_accepted
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.journal.data_checks import UpdateAmounts


def count_update(checks: Sequence[OwnDataCheck]) -> UpdateAmounts | None:
    """Return what an update has moved and lost, or None if the trial had no update."""
    if not any(check.update for check in checks):
        return None
    databases = [one for check in checks if check.update for one in check.update.databases]
    files = [check.files for check in checks if check.update and check.files]
    folders = (folder for one in files for folder in one.folders if not folder.disposable)
    return UpdateAmounts(
        moved=sum(one.moved for one in databases) + sum(one.moved for one in files),
        not_found=sum(one.lost for one in databases) + sum(folder.count for folder in folders),
    )


def describe_values(check: OwnDataCheck) -> str:
    """Say how many values were compared. For a check of anything else, return an empty string."""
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
