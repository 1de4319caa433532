"""Read all data back after a recovery, until nothing is missing or the time is up."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial

from straybit.chaos.checkers.objects import ObjectFindings
from straybit.chaos.checkers.rot import RotFindings
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import AUDIT_PROBE, WRITE_PROBE, ProbeResult, ProbeRound
from straybit.chaos.trial.deadline import Deadline
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.own_data_audit import audit_own_data
from straybit.chaos.workload.capabilities import SurvivorWatcher
from straybit.chaos.workload.kind_probe import Duty, find_unmet
from straybit.chaos.workload.protocol import Audit, Owed, Workload
from straybit.chaos.workload.workload_set import on_each_store

AUDIT_INTERVAL_S = 0.3
MIN_CATCH_UP_S = 2.0
"""The least time that the last writes get to arrive, even after the recovery's budget."""


def await_owed(
    observer: Observer,
    read: Callable[[bool], Owed],
    deadlines: Iterable[Deadline],
    *,
    name: str = AUDIT_PROBE,
    every_s: float = AUDIT_INTERVAL_S,
) -> list[ProbeRound]:
    """Poll the system after a fault until it has caught up, or the deadlines have passed.

    Each poll is a call of `read`, whose result is returned as a round of probes.
    `read` is told whether the call began after all `deadlines`, and must then end the wait.
    """
    clock = observer.subject.clock
    rounds = []
    while True:
        began = clock.now()
        owed = read(all(deadline.has_passed(began) for deadline in deadlines))
        ended = clock.now() if owed.shown_at is None else owed.shown_at
        rounds.append(ProbeRound(observer.stage, (ProbeResult(name, began, ended, (*owed.lag,)),)))
        if not owed.is_pending:
            return rounds
        if owed.needs_time:
            clock.pause(every_s)


def audit_data(observer: Observer, *, since: float, budget_s: float, probing: Deadline) -> None:
    """Read back all data after a trial's faults, to find lost or changed writes.

    First try each kind of request, such as a delete, that has not succeeded since the faults.
    The nodes must accept every kind by the deadline `probing`.
    They must have all data within `budget_s` of the time `since`.
    Any wait for them counts as recovery time.
    """
    if observer.workloads is None and not (observer.data_watches or observer.update_watch):
        return
    history = observer.history
    down = observer.subject.stopped() | observer.cut_off()
    if (workloads := observer.workloads) is None:
        has_recovered = not history.probes[-1].problems
        audit = Audit(since=since, down=down, has_recovered=has_recovered, goes_on=False)
        audit_own_data(observer, audit, observer.deadline(budget_s, since=since))
        return
    is_working = not history.probes[-1].problems and not down
    if is_working:
        workloads.write_unless_waiting()
    workloads.yield_to_audit()
    if workloads.must_wait():
        return
    rots = [RotFindings(rot, history) for rot in history.rot]
    if any(rot.refusal for rot in rots) and not down:
        _await_survivors(observer, workloads, observer.deadline(budget_s, since=since))
    deadlines = [observer.deadline(MIN_CATCH_UP_S)]

    # Only a probe checks that its operation has an effect. In a storm, later rounds show that.
    shown_since = since if workloads.goes_on else math.inf
    duties = [
        replace(duty, store=workload.layout.name)
        for workload in workloads
        for duty in workload.last_duties(shown_since=shown_since)
    ]
    if duties and is_working:
        history.probes += _await_duties(observer, duties, [*deadlines, probing])

    has_recovered = not history.probes[-1].problems
    audit = Audit(
        since=since,
        down=down,
        has_recovered=has_recovered,
        goes_on=workloads.goes_on,
        refusals=[error for rot in rots for error in rot.refusal_errors],
    )
    if audit.has_recovered:
        deadlines.append(observer.deadline(budget_s, since=since))
    for together in [list(workloads)] if workloads.is_running else workloads.by_type():
        on_each_store(lambda workload: workload.begin_audit(audit), together)
        rounds = await_owed(observer, partial(_read_owed, together, audit), deadlines)
        observer.fetch_log()
        _keep_catching_up(observer, rounds)
    audit_own_data(observer, audit, deadlines[-1])


def _await_survivors(observer: Observer, workloads: Iterable[Workload], deadline: Deadline) -> None:
    """Wait until a store's remaining nodes serve requests, after bit rot has taken one down.

    The probes of the recovery do not wait for that,
    because a node that refuses a damaged file never recovers.
    """
    down = {rot.receipt.node for rot in observer.history.rot if rot.is_down}
    checks = [workload.watch_survivors(down) for workload in SurvivorWatcher.among(workloads)]

    def probe(is_late: bool) -> Owed:
        results = [has_resumed() for has_resumed in checks]
        return Owed(is_pending=not (is_late or all(results)))

    await_owed(observer, probe, [deadline])


def _await_duties(
    observer: Observer, duties: Sequence[Duty], deadlines: Sequence[Deadline]
) -> list[ProbeRound]:
    def probe(is_late: bool) -> Owed:
        problems = find_unmet(duties, observer.subject.clock)
        return Owed(lag=problems, is_pending=bool(problems) and not is_late)

    return await_owed(observer, probe, deadlines, name=WRITE_PROBE)


def _read_owed(pending: list[Workload], audit: Audit, is_late: bool) -> Owed:
    """Read the workloads' writes back once, and return which nodes have yet to catch up.

    Each workload that needs no further reads is removed from the list `pending`.
    """
    results = on_each_store(lambda workload: workload.read_owed(audit, is_late=is_late), pending)
    is_pending = [owed.is_pending for owed in results]
    pending[:] = itertools.compress(pending, is_pending)
    return Owed(
        lag=[problem for owed in results for problem in owed.lag],
        is_pending=any(is_pending),
        needs_time=all(owed.needs_time for owed in results if owed.is_pending),
        shown_at=max(filter(None, (owed.shown_at for owed in results)), default=None),
    )


def read_back_objects(observer: Observer, *, since: float, budget_s: float) -> None:
    """Read back the S3 objects that straybit and the test have uploaded during a trial.

    An outdated object has `budget_s` to catch up.
    """
    history = observer.history
    lagging: set[str] = set()

    def read(is_late: bool) -> Owed:
        nonlocal lagging
        if lagging:
            observer.read_objects(lagging)
        else:
            observer.reread()
        lagging = ObjectFindings(history).lagging(observer.stage)
        lag = [Problem(ProblemKind.BEHIND, f"{min(lagging)} was outdated")] if lagging else []
        return Owed(lag=lag, is_pending=bool(lagging) and not is_late)

    deadline = observer.deadline(budget_s * history.traits.time_scale, since=since)
    rounds = await_owed(observer, read, [deadline])
    if rounds[0].problems:
        _keep_catching_up(observer, rounds)


def _keep_catching_up(observer: Observer, rounds: Sequence[ProbeRound]) -> None:
    """Count the time that replicas took to catch up after a fault as part of the recovery.

    To do so, add the `rounds` that read the data back to the recovery's probes.
    If data is still missing, add nothing, since that is reported as a failure of its own.
    """
    probes = observer.history.probes
    if observer.stage is TrialStage.RECOVERY and not (probes[-1].problems or rounds[-1].problems):
        probes += rounds
