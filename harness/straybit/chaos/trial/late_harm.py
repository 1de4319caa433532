"""Notice a system that breaks after it has recovered, and blame its last fault."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from operator import attrgetter

from straybit.backends import BackendError
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.errors import InvalidTrial, LateHarmError, TargetError
from straybit.chaos.history.problems import sentences
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.budgets import wait_for
from straybit.chaos.trial.deadline import Deadline
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.probe_choice import basic_probes
from straybit.chaos.trial.prober import OVERRUN_FACTOR, Prober
from straybit.target import Backend, Exit
from straybit.waiting import waiting_for
from straybit_faults.client import ProxyError

RECENT_S = 0.5
"""For how many seconds after it was seen to work a system may skip a check for late harm."""


class LateHarmWatch:
    """Detects that a system breaks again after it seemed to have recovered from a fault.

    It stops watching when a test disturbs the system on purpose.
    """

    def __init__(self, *, is_on: bool = True) -> None:
        self._is_on = is_on
        self._observer: Observer | None = None
        self._exit_count = 0
        self._worked_at = 0.0

    def watch(self, observer: Observer) -> None:
        """Start watching for late harm after a trial from which the system recovered unharmed."""
        self.forget()
        if not self._is_on or observer.has_active_faults():
            return
        findings = TrialFindings(observer.history)
        has_recovered = findings.recovery.at_most_s is not None and not findings.is_harm_proven
        if has_recovered and observer.history.periods:
            self._observer = observer
            self._exit_count = len(observer.subject.backend.exits())
            self._worked_at = observer.subject.clock.now()

    def forget(self, *, unless_on: Backend | None = None) -> None:
        """Stop watching for harm that appears late, after the recovery from an earlier fault."""
        if self._observer is not None and self._observer.subject.backend is not unless_on:
            self._observer = None

    def check(self, *, unless_recent: bool = False) -> None:
        """Raise LateHarmError if a system that had recovered from a fault has broken again.

        That is so if a service has exited, or probes keep failing. It is raised only once.
        Raises InvalidTrial instead if a container has reached a resource limit.
        """
        if (observer := self._observer) is None:
            return
        clock = observer.subject.clock
        if unless_recent and clock.now() < self._worked_at + RECENT_S:
            return
        self.forget()
        try:
            problems = self._find_problems(observer)
        except (BackendError, ProxyError):  # straybit's own means have failed, or are closed
            return
        if problems and (limits := observer.subject.system.limits_reached(observer.history.start)):
            raise InvalidTrial(limits[0])
        if problems:
            raise LateHarmError(_describe(observer.history, problems))
        if problems is not None:
            self._observer = observer
            self._worked_at = clock.now()

    def _find_problems(self, observer: Observer) -> Sequence[str] | None:
        """Return the exits and failed probes since a system recovered from its last fault.

        Return None if the test itself or the test machine may have caused them.
        """
        subject = observer.subject

        def new_exits() -> Sequence[Exit]:
            return subject.backend.exits()[self._exit_count :]

        if subject.system.is_tampered_with():
            return None
        timeout_s = OVERRUN_FACTOR * wait_for(
            observer.history.budgets, "recovered", subject.traits.slow_motion
        )
        with subject.backend.watch_host() as host:
            new_deadline = partial(Deadline.under, host, subject.clock, timeout_s)
            with waiting_for("proof that the services still work", timeout_s):
                problems = _await_working(observer, new_deadline, give_up=new_exits)
        if problems and host.excuse and subject.traits.collapses_under_load:
            return None

        if any(exit.host for exit in new_exits()):
            return None
        return [f"{exit.service} has exited" for exit in new_exits()] or problems


def _await_working(
    observer: Observer, new_deadline: Callable[[], Deadline], *, give_up: Callable[[], object]
) -> Sequence[str]:
    """Wait until a system that had recovered passes its probes; return any remaining problems.

    Probes and clients that a test supplied are skipped, since that test may have ended.
    """
    subject = observer.subject
    if subject.system.has_tests_own_probe or give_up():
        return ()
    probe = partial(_check_health, subject.system)
    if problems := new_deadline().await_no_problems(probe, give_up=give_up):
        return problems

    fault_at = fault_began_at(observer.history)
    has_no_room = Prober(observer).has_reached_limit
    for workload in observer.workloads or ():
        if not workload.store.is_closed:
            for later_probe in workload.later_probes(fault_at):
                if problems := new_deadline().await_no_problems(later_probe, give_up=has_no_room):
                    return problems
    return problems


def _check_health(system: InstrumentedSystem) -> Sequence[str]:
    try:
        for probe in basic_probes(system):
            if not probe.overwrites and (problems := sentences(probe.run())):
                return problems
    except TargetError as error:
        return [str(error)]
    return ()


def _describe(history: TrialHistory, problems: Sequence[str]) -> str:
    last = max(history.periods, key=attrgetter("began"))
    return (
        f"The cluster broke after it had recovered from {last.name}: {problems[0]}\n"
        f"That was the last fault, in {history.title}. "
        "To see the harm in that trial, call trial.watch(SECONDS) after its block."
    )
