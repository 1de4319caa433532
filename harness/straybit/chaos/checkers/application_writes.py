"""Describe harm to the writes made through an application, and tell old data from new."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.ledger import LedgerFindings, describe_moments
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.operations import Operation
from straybit.chaos.workload.values import value_of


def is_old(write: Operation, log: StoreLog) -> bool:
    """Return whether a given write of the workload ended before the trial began."""
    return write.completed < log.layout.first_event


def describe_harm(log: StoreLog, ledger: LedgerFindings, fault_at: float) -> Iterator[str]:
    """Yield failure messages about lost, changed or unreadable writes made via an application."""
    error = next(iter(ledger.unreadable.values()), log.layout.why_blind)
    for writes, fate in (
        (ledger.lost, "missing"),
        (ledger.changed, "changed"),
        (ledger.unverified, "unreadable"),
    ):
        if not writes:
            continue
        old_count = sum(is_old(write, log) for write in writes)
        line = f"{_describe_share(writes, ledger)} {fate}"
        if old_count:
            marker = "" if writes is ledger.unverified else "OLD DATA: "
            line = f"{marker}{line}, {old_count} of them from before the trial"
        else:
            line += f", written {describe_moments(writes, fault_at)} the fault began"
            line += _describe_older(log, ledger)
        line += f". The first is {value_of(writes[0].key).decode()}"
        yield f"{line}: {error}" if writes is ledger.unverified else line


def _describe_older(log: StoreLog, ledger: LedgerFindings) -> str:
    has_old = any(is_old(write, log) for write in ledger.intact)
    harmed = (*ledger.lost, *ledger.changed, *ledger.unverified)
    is_intact = has_old and not any(is_old(write, log) for write in harmed)
    return "; those from before the trial are intact" if is_intact else ""


def describe_late(log: StoreLog, ledger: LedgerFindings) -> str:
    """Describe the writes that an application's background workers have not finished, or ""."""
    if not ledger.late:
        return ""
    clause = log.layout.late[ledger.late[0].key]
    return f"{_describe_share(ledger.late, ledger)} late: {clause}"


def _describe_share(writes: Sequence[Operation], ledger: LedgerFindings) -> str:
    total = count_of(ledger.acknowledged, "acknowledged write")
    return f"{len(writes)} of {total} {'is' if len(writes) == 1 else 'are'}"
