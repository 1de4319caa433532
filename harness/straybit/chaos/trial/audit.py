"""The workload as a probe, and the reading of all its writes after a recovery."""

from __future__ import annotations

from functools import partial

from straybit.chaos.checkers.availability import find_symptoms
from straybit.chaos.checkers.ledger import check_ledger, fault_began_at
from straybit.chaos.checkers.load import patience_s
from straybit.chaos.history.records import (
    AUDIT_PROBE,
    WORKLOAD_PROBE,
    ProbeResult,
    ProbeRound,
    TrialStage,
)
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.operations import StoreHistory
from straybit.chaos.workload.runner import Workload
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S

AUDIT_INTERVAL_S = 0.3
MIN_CATCH_UP_S = 2.0
"""The time for the last writes to arrive, even if the recovery has used up its budget."""


def symptom_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that report how the workload has felt a fault."""

    def symptoms(store: StoreHistory) -> list[str]:
        observer.fetch_side_faults()
        return list(find_symptoms(store, fault_began_at(observer.history)))

    stores = _unprobed_stores(observer.workload)
    return [HealthProbe(WORKLOAD_PROBE, partial(symptoms, store)) for store in stores]


def write_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that pass once some node acknowledges a new write."""
    stores = _unprobed_stores(observer.workload)
    return [HealthProbe("write", partial(_await_write, observer, store)) for store in stores]


def _unprobed_stores(workload: Workload | None) -> list[StoreHistory]:
    if workload is None or not workload.is_running or workload.must_wait():
        return []
    return [session.history for session in workload.sessions if not session.store.has_own_probe]


def _await_write(observer: Observer, store: StoreHistory) -> list[str]:
    """Wait for a success, or until every node has failed as often as chance cannot explain."""
    first = len(store.writes)
    # A shard refuses the keys of other shards.
    attempts = len(store.writers) * (2 if store.replicas else 10)

    def has_succeeded() -> bool:
        return any(write.is_acknowledged for write in store.writes[first:])

    def is_decided() -> bool:
        if store.why_stopped and observer.workload is not None:
            observer.workload.write_everywhere()
        tried = store.writes[first:]
        has_all_nodes = len({write.node for write in tried}) == len(store.writers)
        return has_succeeded() or (has_all_nodes and len(tried) >= attempts)

    observer.subject.clock.wait_until(is_decided, OPERATION_TIMEOUT_S, every_s=0.02)
    if has_succeeded():
        return []
    errors = [write.error for write in store.writes[first:]]
    return [": ".join(["no write is acknowledged", *errors[-1:]])]


def audit_data(observer: Observer, *, since: float, budget_s: float) -> None:
    """Stop the workload, and read all its writes until every node has caught up, or time is up.

    The nodes have `budget_s` from the time `since`. A wait for them is part of the recovery.
    """
    if (workload := observer.workload) is None:
        return
    history = observer.history
    clock = observer.subject.clock
    has_recovered = not history.probes[-1].problems
    down = observer.subject.stopped() | observer.cut_off()
    if has_recovered and not down:
        workload.write_unless_waiting()
    workload.stop()
    if workload.must_wait():
        return
    stopped_at = clock.now()
    rounds = []
    while True:
        began = clock.now()
        workload.audit(skip=down)
        ended = clock.now()
        if not any(check_ledger(store).has_wrong_data for store in history.data):
            workload.confirm()
        overdue = [line for store in history.data for line in _overdue(store, down, since)]
        result = ProbeResult(AUDIT_PROBE, began, ended, tuple(overdue))
        rounds.append(ProbeRound(TrialStage.RECOVERY, (result,)))
        ledgers = list(map(check_ledger, history.data))
        is_missing = any(ledger.lost for ledger in ledgers)
        # No later read can undo a change, but a missing write may still be on its way.
        if any(ledger.changed for ledger in ledgers) and not is_missing:
            return
        may_drop = not down and any(ledger.has_fewer_copies for ledger in ledgers)
        if not is_missing and not (has_recovered and (overdue or may_drop)):
            break
        observer.fetch_load()
        has_had_budget = not has_recovered or began >= since + patience_s(history, budget_s)
        if has_had_budget and began >= stopped_at + patience_s(history, MIN_CATCH_UP_S):
            break
        clock.pause(AUDIT_INTERVAL_S)
    # If something is still overdue, the ledger says whether that is a loss.
    if observer.stage is TrialStage.RECOVERY and has_recovered and not overdue:
        history.probes += rounds


def _overdue(store: StoreHistory, down: set[str], since: float) -> list[str]:
    """Return a line for each sign that a store has not recovered. New writes may always lag."""
    ledger = check_ledger(store)
    lines = []
    if any(write.ended < since for write in ledger.lost):
        lines.append(f"{', '.join(ledger.lost_on) or store.name} had not caught up")
    for node, error in ledger.unreadable.items():
        if node in store.readers and node not in down:
            lines.append(f"{node} cannot be read: {error}")
    return lines
