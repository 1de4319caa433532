"""The workload as a probe, and the reading of all its writes after a recovery."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import partial

from straybit.chaos.checkers.availability import find_symptoms, required_writers
from straybit.chaos.checkers.keys.harm import KeyFindings, check_keys, reads_in_a_row
from straybit.chaos.checkers.keys.logs import HotKeyLog
from straybit.chaos.checkers.ledger import LedgerFindings, check_ledger, fault_began_at, store_logs
from straybit.chaos.checkers.objects import ObjectFindings
from straybit.chaos.checkers.readings import USUAL_LAG_S, StoreLog, find_owed
from straybit.chaos.history.operations import Operation, StoreLayout, TrialStage
from straybit.chaos.history.records import AUDIT_PROBE, WORKLOAD_PROBE, ProbeResult, ProbeRound
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.mixed.session import MixedSession
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.runner import Workload
from straybit.chaos.workload.session import StoreSession
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S

AUDIT_INTERVAL_S = 0.3
MIN_CATCH_UP_S = 2.0
"""The time for the last writes to arrive, even if the recovery has used up its budget."""
MIN_LATE_PASSES = 3
"""How many passes over the hot keys show that a value has come, gone, and come again."""
MAX_LATE_PASSES = 30


def symptom_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that report how the workload has felt a fault."""
    history = observer.history

    def symptoms(session: StoreSession) -> list[str]:
        observer.fetch_side_faults()
        active = [
            period.began for period in history.periods if period.ended is None and period.is_outage
        ]
        since = min(active, default=-math.inf)
        return list(find_symptoms(session.so_far(), fault_began_at(history), since=since))

    sessions = _unprobed_sessions(observer.workload)
    return [HealthProbe(WORKLOAD_PROBE, partial(symptoms, session)) for session in sessions]


