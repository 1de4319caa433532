"""The phases of a trial: check the system, apply the faults, observe, revert, recover and judge."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

import msgspec

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.keys.promises import needs_more_reads
from straybit.chaos.checkers.record import judge_history, make_record
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.checkers.symptoms import active_unnoticed
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.faults.plan import BoundStep, bind_flip
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import (
    Damage,
    Doubt,
    FaultPeriod,
    PlannedStep,
    ProbeRound,
    RecoveryStart,
    TrialHistory,
)
from straybit.chaos.instruments import Tracer
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial import lifecycle
from straybit.chaos.trial.aftershock import run_aftershock
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.trial.lifecycle import TrialEvent, TrialState
from straybit.chaos.trial.observer import Checkpoint, Observer
from straybit.chaos.trial.prober import Prober
from straybit.chaos.trial.rot_watch import RotWatch
from straybit.chaos.trial.schedule import Schedule
from straybit.chaos.trial.states import silent_services
from straybit.chaos.trial.subject import LOOK_INTERVAL_S, Subject
from straybit.chaos.trial.workloads import Workloads, WorkloadStart
from straybit.compat.clusters import accepts_cluster
from straybit.journal import records
from straybit.target import System
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip

POLL_INTERVAL_S = 0.02
READS_POLL_S = 0.5


class _Options(msgspec.Struct, frozen=True, kw_only=True):
    """How a trial is run. `Trial` describes each option."""

    drive: bool
    aftershock: bool
    start: float | None
    raises: bool
    is_mixed: bool


class Phases:
    """Runs a trial phase by phase. All that it learns goes into its `history`.

    `Trial` adds the `with` block and the expectations.
    """

    @accepts_cluster
    def __init__(
        self,
        system: System,
        *flips: Flip,
        id: str = "t1",
        budgets: dict[str, float] | None = None,
        drive: bool = True,
        aftershock: bool = False,
        start: float | None = None,
        title: str = "",
        replay: str = "",
        raises: bool = True,
        other_faults: Sequence[Fault] | None = None,
        asserts_recovery: bool = True,
        fault_log: FaultLog | None = None,
        workloads: Workloads | None = None,
        tracer: Tracer | None = None,
        plan: Sequence[BoundStep] | None = None,
        is_mixed: bool = False,
    ) -> None:
        self._subject = Subject(system)
        self._system = self._subject.system
        self._clock = self._subject.clock
        self._trials = system.trials
        self._late_harm = getattr(system.trials, "late_harm", None) or LateHarmWatch(is_on=False)
        untimed = [*map(bind_flip, flips), *(other_faults or ())]
        if plan is None and not untimed:
            raise ValueError(
                "a trial needs a flip, such as BitFlip('gossip-1:gossip-2', message='state', ...)"
            )
        steps = [*map(BoundStep, untimed), *(plan or ())]
        steps.sort(key=lambda step: step.fault.flip is None)
        self._untimed = [step.fault for step in steps if not step.is_timed]
        self._schedule = Schedule(steps, self._system.slow_motion)
        self._log = fault_log or FaultLog(self._clock)
        self._workloads = workloads
        self._tracer = tracer
        self._options = _Options(
            drive=drive, aftershock=aftershock, start=start, raises=raises, is_mixed=is_mixed
        )

        self.id = id
        slow_motion = self._system.slow_motion
        self.budgets = {
            name: seconds * slow_motion for name, seconds in budgets_with(budgets or {}).items()
        }
        self.history = TrialHistory(
            id=id,
            title=title,
            replay=replay,
            budgets=self.budgets,
            asserts_recovery=asserts_recovery,
        )
        """Everything that the trial has done and seen."""

        self.state = TrialState.NEW
        self.released_at: float | None = None
        """When the trial stopped using the system, with or without a verdict."""
        self.record: records.Trial | None = None
        self._faults: list[Fault] = []
        self._serial = next(self._system.backend.serials)
        self._add_steps(steps)
        self._started_observer: Observer | None = None
        self._suspects: Sequence[str] = ()
        self._removal: RecoveryStart | None = None
        self._cleanup = ExitStack()  # releases the system and stops watching it

    def _add_steps(self, steps: Sequence[BoundStep]) -> None:
        """Make steps part of the plan. Raises FlipIdError, and ValueError for two equal flips."""
        planned = [PlannedStep(step.fault.name, step.at_s, step.for_s, step.part) for step in steps]
        flips = [(str(step.fault.flip), step.part, step.at_s) for step in steps if step.fault.flip]
        for step in steps:
            step.fault.join(self._system, f"t{self._serial:05}-{len(self._faults)}")
            self._faults.append(step.fault)
        if len(set(flips)) < len(flips):
            raise ValueError(
                "two flips of a trial are the same, and the second would undo the first; "
                "remove one of them"
            )
        history = self.history
        history.plan += tuple(planned)
        self.flips = tuple(fault.flip for fault in self._faults if fault.flip)
        history.flips = tuple(map(str, self.flips))
        history.host_faults = tuple(fault.name for fault in self._faults if not fault.flip)
        history.is_control = bool(self._faults) and all(fault.is_control for fault in self._faults)
        self.faults = (*history.flips, *history.host_faults)
        """The ids of the flips, and the names of the other faults."""

    def _move(self, event: TrialEvent) -> None:
        """Go to the next state. Raises InvalidTrial if the table has none."""
        following = lifecycle.TRANSITIONS[self.state].get(event)
        if following is None:
            raise InvalidTrial(self._with_context(lifecycle.describe_refusal(event)))
        self.state = following

    @property
    def begun(self) -> bool:
        """Whether the trial has begun."""
        return self.state is not TrialState.NEW

    @property
    def _is_judged(self) -> bool:
        return self.state is TrialState.JUDGED

    @property
    def _damages_files(self) -> bool:
        return any(fault.damage for fault in self._faults)

    @property
    def _observer(self) -> Observer:
        if self._started_observer is None:
            raise InvalidTrial("this trial has not begun; use it in a `with` statement")
        return self._started_observer

    @property
    def _rot_watch(self) -> RotWatch:
        return RotWatch(self._observer, self._faults)

    @property
    def started_at(self) -> float:
        """The zero point of the times in the record, on the system's clock."""
        return self.history.start

    @property
    def recovering_since(self) -> float | None:
        """The time from which the record's `recovered_s` counts, on the system's clock."""
        return check_recovery(self.history).since

    @contextmanager
    def phases(self) -> Iterator[None]:
        """Remove every fault if the block raises, and always release the system at the end."""
        try:
            yield
        except BaseException:
            with suppress(ProxyError):  # the proxy may be what failed
                self.revert()
            raise
        finally:
            self._cleanup.close()

    def doubt(self, why: str, *, host: bool = False) -> None:
        """Make the trial INVALID for a reason that the evidence does not show.

        `host` means that the machine is to blame. Only the first reason is reported.
        """
        self.history.doubts.append(Doubt(why, host))

    # -- before the faults -------------------------------------------------------------------------

    def begin(self, *, require_steady: bool = False) -> None:
        """Check that the system is steady, and apply the faults.

        If the system is not steady, the trial is INVALID.
        With `require_steady` or a fault of a disk, that raises InvalidTrial before any fault.
        Raises InvalidTrial if this trial has already run.
        Raises ProxyError if a flip cannot be armed; none is left armed in that case.
        """
        self._move(TrialEvent.BEGIN)
        try:
            self._reserve()
            self._log.end_superseded()
            self._late_harm.check(unless_recent=True)
            if self._tracer is not None:
                self._tracer.start()
            for fault in self._faults:
                fault.prepare()
            self._start_observing()
            if self.history.unsteady:
                self._late_harm.check()
            self._late_harm.forget()
            if require_steady or any(fault.needs_preparation for fault in self._faults):
                self._require_steady()
            self._apply([fault for fault in self._untimed if not fault.comes_last])
            self._follow_plan()
        except BaseException:
            with self._cleanup, suppress(ProxyError):
                self.revert()
            raise

    def _require_steady(self) -> None:
        if problems := self.history.unsteady:
            raise InvalidTrial(f"the system was not steady before the fault: {problems[0]}")

    def _reserve(self) -> None:
        def release() -> None:
            self.released_at = self._clock.now()
            self._move(TrialEvent.RELEASE)

        self._cleanup.callback(release)
        self._cleanup.enter_context(self._system.turn())

    def _start_observing(self) -> None:
        system = self._system
        timeout_s = self._timeout_s("recovered") * self._subject.traits.time_scale
        begin_workload: Callable[[], WorkloadStart] = WorkloadStart
        if self._workloads is not None:
            reservation = self._workloads.reserved(is_mixed=self._options.is_mixed)
            begin_workload = self._cleanup.enter_context(reservation)
        problems = await_no_problems(lambda: system.prepare(self.flips), self._clock, timeout_s)
        workload_start = WorkloadStart(why_none=problems[0]) if problems else begin_workload()

        list(system.notices())  # discard what was noticed before the trial
        checkpoint = Checkpoint.take(system.backend, system.golden())
        if error_log := getattr(system.backend, "error_log", None):
            error_log.begin()
        for service in silent_services(checkpoint.baseline, checkpoint.baseline):
            problems += (f"the state of {service} is not known",)

        observer = Observer(self._subject, self.history, log=self._log, checkpoint=checkpoint)
        self._started_observer = observer
        self.history.unsteady = problems
        observer.use_workload(workload_start)
        self._cleanup.enter_context(observer.watching())
        self._suspects = self._subject.earlier.unnoticed_flips[-1:]
        start = self._options.start
        self.history.start = self._clock.now() if start is None else start

    def _timeout_s(self, budget: str) -> float:
        return self._subject.timeout_s(self.budgets, budget)

    # -- during the faults -------------------------------------------------------------------------

    def _apply(self, faults: Sequence[Fault]) -> None:
        self._rot_watch.begin([fault for fault in faults if fault.damage])
        for fault in faults:
            if not fault.damage:
                self._observer.apply(fault)

    def _end_early(self, faults: Sequence[Fault]) -> None:
        """End faults inside the block, after a last chance for their receipts and symptoms."""
        if any(fault.links for fault in faults):
            self.wait_delivered(self._system.sent_within_s)
        self._await_evidence(faults)
        self._look_for_symptoms(faults)
        self._log.revert_each(faults)

    def _await_evidence(self, faults: Iterable[Fault]) -> None:
        for fault in filter(self._log.active.__contains__, faults):
            is_alone = len(self._log.disruptions_since(self.history.start)) == 1
            fault.await_evidence(Prober(self._observer).symptom_timeout_s, is_alone=is_alone)

    def _follow_plan(self) -> None:
        for change in self._schedule.due(self._clock.now):
            if change.awaits_recovery:
                Prober(self._observer).await_return()
            elif change.is_end:
                self._end_early(change.faults)
            else:
                self._apply(change.faults)

    def _finish_plan(self) -> None:
        while self._schedule.changes:
            self._observe_fault(until=lambda: not self._schedule.changes)

    @contextmanager
    def _with_faults(self, faults: Sequence[Fault]) -> Iterator[None]:
        """Add a step to the running trial, for the duration of the block."""
        if any(fault.needs_preparation for fault in faults):
            raise UnsupportedError(
                f"{faults[0].name} must be prepared before the workload; "
                "pass it to cluster.trial, in a Step if it is to come later"
            )
        at_s = round(self._clock.now() - self.history.start, 3)
        self._add_steps([BoundStep(fault, at_s) for fault in faults])
        self.history.replay = ""
        self._system.add_flips([fault.flip for fault in faults if fault.flip])
        self._observer.describe_system()
        try:
            self._apply(faults)
            yield
            self._end_early(faults)
        finally:
            self._log.revert_each(faults)

    def _look_for_symptoms(self, faults: Iterable[Fault]) -> None:
        """Probe once if one of these is an outage that has not shown, unless that takes a flip."""
        self._end_superseded()
        self._observer.fetch_side_faults()
        periods = filter(None, map(self._log.active.get, faults))
        if active_unnoticed(self.history, periods) and not self._log.selects_messages():
            Prober(self._observer).look_for_symptom()

    def _end_superseded(self) -> None:
        """End the outages of replaced services. It is too late to look for their symptoms."""
        for fault in self._log.end_superseded():
            if fault.first_symptom and not self._system.has_tests_own_probe:
                self.history.probes.append(ProbeRound(TrialStage.FAULT, (fault.first_symptom,)))

    def settle(self) -> None:
        """Wait until every flip was delivered and read, then give the damage time to spread."""
        history = self.history
        self._finish_plan()
        self._rot_watch.settle()
        if history.hot_keys:
            self._await_telling_reads()
        history.delivery_timed_out = not self.wait_delivered(self._system.sent_within_s)
        if history.delivery_timed_out or not history.receipts:
            return
        for _ in range(self._system.drives_after):
            for link in history.links:
                self.look()  # compare first, because more traffic may overwrite the damage
                self._observer.drive(link)
        self.wait_felt(self._timeout_s("detected"))
        self.go_on()

    def _await_telling_reads(self) -> None:
        """Hold the faults for a slow store, until its promises can have a verdict."""

        def is_enough() -> bool:
            self._observer.fetch_log()
            return not needs_more_reads(self.history)

        timeout_s = Prober(self._observer).symptom_timeout_s
        self._clock.wait_until(is_enough, timeout_s, every_s=READS_POLL_S)

    def _hold(self, seconds: float) -> None:
        """Wait for the flips to be delivered, then keep the faults and observe for this long."""
        if not self.wait_delivered(self._system.sent_within_s):
            return
        deadline = self._clock.now() + seconds
        while self._clock.now() < deadline:
            self._observe_fault()

    def _observe_fault(self, until: Callable[[], bool] = lambda: False) -> None:
        """Let a moment of the faults pass."""
        for link in self.history.links:
            self._drive(link)
        # A failover may hide an outage later on. But a toxic disturbs the probes, so an outage
        # that will outlast all toxics waits for that.
        patient = self._untimed if self.history.links else ()
        self._look_for_symptoms(
            [fault for fault in tuple(self._log.active) if fault not in patient]
        )
        for _ in self._pass_time():
            self._follow_plan()
            self._observer.fetch_side_faults()
            if until():
                return
            if not self._log.selects_messages():  # time the recovery from steps that are over
                Prober(self._observer).check_interlude()

    def _pass_time(self) -> Iterator[None]:
        """Yield around each step of `go_on`, which takes no time if a system acts on request."""
        due = self._clock.now() + LOOK_INTERVAL_S
        yield
        for step in self._system.go_on():
            self._observer.read_state(step)
            yield
        self._clock.pause(max(0.0, due - self._clock.now()))

    def go_on(self) -> None:
        """Let the system run, and compare its state with the baseline after each step."""
        for step in self._system.go_on():
            self._observer.read_state(step)

    def look(self) -> tuple[Damage, ...]:
        """Compare the state with the baseline. Record the current damage, and return it."""
        return self._observer.read_state().wrong

    def _drive(self, link: str) -> None:
        """Send traffic, but first look for any damage that it could overwrite."""
        self._look_if_due(after_each_receipt=True)
        workload = self._observer.workload  # a system that was not steady has none
        active = [fault for fault in self._faults if fault in self._log.active]
        if self.history.unsteady or not any(fault.provoke(workload) for fault in active):
            self._observer.drive(link)

    def _look_if_due(self, *, after_each_receipt: bool = False) -> None:
        history = self.history
        interval_s = self._subject.look_interval_s
        sent_times = [receipt.sent for receipt in history.receipts if receipt.sent is not None]
        if interval_s is None or not sent_times:
            return
        looked_at = history.states[-1].at if history.states else min(sent_times)
        is_unseen = after_each_receipt and max(sent_times) >= looked_at
        if is_unseen or self._clock.now() >= looked_at + interval_s:
            self.look()

    def wait_delivered(self, within_s: float) -> bool:
        """Send traffic until every flip is acknowledged; return whether that happened in time."""

        def drive_and_check() -> bool:
            unsent = self._unsent_periods()
            if self._options.drive and (unsent or self._has_unsent_traffic()):
                self._drive(unsent[0].links[0] if unsent else self.history.links[0])
                unsent = self._unsent_periods()
            if unsent:
                return False
            is_acknowledged = all(one.delivered is not None for one in self.history.receipts)
            return is_acknowledged or self._ask_receivers().delivery.is_complete

        return self._watch_until(drive_and_check, within_s)

    def _has_unsent_traffic(self) -> bool:
        return bool(self.history.links) and self._system.has_unsent_traffic()

    def unsent(self) -> tuple[Flip, ...]:
        """Return the flips that have not matched a message yet, according to the proxy."""
        if not self.begun:
            return self.flips
        names = {period.name for period in self._unsent_periods()}
        return tuple(flip for flip in self.flips if str(flip) in names)

    def _unsent_periods(self) -> list[FaultPeriod]:
        self._observer.fetch_receipts()
        return [period for period in self.history.faults if period.links and not period.receipts]

    def wait_felt(self, within_s: float) -> bool:
        """Return whether every receiver is known to have read its flipped message in time."""
        return self._watch_until(lambda: not self._ask_receivers().delivery.unconfirmed, within_s)

    def wait_detected(self, within_s: float, by: str | None = None) -> bool:
        """Return whether the check `by` (default: any) noticed every flipped message in time."""
        return self._watch_until(lambda: None not in self.noticed_after(by), within_s)

    def _watch_until(self, condition: Callable[[], bool], within_s: float) -> bool:
        """Wait, and compare the state meanwhile: the next message may overwrite the damage."""

        def look_and_check() -> bool:
            self._look_if_due()
            return condition()

        return self._clock.wait_until(look_and_check, within_s, every_s=POLL_INTERVAL_S)

    def _ask_receivers(self) -> TrialFindings:
        if not self._is_judged:
            self._observer.fetch_reads()
            self._observer.fetch_notices()
        return TrialFindings(self.history)

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each sent flip, the seconds until the check `by` (default: any) noticed it.

        The entry is None for a flip that was not noticed.
        """
        if self.begun and not self._is_judged:
            self._observer.fetch_notices()
        return TrialFindings(self.history).detection.delays(by) or (None,)

    # -- after the faults --------------------------------------------------------------------------

    def revert(self, *, await_effect: bool = False) -> None:
        """Remove every fault; safe to call twice.

        With `await_effect`, an outage stays until a probe has noticed it.
        If any toxic cannot be removed, raises the last ProxyError.
        """
        self._move(TrialEvent.REVERT)
        self._schedule.changes.clear()
        if self._removal is not None:
            return
        try:
            self._log.revert_each(fault for fault in self._faults if fault.links)
            if await_effect:  # only now, because a toxic would disturb the probes
                self._await_effect()
        finally:
            self.history.reverted = self._clock.now()
            self._log.revert_each(self._faults)
            self._removal = RecoveryStart(began=self.history.reverted, ended=self._clock.now())

    def _await_effect(self) -> None:
        self._end_superseded()
        self._await_evidence(self._faults)
        self._apply([fault for fault in self._untimed if fault.comes_last])
        self._observer.fetch_side_faults()
        if active_unnoticed(self.history, self.history.faults):
            Prober(self._observer).await_each_symptom()

    def recover(self, *, since_s: float | None = None, budget: str = "recovered") -> None:
        """Wait until the system is steady and undamaged, then read back what was written.

        Damage that remains is called sticky.
        `since_s` is when the recovery began, in seconds of the run; by default, at the revert.
        """
        self._move(TrialEvent.RECOVER)
        history = self.history
        now = self._clock.now()
        start = self._removal or RecoveryStart(began=now, ended=now)
        if since_s is not None:
            start = RecoveryStart(began=history.start + since_s, ended=now)
        history.recovery = msgspec.structs.replace(start, budget=budget)
        self._await_recovery()

    def _await_recovery(self, within_s: float | None = None) -> None:
        observer = self._observer
        Prober(observer).await_recovery(within_s)
        observer.fetch_away()
        if self.history.away and self.history.last_state(TrialStage.RECOVERY).silent:
            self.look()  # a silent service may have been stopped during the last comparison
        Prober(observer).read_back(within_s)
        self._rot_watch.conclude()

    def _is_undisturbed(self) -> bool:
        """Return whether the test has applied no fault and timed no repair since the end."""
        ended = self.history.ended or 0.0
        histories = getattr(self._trials, "histories", ())
        others = [history for history in histories if history is not self.history]
        has_successor = any(history.start >= ended for history in others)
        return not has_successor and not self._log.disruptions_since(ended)

    def _resume(self, *, watch_s: float = 0.0, within_s: float | None = None) -> records.Trial:
        """Go on observing a finished trial, wait for its recovery, and judge it again."""
        observer = self._observer
        with self._cleanup:
            self._reserve()
            self._move(TrialEvent.RECOVER)
            self._cleanup.enter_context(observer.watching())
            self.history.ended = None
            observer.stage = TrialStage.RECOVERY
            deadline = self._clock.now() + watch_s
            while self._clock.now() < deadline:
                list(self._pass_time())
                Prober(observer).check_recovered()
            self._await_recovery(within_s)
            return self.finish()

    def aftershock(self) -> None:
        """Cause an ordinary event, to see whether damage survives it or latent damage appears."""
        run_aftershock(self._observer)

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """Judge the history, then store and return the record.

        `sticky` overrides what `recover` found.
        """
        if sticky is not None:
            self.history.sticky = sticky
        if self._tracer is not None:
            self._observer.fetch_receipts()
            self.history.sent_on = tuple(self._tracer.find_sent_on(self.history.receipts))
        findings = self._observer.end()
        needs_workload = findings.has_lost_writes and not findings.spread.all_damage
        if needs_workload and not (self._workloads and self._workloads.is_replayable):
            self.history.replay = ""
        self.record = make_record(findings)
        self._move(TrialEvent.JUDGE)
        self._cleanup.close()
        self._late_harm.watch(self._observer)
        return self.record

    def explore(
        self, hold: Callable[[], None], *, is_decided: Callable[[], bool], grace_s: float
    ) -> records.Trial:
        """Run the whole trial for a search, which judges the history by itself.

        The faults last while `hold` runs. If `is_decided` then says that harm is proven,
        the trial waits only `grace_s` seconds for a recovery.
        Raises InvalidTrial if the system is not steady before the faults.
        """
        with self.phases():
            self.begin(require_steady=True)
            hold()
            self._rot_watch.settle()
            self.revert()
            if is_decided():
                self.budgets["recovered"] = grace_s
            self.recover()
            return self.finish()

    def snapshot(self, why: str) -> records.Trial:
        """Return the evidence so far, as a record that is INVALID for the reason `why`."""
        doubts = [*self.history.doubts, Doubt(why)]
        return judge_history(msgspec.structs.replace(self._findings().history, doubts=doubts))

    def _findings(self) -> TrialFindings:
        """Return what the checkers say about everything that has happened so far."""
        if not self._is_judged:
            self._observer.fetch_all()
        return TrialFindings(self.history)

    def _with_context(self, message: str) -> str:
        """Add the flips and the replay command to an error message."""
        lines = [message]
        lines += [f"flip: {flip}" for flip in self.flips]
        if self.history.replay:
            lines.append(f"replay: {self.history.replay}")
        return "\n".join(lines)
