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
    """Tracks the faults that a test applies directly, until `expect_recovery` judges their harm.

    It keeps a snapshot of the system's data from before the first of these faults.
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
        """Discard the snapshot of the system that was taken before the test's direct faults.

        Those are the faults that it applies outside a trial, as with `cluster.kill`.
        """
        self._checkpoint = None

    def begin_recording(self, trials: Trials, system: System) -> None:
        """Snapshot the system's data and start the workload, before a fault like `cluster.kill`.

        That lets `expect_recovery` find harm later.
        Do nothing if a trial is running, or if this was already done for an earlier fault.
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
        """Return the reference data with which the system's data is compared after a recovery.

        That is its current data if it `is_undamaged` and all services answer,
        since the test may have stored more.
        Otherwise, it is the data from the start of the test, if that was recorded.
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
        """Return an extra probe that fails as long as one of the test's faults is still active.

        Only faults that keep a service down count.
        A user's own probes may pass while a node is down, so they are not enough.
        Return no probe for straybit's model of S3, whose probes notice that, or for a test that has
        replaced all probes with its own.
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
        """Return the snapshot of the system from before the faults that the test applied directly.

        Return None if there is none, or if a trial has run since and made it outdated.
        """
        checkpoint = self._checkpoint
        if checkpoint is None or trials.is_running or checkpoint.at < _last_trial_at(trials):
            return None
        return checkpoint

    @contextmanager
    def judged_by_repair(
        self, trials: Trials, system: InstrumentedSystem, *, budget_s: float
    ) -> Iterator[None]:
        """Time and judge the recovery after the `with` block of `cluster.expect_recovery`.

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
    """Return the latest time at which one of the test's trials began or ended."""
    times = [trial.released_at or trial.started_at for trial in trials.made if trial.begun]
    return max(times, default=-math.inf)
