"""The faults that a test applies outside its trials, until an `expect_recovery` judges them."""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import TargetError
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.history.problems import Problem, ProblemKind, reported
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem
from straybit.chaos.trial.observer import Checkpoint, Observer
from straybit.chaos.trial.repair import Repair
from straybit.chaos.trial.states import silent_services
from straybit.chaos.trial.subject import Subject
from straybit.chaos.trial.trials import Trials
from straybit.chaos.trial.workloads import Workloads, WorkloadStart
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM
from straybit.target import State, System


class UnjudgedFaults:
    """Tracks the faults that a test applies outside its trials, until a repair judges them.

    It keeps a checkpoint of the system's state from before the first of these faults.
    """

    def __init__(self, log: FaultLog, workloads: Workloads) -> None:
        self._workloads = workloads
        self._workload_start = WorkloadStart()
        self._log = log
        self.first_state: State | None = None
        """The state at the start of the test, if the test can change it."""
        self._checkpoint: Checkpoint | None = None
        self.settled_at = -math.inf
        """The time before which the end of a fault no longer starts a timed recovery."""

    def clear(self) -> None:
        """Forget the state that was recorded before the test's faults outside a trial."""
        self._checkpoint = None

    def begin_recording(self, trials: Trials, system: System) -> None:
        """Record the system's state and start the workload, before a fault outside a trial.

        Do nothing if a trial is running, or if an earlier fault has already caused this.
        """
        if trials.is_running or self._valid_checkpoint(trials):
            return
        has_damage = any(TrialFindings(history).has_damage for history in trials.histories)
        is_undamaged = not has_damage and not self._log.active
        workloads = self._workloads
        self._workload_start = workloads.begin() if is_undamaged else workloads.resume()
        baseline = self._baseline(system, is_undamaged=is_undamaged)
        if is_undamaged and workloads.current is not None:
            workloads.current.write_now()  # the latest writes are the easiest to lose
        self._checkpoint = Checkpoint.take(trials.system.backend, baseline)

    def _baseline(self, system: System, *, is_undamaged: bool) -> State:
        """Return the data that the system must hold once a test has undone its own faults.

        If the system `is_undamaged`, that may be its current state.
        """
        if self.first_state is None:
            return system.golden()
        if is_undamaged:  # the test may have stored more data since it began
            with suppress(TargetError):
                state = system.golden()
                if not silent_services(self.first_state, state):
                    return state
        return self.first_state

    def _repair_probes(self, system: InstrumentedSystem) -> list[HealthProbe]:
        """Return a probe that fails while a test's fault still keeps a service down.

        A user's nodes may pass their own probes while one of them is down.
        The model of S3 gets no such probe, since its probes notice that by themselves.
        Nor does a test that has replaced all probes with its own.
        """

        def unrepaired() -> list[Problem]:
            # The released `Backend` only has lines.
            return reported(system.backend.away()) or [
                Problem(
                    ProblemKind.DOWN,
                    f"{fault.description} has not ended",
                    peers=tuple(fault.services),
                )
                for fault in self._log.active
                if fault.is_outage
            ]

        if system.is_own or system.has_tests_own_probe:
            return []
        return [HealthProbe("faults", unrepaired, is_symptom=False)]

    def _valid_checkpoint(self, trials: Trials) -> Checkpoint | None:
        """Return the state recorded before the test's faults, unless a trial has run since."""
        checkpoint = self._checkpoint
        if checkpoint is None or trials.is_running or checkpoint.at < _last_trial_at(trials):
            return None
        return checkpoint

    @contextmanager
    def judged_by_repair(
        self, trials: Trials, system: InstrumentedSystem, *, budget_s: float
    ) -> Iterator[None]:
        """Time the system's recovery from the repair that a test makes in a `with` block.

        The verdict covers everything since the first fault that no trial has judged.
        """
        checkpoint = self._valid_checkpoint(trials)
        if checkpoint is None:
            checkpoint = Checkpoint.take(system.backend, self._baseline(system, is_undamaged=False))
            self._checkpoint = checkpoint
            self._workload_start = (
                WorkloadStart() if trials.is_running else self._workloads.resume()
            )
        history = TrialHistory(
            id=f"r{len(trials.repairs) + 1}",
            title=trials.id,
            budgets={"recovered": budget_s},
            start=checkpoint.at,
            is_repair=True,
        )
        trials.late_harm.forget()
        subject = Subject(system.with_checksum(DEFAULT_CHECKSUM), trials.requests)
        observer = Observer(subject, history, log=self._log, checkpoint=checkpoint)
        observer.use_workload(self._workload_start)
        repair = Repair(observer, self._repair_probes(system), is_in_trial=trials.is_running)
        trials.repairs += (repair,)
        try:
            with repair.timed(lambda: self._last_fault_end(trials)):
                yield
        finally:
            self.clear()
        self.settled_at = system.backend.clock.now()
        if not trials.is_running:
            trials.late_harm.watch(observer)

    def _last_fault_end(self, trials: Trials) -> float | None:
        """Return the time at which the test's last fault ended.

        Return None if a fault is still active, or the system has been seen to work since.
        """
        periods = self._log.disruptions_since(max(self.settled_at, _last_trial_at(trials)))
        ends = [period.ended for period in periods if period.ended is not None]
        return max(ends) if ends and len(ends) == len(periods) else None


def _last_trial_at(trials: Trials) -> float:
    """Return when a trial last began or ended."""
    times = [trial.released_at or trial.started_at for trial in trials.made if trial.begun]
    return max(times, default=-math.inf)
