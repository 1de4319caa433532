"""The kinds of harm in a trial.

A trial's outcome names only the worst kind, but this module finds all of them.
"""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.availability import time_to_available
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_stranded
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excuse_delay
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.history.records import TrialHistory


def find_risks(findings: TrialFindings, limit_s: float | None = None) -> list[Risk]:
    """Return the kinds of harm in a trial, each once.

    `limit_s` is the time limit for the recovery, by default the trial's budget.
    """
    limit_s = findings.recovery_limit_s if limit_s is None else limit_s
    found = {*_to_data(findings), *_to_service(findings, limit_s)}
    return [risk for risk in Risk if risk in found]


def find_workload_risks(findings: TrialFindings) -> list[Risk]:
    """Return the kinds of harm that showed only in straybit's test data, not in the user's."""
    of_users = {*OwnDataFindings(findings.history).find_risks(), *_to_state(findings)}
    of_workloads = {risk for data in findings.data for risk in data.find_risks()} - of_users
    return [risk for risk in Risk if risk in of_workloads]


def _to_state(findings: TrialFindings) -> Iterator[Risk]:
    for damage in findings.spread.all_damage:
        yield Risk.LOST_OLD_DATA if damage.is_missing else Risk.WRONG_DATA


def _to_data(findings: TrialFindings) -> Iterator[Risk]:
    for data in findings.data:
        yield from data.find_risks()
    yield from _to_state(findings)
    clients = findings.clients
    has_wrong_answer = clients.misled or clients.stored or clients.after_aftershock
    # A workload's checker has already named the kind of its own losses.
    has_rotten_answer = any(
        rot.has_changed_data or (rot.harm and not findings.has_lost_writes) for rot in findings.rots
    )
    if has_wrong_answer or has_rotten_answer or findings.history.sent_on:
        yield Risk.WRONG_DATA
    if findings.reached:
        yield Risk.SPREAD


def _to_service(findings: TrialFindings, limit_s: float) -> Iterator[Risk]:
    history = findings.history
    if findings.crashed:
        yield Risk.CRASH
    if _was_unavailable(history) or find_stranded(history):
        yield Risk.NO_FAILOVER
    # `findings.recovery` also counts lost data as a failure to recover.
    probed = check_recovery(history)
    is_unreadable = any(data.unread or any(data.find_unreadable()) for data in findings.data)
    is_broken = findings.stays_broken and (probed.at_most_s is None or is_unreadable)
    if is_broken or findings.hung or findings.clients.hung:
        yield Risk.NO_RECOVERY
    elif probed.is_late(limit_s):
        since = probed.broken_since
        if not excuse_delay(history, probed.at_least_s, since=since, limit_s=limit_s):
            yield Risk.LATE_RECOVERY


def _was_unavailable(history: TrialHistory) -> bool:
    if history.available_within_s is None or history.reverted is None:
        return False
    after_s = time_to_available(history, until=history.reverted)
    return after_s is None or after_s > history.available_within_s
