"""How much of the user's own data a trial has compared, and where some of it may be lost."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from straybit.chaos.checkers.data.own_files import describe_warnings
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory


def count_items(checks: Iterable[OwnDataCheck]) -> dict[str, int]:
    """Count the items of the user's data that were compared, by kind, such as `row` or `file`."""
    counts = Counter[str]()
    for check in checks:
        counts[check.item] += sum(change.compared for change in check.changes)
        counts[check.item] += check.compared_values
        if check.files and not check.files.why_unread:
            counts[check.item] += check.files.at_rest
    return dict(+counts)


def count_unread_items(checks: Iterable[OwnDataCheck]) -> dict[str, int]:
    """Count the user's items, such as queued messages, that a trial counted but did not read.

    The result has a count for each kind of item.
    Only datasets that lack no item are included.
    """
    counts = Counter[str]()
    for check in checks:
        for change in check.changes:
            may_lack_any = change.missing or change.shrunk_by or change.is_gone or change.why_unread
            if change.nodes and not (change.compared or may_lack_any):
                counts[check.item] += change.size or 0
    return dict(+counts)


def find_possible_losses(history: TrialHistory) -> tuple[str, ...]:
    """Return the stores and services that may have lost user data, without proof of harm."""
    owners = (check.owner for check in history.own_data if _may_have_lost(check, history))
    return tuple(dict.fromkeys(owners))


def _may_have_lost(check: OwnDataCheck, history: TrialHistory) -> bool:
    harms = judge_own_data(check, history)
    if any(harm.excuse and harm.risk is not Risk.WRONG_DATA for harm in harms):
        return True
    if check.objects and any(objects.is_unused for objects in check.objects.lost):
        return True
    return any(describe_warnings(check))
