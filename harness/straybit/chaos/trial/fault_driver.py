"""Apply the faults of a trial when they are due, and observe the system while they last."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager

from straybit.chaos.checkers.data.catalog import check_workloads
from straybit.chaos.checkers.symptoms import active_unnoticed
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.fault import Fault, FaultLog, group_by_instant
from straybit.chaos.faults.plan import BoundStep
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import (
    Halt,
    ProbeRound,
)
from straybit.chaos.trial.catch_up import await_catch_up
from straybit.chaos.trial.messages import MessageWatch
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import Prober
from straybit.chaos.trial.rot_watch import RotWatch
from straybit.chaos.trial.steps import TrialSteps
from straybit.chaos.trial.subject import LOOK_INTERVAL_S
from straybit.waiting import waiting_for

READS_POLL_S = 0.5


class FaultDriver:
    """Applies the faults of a trial when they are due, and observes the system while they last."""

    def __init__(
        self, observer: Observer, steps: TrialSteps, *, log: FaultLog, messages: MessageWatch
    ) -> None:
        self.history = observer.history
        self._observer = observer
        self._system = observer.subject.system
        self._clock = observer.subject.clock
        self._steps = steps
        self._schedule = steps.schedule
        self._log = log
        self._messages = messages
        self._rot_watch = RotWatch(observer, steps.faults)

    def start(self) -> None:
        """Apply the faults that begin with the trial."""
        self._apply([fault for fault in self._steps.untimed if not fault.comes_last])
        self._follow_plan()

    def _apply(self, faults: Sequence[Fault]) -> None:
        self._rot_watch.begin([fault for fault in faults if fault.damage])
        for group in group_by_instant(fault for fault in faults if not fault.damage):
            with waiting_for(f"{group[0].description or 'the fault'} to be applied"):
                self._observer.apply(*group)

    def _end_early(self, faults: Sequence[Fault]) -> None:
        """Remove some of a trial's faults before the trial ends.

        First wait for proof that they took effect, and for a probe to notice them.
        This is the last chance to see either.
        """
        self._log.mark_due(faults)
        if any(fault.links for fault in faults):
            self._messages.wait_delivered(self._system.sent_within_s)
        self._await_evidence(faults)
        self.look_for_symptoms(faults)
        if any(fault.takes_turns for fault in faults):
            self._await_symptoms()
        self._begin_reverts(faults)
        self._log.revert_each(faults)

    def _begin_reverts(self, faults: Sequence[Fault]) -> None:
        if failure := self._log.begin_reverts(faults):
            jobs = tuple(job for fault in faults for job in fault.list_failed_jobs())
            self.history.halt = Halt(failure, self._clock.now(), exited=jobs)
            self._schedule.changes.clear()

    def _await_evidence(self, faults: Iterable[Fault]) -> None:
        for fault in filter(self._log.active.__contains__, faults):
            is_alone = len(self._log.disruptions_since(self.history.start)) == 1
            timeout_s = Prober(self._observer).symptom_timeout_s
            with waiting_for("the fault to take effect", timeout_s):
                fault.await_evidence(timeout_s, is_alone=is_alone)

    def _follow_plan(self) -> None:
        for change in self._schedule.due(self._clock.now):
            if change.awaits_recovery and change.faults[0].takes_turns:
                if not await_catch_up(self._observer, change.faults[0]):
                    self._schedule.changes.clear()
            elif change.awaits_recovery:
                Prober(self._observer).await_return()
            elif change.is_end:
                self._end_early(change.faults)
            else:
                self._apply(change.faults)

    @waiting_for("the planned faults to end")
    def finish_plan(self, *, may_end: Callable[[], bool] = lambda: False) -> None:
        """Observe the system until all faults that a trial scheduled have begun and ended.

        A fault ends early once `may_end` returns true.
        """
        changes = self._schedule.changes
        while changes:
            self.observe_fault(until=lambda: not changes)
            if changes and changes[0].is_end and may_end():
                self._schedule.skip_wait()

    def bring_forward(self, kind: type, node: str, *, wait: bool) -> None:
        """Carry out a trial's `Join` or `Retire` of a node now, instead of at the trial's end."""
        for fault in self._pending():
            if (fault.kind, fault.services) == (kind.__name__, (node,)):
                self._change_members(fault, wait=wait)
                return
        raise UnsupportedError(
            f'this trial has no {kind.__name__}("{node}") that is still to come. '
            "Pass it to cluster.trial, so that straybit can protect your data first"
        )

    def _pending(self) -> list[Fault]:
        """Return the faults, such as restarts, that will be applied when the `with` block ends."""
        if self.history.halt or self.history.reverted is not None:
            return []
        last = (fault for fault in self._steps.untimed if fault.comes_last)
        return [fault for fault in last if not self._observer.has_applied(fault)]

    def _change_members(self, fault: Fault, *, wait: bool) -> None:
        self._observer.apply(fault)
        awaits_data = wait and fault.own_probe is not None
        self._log.revert(fault, wait=not awaits_data)  # probes time a start more exactly
        if awaits_data:
            await_catch_up(self._observer, fault)

    @contextmanager
    def adding(self, faults: Sequence[Fault]) -> Iterator[None]:
        """Apply more faults in a trial that is already running, during a `with` block."""
        if any(fault.needs_preparation or fault.takes_turns for fault in faults):
            raise UnsupportedError(
                f"{faults[0].name} must be prepared before the workload; "
                "pass it to cluster.trial, in a Step if it is to come later"
            )
        at_s = round(self._clock.now() - self.history.start, 3)
        self._steps.add([BoundStep(fault, at_s) for fault in faults])
        self.history.replay = ""
        self._system.add_flips([fault.flip for fault in faults if fault.flip])
        self._observer.describe_system()
        try:
            self._apply(faults)
            yield
            self._end_early(faults)
        finally:
            self._log.revert_each(faults)

    def look_for_symptoms(self, faults: Iterable[Fault]) -> None:
        """Probe the system once if a fault has taken a service down, and no probe has noticed.

        Skip that while a flip is waiting for a message to corrupt, since it could hit the probe's.
        """
        self._end_superseded()
        self._observer.fetch_side_faults()
        active = [fault for fault in faults if fault in self._log.active]
        self._keep_first_symptoms(active)
        periods = map(self._log.active.__getitem__, active)
        if active_unnoticed(self.history, periods) and not self._log.selects_messages():
            Prober(self._observer).look_for_symptom()

    def _end_superseded(self) -> None:
        """Mark an outage as over if the test has since replaced the service that it took down.

        It is too late for a probe to notice such an outage.
        """
        self._keep_first_symptoms(self._log.end_superseded())

    def _keep_first_symptoms(self, faults: Iterable[Fault]) -> None:
        """Record in the trial's history any health probe that failed right as a fault began.

        That shows that the fault was noticed.
        It saves a round of probes, which could have to wait for a leader election.
        """
        for fault in () if self._system.has_tests_own_probe else faults:
            if fault.first_symptom:
                probes = ProbeRound(TrialStage.FAULT, (fault.first_symptom,))
                if probes not in self.history.probes:
                    self.history.probes.append(probes)

    def settle(self) -> None:
        """Wait until every flip was delivered and read, then give the damage time to spread."""
        history = self.history
        self.finish_plan()
        self._rot_watch.settle()
        if check_workloads(history):
            self._await_telling_reads()
        history.delivery_timed_out = not self._messages.wait_delivered(self._system.sent_within_s)
        if history.delivery_timed_out or not history.receipts:
            return
        for _ in range(self._system.drives_after):
            for link in history.links:
                self._observer.read_state()  # first, because more traffic may overwrite the damage
                self._observer.drive(link)
        self._messages.wait_felt(self._observer.subject.timeout_s(history.budgets, "detected"))
        self.go_on()

    def _await_telling_reads(self) -> None:
        """Keep a trial's faults active until the workload has made enough reads for a verdict."""

        def is_enough() -> bool:
            self._observer.fetch_log()
            return not any(data.needs_longer_fault() for data in check_workloads(self.history))

        timeout_s = Prober(self._observer).symptom_timeout_s
        with waiting_for("enough reads during the fault", timeout_s):
            self._clock.wait_until(is_enough, timeout_s, every_s=READS_POLL_S)

    def hold(self, seconds: float) -> None:
        """Keep a trial's faults for the given number of seconds, and observe the system.

        The time counts from the delivery of all flipped messages.
        """
        if not self._messages.wait_delivered(self._system.sent_within_s):
            return
        deadline = self._clock.now() + seconds
        with waiting_for("the end of the fault", seconds):
            while self._clock.now() < deadline:
                self.observe_fault()

    def observe_fault(self, until: Callable[[], bool] = lambda: False) -> None:
        """Send traffic and probe the system for one polling interval, while the faults last."""
        for link in self.history.links:
            self._messages.drive(link)
        # A failover may hide an outage later on. But a toxic disturbs the probes, so an outage
        # that will outlast all toxics waits for that.
        patient = self._steps.untimed if self.history.links else ()
        self.look_for_symptoms([fault for fault in tuple(self._log.active) if fault not in patient])
        for _ in self.pass_time():
            self._follow_plan()
            self._observer.fetch_side_faults()
            if until():
                return
            if not self._log.selects_messages():  # time the recovery from steps that are over
                Prober(self._observer).check_interlude()

    def pass_time(self) -> Iterator[None]:
        """Let the system run for one polling interval, and look for wrong values in its data.

        Yield before and after each step of the system's `go_on`.
        If those steps take less than the interval, pause for the rest.
        """
        due = self._clock.now() + LOOK_INTERVAL_S
        yield
        for step in self._system.go_on():
            self._observer.read_state(step)
            yield
        self._clock.pause(max(0.0, due - self._clock.now()))

    def go_on(self) -> None:
        """Let the system run on so that damage can spread, and look for wrong data meanwhile.

        After each step of the system's `go_on`, its data is compared with that before the faults.
        """
        for step in self._system.go_on():
            self._observer.read_state(step)

    def await_effect(self) -> None:
        """Make sure that a trial's faults have taken effect, before they are removed.

        First apply the faults that are due at the end of the trial's `with` block, such as
        restarts.
        Then wait until a probe has noticed each outage.
        """
        self._end_superseded()
        self._await_evidence(self._steps.faults)
        while changes := [fault for fault in self._pending() if fault.changes_members]:
            self._change_members(changes[0], wait=True)
        self._apply(self._pending())
        self._log.mark_due(self._steps.faults)
        self._await_symptoms()
        self._begin_reverts(self._steps.faults)

    def _await_symptoms(self) -> None:
        self._observer.fetch_side_faults()
        if active_unnoticed(self.history, self.history.faults):
            Prober(self._observer).await_each_symptom()