def write_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that pass once the nodes take writes as they did before the fault."""
    sessions = _unprobed_sessions(observer.workload)
    return [HealthProbe("write", partial(_await_writes, observer, session)) for session in sessions]


def _unprobed_sessions(workload: Workload | None) -> list[StoreSession]:
    if workload is None or not workload.is_running or workload.must_wait():
        return []
    return [session for session in workload.sessions if not session.store.has_own_probe]


def _await_writes(observer: Observer, session: StoreSession) -> list[str]:
    """Wait for successes, or until nodes have failed as often as chance cannot explain."""
    layout = session.layout
    start = next_event()
    required: Sequence[str] = ()
    if not (observer.cut_off() or observer.subject.stopped()):  # else a node may lack its peers
        required = required_writers(session.so_far(), fault_began_at(observer.history))
    attempts = 2 if layout.replicas else 10 * max(1, len(required))  # a shard refuses other keys

    def new_writes() -> list[Operation]:
        ended = (operation for operation in session.log.operations() if operation.completed > start)
        return StoreLog(layout, ended).writes

    def awaited(writes: Sequence[Operation]) -> list[str]:
        accepting = {write.node for write in writes if write.is_ok}
        return [
            node for node in (required if accepting else layout.writers) if node not in accepting
        ]

    def is_decided() -> bool:
        if layout.why_stopped:
            session.write_everywhere()
        writes = new_writes()
        counts = Counter(write.node for write in writes)
        failures = [counts[node] for node in awaited(writes)]
        return all(failures) and sum(failures) >= attempts * len(failures)

    observer.subject.clock.wait_until(is_decided, OPERATION_TIMEOUT_S, every_s=0.02)
    writes = new_writes()
    if not any(write.is_ok for write in writes):
        return [": ".join(["no write is acknowledged", *(write.error for write in writes[-1:])])]
    errors = {write.node: write.error for write in writes}
    return [
        f"{node} no longer takes writes: {errors.get(node, 'no answer')}"
        for node in awaited(writes)
    ]


def find_lag(observer: Observer, since: float) -> list[str]:
    """Read while the workload runs. Describe each node that lacks a write from before `since`.

    If each key takes a request, only those around the last fault are read.
    The others are left to the last audit, or a trial would slow down with each fault.
    """
    began = max(period.began for period in observer.history.periods) - USUAL_LAG_S
    lines = []
    for session in observer.workload.sessions if observer.workload else ():
        writes = session.so_far().promised.values()
        around = [write.key for write in writes if began <= write.ended < since]
        only = around if session.store.reads_singly else None
        holdings = session.read_everywhere(TrialStage.INTERLUDE, only)
        store = session.so_far()
        for node, keys in find_owed(store, holdings).items():
            if any(store.puts[key].ended < since for key in keys):
                lines.append(f"{node} had not caught up")
        for node, reading in holdings.items():
            if reading.error and node in session.layout.readers:
                lines.append(f"{node} cannot be read: {reading.error}")
    return lines


def read_back_objects(observer: Observer, *, since: float, budget_s: float) -> None:
    """Read what the traffic and the test have written. Outdated objects have `budget_s`."""
    history = observer.history
    clock = observer.subject.clock
    began = clock.now()
    observer.reread()
    rounds = []
    deadline = observer.deadline(budget_s * history.traits.time_scale, since=since)
    while lagging := ObjectFindings(history).lagging(observer.stage):
        if deadline.has_passed(began):
            return
        rounds.append(_audit_round(began, clock.now(), [f"{min(lagging)} was outdated"]))
        clock.pause(AUDIT_INTERVAL_S)
        began = clock.now()
        observer.read_objects(lagging)
    if rounds and observer.stage is TrialStage.RECOVERY and not history.probes[-1].problems:
        history.probes += [*rounds, _audit_round(began, clock.now(), [])]


def _audit_round(began: float, ended: float, problems: Iterable[str]) -> ProbeRound:
    result = ProbeResult(AUDIT_PROBE, began, ended, tuple(problems))
    return ProbeRound(TrialStage.RECOVERY, (result,))


def audit_data(observer: Observer, *, since: float, budget_s: float) -> None:
    """Stop the workload, and read all its writes until every node has caught up, or time is up.

    The nodes have `budget_s` from the time `since`. A wait for them is part of the recovery.
    """
    if (workload := observer.workload) is None:
        return
    history = observer.history
    has_recovered = not history.probes[-1].problems
    down = observer.subject.stopped() | observer.cut_off()
    if has_recovered and not down:
        workload.write_unless_waiting()
    workload.stop()
    if workload.must_wait():
        return
    budget = observer.deadline(budget_s, since=since)
    catch_up = observer.deadline(MIN_CATCH_UP_S)

    def is_late(began: float) -> bool:
        has_had_budget = not has_recovered or budget.has_passed(began)
        return has_had_budget and catch_up.has_passed(began)

    audit = _Audit(since, down, has_recovered, is_late)
    rounds = _audit_writes(observer, workload, audit)
    for session in workload.mixed:
        rounds += _audit_hot_keys(session, audit)
        observer.fetch_log()
    if observer.stage is TrialStage.RECOVERY and has_recovered:
        history.probes += rounds


@dataclass(frozen=True)
class _Audit:
    """`is_late` says whether a read that begins at some time comes after the budget."""

    since: float
    down: set[str]
    has_recovered: bool
    is_late: Callable[[float], bool]


def _audit_writes(observer: Observer, workload: Workload, audit: _Audit) -> list[ProbeRound]:
    """Read the keys that were written once. Return the rounds, if the nodes have caught up."""
    history = observer.history
    clock = observer.subject.clock
    down = audit.down
    rounds = []
    while True:
        began = clock.now()
        workload.audit(skip=down)
        ended = clock.now()
        if not any(check_ledger(session.so_far()).has_wrong_data for session in workload.sessions):
            workload.confirm()
        observer.fetch_log()
        ledgers = list(map(check_ledger, store_logs(history)))
        overdue = []
        for layout, ledger in zip(history.stores, ledgers, strict=True):
            overdue += _overdue(layout, ledger, down, audit.since)
        rounds.append(_audit_round(began, ended, overdue))

        is_missing = any(ledger.lost for ledger in ledgers)
        # No later read can undo a change, but a missing write may still be on its way.
        if any(ledger.changed for ledger in ledgers) and not is_missing:
            return []
        may_drop = not down and any(ledger.has_fewer_copies for ledger in ledgers)
        if not is_missing and not (audit.has_recovered and (overdue or may_drop)):
            break
        if audit.is_late(began):
            break
        clock.pause(AUDIT_INTERVAL_S)
    # If something is still overdue, the ledger says whether that is a loss.
    return [] if overdue else rounds


def _audit_hot_keys(session: MixedSession, audit: _Audit) -> list[ProbeRound]:
    """Read until every key has settled, or has shown harm. Return the rounds of any lag."""

    def check() -> KeyFindings:
        return check_keys(HotKeyLog(session.layout, session.log.operations()))

    clock = session.clock
    session.begin_audit(left_down=audit.down)
    session.list_everything()  # a read may repair what a listing would have shown
    findings = check()
    rounds: list[ProbeRound] = []
    late_passes = 0
    while findings.pending and late_passes < MAX_LATE_PASSES:
        began = clock.now()
        if not late_passes and audit.is_late(began):
            session.layout.overdue_from = next_event()
        was_answered = session.read_back(findings.pending, times=reads_in_a_row(session.layout))
        findings = check()

        lag = [f"{node} had not caught up" for node in findings.lagging(audit.since)]
        if lag or (rounds and rounds[-1].problems):
            rounds.append(_audit_round(began, clock.now(), lag))
        if session.layout.overdue_from is not None:
            late_passes += 1
            if not was_answered or (findings.harm and late_passes >= MIN_LATE_PASSES):
                break
        elif findings.is_waiting:
            clock.pause(AUDIT_INTERVAL_S)
    session.list_everything()
    return [] if rounds and rounds[-1].problems else rounds


def _overdue(store: StoreLayout, ledger: LedgerFindings, down: set[str], since: float) -> list[str]:
    """Return a line for each sign that a store has not recovered. New writes may always lag."""
    lines = []
    if any(write.ended < since for write in ledger.lost):
        lines.append(f"{', '.join(ledger.lost_on) or store.name} had not caught up")
    for node, error in ledger.unreadable.items():
        if node in store.readers and node not in down:
            lines.append(f"{node} cannot be read: {error}")
    return lines
