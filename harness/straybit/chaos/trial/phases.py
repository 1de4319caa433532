"""The phases of a trial: check the system, apply the faults, observe, revert, recover and judge.

After a failure, a last phase looks for its cause by experiments.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from functools import partial

import msgspec

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history, make_record
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.errors import InvalidTrial, LaggingReplicaError, Retry
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.faults.plan import BoundStep, bind_flip
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import (
    Damage,
    Doubt,
    RecoveryStart,
    TrialHistory,
)
from straybit.chaos.instruments import Tracer
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial import lifecycle
from straybit.chaos.trial.aftershock import run_aftershock
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.trial.deadline import load_of
from straybit.chaos.trial.diagnosis import run_experiments
from straybit.chaos.trial.failures import with_context
from straybit.chaos.trial.fault_driver import FaultDriver
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.trial.lifecycle import TrialEvent, TrialState
from straybit.chaos.trial.messages import MessageWatch
from straybit.chaos.trial.observer import Checkpoint, Observer
from straybit.chaos.trial.prober import Prober
from straybit.chaos.trial.rot_watch import RotWatch
from straybit.chaos.trial.shared import shared_state_of
from straybit.chaos.trial.states import silent_services
from straybit.chaos.trial.steps import TrialSteps
from straybit.chaos.trial.subject import Subject
from straybit.chaos.trial.workloads import BeginWorkload, Workloads, WorkloadStart
from straybit.chaos.workload.catalog import WorkloadChoice
from straybit.environment import LoggingBackend
from straybit.journal import records
from straybit.target import System
from straybit.waiting import waiting_for
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip


class _Options(msgspec.Struct, frozen=True, kw_only=True):
    """The options of a trial, such as its workload and whether harm raises an exception.

    `Trial` describes each option.
    """

    drive: bool
    aftershock: bool
    start: float | None
    raises: bool
    workload: WorkloadChoice


def _begin_no_workload(has_update: bool) -> WorkloadStart:
    return WorkloadStart()


class Phases:
    """Runs the phases of a trial, from applying the faults to judging the recovery.

    It records all observations in its `history`.
    `FaultDriver` applies the faults, `MessageWatch` waits for flips, and `Prober` for the recovery.
    The subclass `Trial` adds the `with` block and the `expect_...` methods.
    """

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
        workload: WorkloadChoice = None,
    ) -> None:
        shared = shared_state_of(system)
        self._subject = Subject(system, shared.requests if shared else None)
        self._system = self._subject.system
        self._clock = self._subject.clock
        self._trials = shared
        self._late_harm = shared.late_harm if shared else LateHarmWatch(is_on=False)
        untimed = [*map(bind_flip, flips), *(other_faults or ())]
        if plan is None and not untimed:
            raise ValueError(
                "a trial needs a flip, such as BitFlip('gossip-1:gossip-2', message='state', ...)"
            )
        self._log = fault_log or FaultLog(self._clock)
        self._workloads = workloads
        self._tracer = tracer
        self._options = _Options(
            drive=drive, aftershock=aftershock, start=start, raises=raises, workload=workload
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
        steps = [*map(BoundStep, untimed), *(plan or ())]
        self._steps = TrialSteps(self._system, self.history, steps)
        self._started_observer: Observer | None = None
        self._suspects: Sequence[str] = ()
        self._removal: RecoveryStart | None = None
        self._cleanup = ExitStack()  # releases the system and stops watching it

    def _move(self, event: TrialEvent) -> None:
        """Move the trial to the state of its lifecycle that follows an event.

        Raises InvalidTrial if the current state does not allow the event.
        """
        following = lifecycle.TRANSITIONS[self.state].get(event)
        if following is None:
            raise InvalidTrial(with_context(self.history, lifecycle.describe_refusal(event)))
        self.state = following

    @property
    def flips(self) -> tuple[Flip, ...]:
        """The flips of the trial."""
        return self._steps.flips

    @property
    def faults(self) -> tuple[str, ...]:
        """The ids of the trial's flips, and the names of its other faults."""
        return (*self.history.flips, *self.history.host_faults)

    @property
    def begun(self) -> bool:
        """Whether the trial has begun."""
        return self.state is not TrialState.NEW

    @property
    def _is_judged(self) -> bool:
        return self.state is TrialState.JUDGED

    @property
    def _observer(self) -> Observer:
        if self._started_observer is None:
            raise InvalidTrial("this trial has not begun; use it in a `with` statement")
        return self._started_observer

    @property
    def _messages(self) -> MessageWatch:
        return MessageWatch(
            self._observer,
            self._steps.faults,
            log=self._log,
            sends_traffic=self._options.drive,
            is_judged=lambda: self._is_judged,
        )

    @property
    def _driver(self) -> FaultDriver:
        return FaultDriver(self._observer, self._steps, log=self._log, messages=self._messages)

    @property
    def _rot_watch(self) -> RotWatch:
        return RotWatch(self._observer, self._steps.faults)

    @property
    def started_at(self) -> float:
        """The moment from which the times in the trial's record count, on the system's clock."""
        return self.history.start

    @property
    def recovering_since(self) -> float | None:
        """The moment from which the trial's recovery time counts, on the system's clock.

        The record has that time as `recovered_s`.
        """
        return check_recovery(self.history).since

    @contextmanager
    def phases(self) -> Iterator[None]:
        """Clean up after the trial that runs in a `with` block, even if the block raises.

        If it raises, remove every fault.
        In any case, release the system for other trials.
        """
        try:
            yield
        except BaseException:
            self.abandon()
            raise
        finally:
            self._cleanup.close()

    def abandon(self) -> None:
        """End a trial without a verdict: remove its faults, and stop its workload and threads."""
        with self._cleanup, suppress(ProxyError):  # the proxy may be what failed
            self.revert()

    def doubt(self, why: str, *, host: bool = False) -> None:
        """Record a reason why the trial gets no verdict, whatever it has observed.

        `host` means that the machine is to blame. Only the first reason is reported.
        """
        self.history.doubts.append(Doubt(why, host))

    # -- before the faults -------------------------------------------------------------------------

    def begin(self, *, require_steady: bool = False) -> None:
        """Begin the trial: check that the system is steady, and apply the faults.

        If the system is not steady, the trial is INVALID.
        With `require_steady` or a fault of a disk, that raises InvalidTrial before any fault.
        Raises InvalidTrial if this trial has already run.
        Raises ProxyError if a flip cannot be armed; none is left armed in that case.
        """
        self._move(TrialEvent.BEGIN)
        try:
            self._reserve()
            self._log.end_superseded()
            if not (self._workloads and self._workloads.is_in_storm):  # that never stops looking
                self._late_harm.check(unless_recent=True)
            if self._tracer is not None:
                self._tracer.start()
            self._prepare_faults()
            self._start_observing()
            if self.history.unsteady:
                self._late_harm.check()
            self._late_harm.forget()
            if require_steady or any(fault.needs_preparation for fault in self._steps.faults):
                self._require_steady()
            self._driver.start()
        except BaseException:
            self.abandon()
            raise

    @waiting_for("the fault to be prepared")
    def _prepare_faults(self) -> None:
        """Prepare each fault of the trial before any is applied.

        That may restart nodes, so the workload of a storm pauses.
        """
        for fault in self._steps.faults:
            with self._log.without_workload() if fault.needs_preparation else nullcontext():
                fault.prepare()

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
        begin_workload: BeginWorkload = _begin_no_workload
        if self._workloads is not None:
            reservation = self._workloads.reserved(
                self._options.workload, stopped=self._steps.stopped
            )
            begin_workload = self._cleanup.enter_context(reservation)
        with waiting_for("all services to work before the fault", timeout_s):
            problems = await_no_problems(lambda: system.prepare(self.flips), self._clock, timeout_s)
        if problems:
            update_watch, data_watches = None, []
            workload_start = WorkloadStart(why_none=problems[0])
        else:
            migrates = any(fault.migrates for fault in self._steps.faults)
            update_watch = system.watch_update() if migrates else None
            data_watches = [] if update_watch else list(system.watch_own_data())
            workload_start = self._store_first(partial(begin_workload, update_watch is not None))
        if update_watch is not None:
            with self._log.without_workload():
                update_watch.keep_resting()

        list(system.notices())  # discard what was noticed before the trial
        checkpoint = Checkpoint.take(system.backend, system.golden())
        if isinstance(system.backend, LoggingBackend):
            system.backend.error_log.begin()
        for service in silent_services(checkpoint.baseline, checkpoint.baseline):
            problems += (f"the state of {service} is not known",)

        observer = Observer(self._subject, self.history, log=self._log, checkpoint=checkpoint)
        self._started_observer = observer
        self.history.unsteady = problems
        observer.use_workload(workload_start)
        observer.data_watches = data_watches
        observer.update_watch = update_watch
        self._cleanup.enter_context(observer.watching())
        self._suspects = self._subject.earlier.unnoticed_flips[-1:]
        start = self._options.start
        self.history.start = self._clock.now() if start is None else start

    @waiting_for("the first writes to be stored")
    def _store_first(self, begin_workload: Callable[[], WorkloadStart]) -> WorkloadStart:
        """Start the workload, and wait until its first writes are stored.

        A replica that does not get them fails the trial, unless the machine was busy.
        """
        watch = self._system.backend.watch_host()
        try:
            with watch if self._workloads is not None else nullcontext():
                return begin_workload()
        except LaggingReplicaError as error:
            self._late_harm.check()  # that can name the fault which has caused it
            load = load_of(watch)
            if not load.was_busy:
                raise
            cause = load.excuse or load.overload or load.crowding
            raise InvalidTrial(f"{cause}, and {error}", retry=Retry.SLOWER) from None

    def _timeout_s(self, budget: str) -> float:
        return self._subject.timeout_s(self.budgets, budget)

    # -- during the faults -------------------------------------------------------------------------

    def _with_faults(self, faults: Sequence[Fault]) -> AbstractContextManager[None]:
        """Apply more faults in a trial that is already running, during a `with` block."""
        return self._driver.adding(faults)

    def _look_for_symptoms(self, faults: Iterable[Fault]) -> None:
        """Probe the system once if a fault has taken a service down, and no probe has noticed.

        Skip that while a flip is waiting for a message to corrupt, since it could hit the probe's.
        """
        self._driver.look_for_symptoms(faults)

    def settle(self) -> None:
        """Wait until every flip was delivered and read, then give the damage time to spread."""
        self._driver.settle()

    def go_on(self) -> None:
        """Let the system run on so that damage can spread, and look for wrong data meanwhile.

        After each step of the system's `go_on`, its data is compared with that before the faults.
        """
        self._driver.go_on()

    def look(self) -> tuple[Damage, ...]:
        """Record and return the values in the system's state that differ from before the faults."""
        return self._observer.read_state().wrong

    def wait_delivered(self, within_s: float) -> bool:
        """Send traffic until every flip is acknowledged; return whether that happened in time."""
        return self._messages.wait_delivered(within_s)

    def unsent(self) -> tuple[Flip, ...]:
        """Return the flips that have not matched a message yet, according to the proxy."""
        if not self.begun:
            return self.flips
        names = {period.name for period in self._messages.unsent_periods()}
        return tuple(flip for flip in self.flips if str(flip) in names)

    def wait_felt(self, within_s: float) -> bool:
        """Wait until each flipped message is known to be read; return whether that was in time."""
        return self._messages.wait_felt(within_s)

    def wait_detected(self, within_s: float, by: str | None = None) -> bool:
        """Wait until the system has detected every flip; return whether that was in time.

        `by` names the check that must detect them; by default, any check counts.
        """
        with waiting_for("a check to detect the damage", within_s):
            return self._messages.watch_until(lambda: None not in self.noticed_after(by), within_s)

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each sent flip, the seconds until the check `by` (default: any) noticed it.

        The entry is None for a flip that was not noticed.
        """
        if self.begun and not self._is_judged:
            self._observer.fetch_notices()
        return TrialFindings(self.history).detection.delays(by) or (None,)

    # -- after the faults --------------------------------------------------------------------------

    def revert(self, *, await_effect: bool = False) -> None:
        """Remove every fault of the trial from the system. It is safe to call this twice.

        With `await_effect`, a node stays down until a probe has noticed that.
        Raises the last ProxyError if any fault cannot be removed from the proxy.
        """
        self._move(TrialEvent.REVERT)
        self._steps.schedule.changes.clear()
        if self._removal is not None:
            return
        try:
            self._log.revert_each(fault for fault in self._steps.faults if fault.links)
            if await_effect:  # only now, because a toxic would disturb the probes
                self._driver.await_effect()
        finally:
            self.history.reverted = self._clock.now()
            with waiting_for("the fault to be removed"):
                self._log.revert_each(self._steps.faults)
            began = self.history.reverted + sum(fault.uncounted_s for fault in self._steps.faults)
            self._removal = RecoveryStart(began=began, ended=self._clock.now())

    def recover(self, *, since_s: float | None = None, budget: str = "recovered") -> None:
        """Wait until the system has recovered from the faults, then read back what was written.

        To count as recovered, it must be steady and undamaged.
        `since_s` is when the recovery began, in seconds of the run.
        By default, it began when the faults were removed.
        """
        self._move(TrialEvent.RECOVER)
        history = self.history
        now = self._clock.now()
        start = self._removal or RecoveryStart(began=now, ended=now)
        if history.halt is not None:  # that node has had its time
            start = RecoveryStart(began=history.halt.since, ended=now)
        if since_s is not None:
            start = RecoveryStart(began=history.start + since_s, ended=now)
        history.recovery = msgspec.structs.replace(start, budget=budget)
        self._await_recovery()

    def _await_recovery(self, within_s: float | None = None) -> None:
        observer = self._observer
        Prober(observer, is_hopeless=self._rot_watch.is_hopeless).await_recovery(within_s)
        observer.fetch_away()
        if self.history.away and self.history.last_state(TrialStage.RECOVERY).silent:
            self.look()  # a silent service may have been stopped during the last comparison
        Prober(observer).read_back(within_s)
        self._rot_watch.conclude()

    def _is_undisturbed(self) -> bool:
        """Return whether the test has begun no fault and no other trial since this trial ended.

        A repair that `expect_recovery` times counts as a trial.
        """
        ended = self.history.ended or 0.0
        histories = self._trials.histories if self._trials else []
        others = [history for history in histories if history is not self.history]
        has_successor = any(history.start >= ended for history in others)
        return not has_successor and not self._log.disruptions_since(ended)

    def _resume(self, *, watch_s: float = 0.0, within_s: float | None = None) -> records.Trial:
        """Go on observing the system after a trial has ended, and judge that trial again.

        This includes another wait for the recovery.
        """
        observer = self._observer
        with self._cleanup:
            self._reserve()
            self._move(TrialEvent.RECOVER)
            self._cleanup.enter_context(observer.watching())
            self.history.ended = None
            observer.stage = TrialStage.RECOVERY
            deadline = self._clock.now() + watch_s
            with waiting_for("any late harm", watch_s):
                while self._clock.now() < deadline:
                    list(self._driver.pass_time())
                    Prober(observer).check_recovered()
            self._await_recovery(within_s)
            return self.finish()

    def aftershock(self) -> None:
        """Cause an ordinary event after the faults, such as a restart, to reveal hidden damage."""
        run_aftershock(self._observer)

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """Decide a trial's outcome from what was observed, and save and return the result.

        `sticky` says whether damage has outlasted the recovery, and overrides what `recover` found.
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

    def experiment(self) -> None:
        """Experiment to find why a service did not recover, and add any cause to the history.

        That may repair the system, so it must come after the test's last expectation.
        Nothing happens if the test has gone on to other faults, since those may be to blame.
        """
        if not (self._is_judged and self._is_undisturbed()):
            return
        if examiners := self._observer.examiners_of_last_fault():
            with self._cleanup:
                self._move(TrialEvent.EXPERIMENT)
                self._reserve()
                run_experiments(self.history, examiners)

    def explore(
        self, hold: Callable[[], None], *, is_decided: Callable[[], bool], grace_s: float
    ) -> records.Trial:
        """Run one trial of an automatic search for harmful faults, and return its result.

        The search, and not the trial, decides what counts as a failure.
        The faults last while `hold` runs.
        If `is_decided` then says that harm is proven,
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
        """Return a record of an unfinished trial's evidence so far, without a verdict.

        The record is INVALID for the reason `why`.
        """
        doubts = [*self.history.doubts, Doubt(why)]
        return judge_history(msgspec.structs.replace(self._findings().history, doubts=doubts))

    def _findings(self) -> TrialFindings:
        """Analyse the trial's history so far, and return the findings, such as lost data."""
        if not self._is_judged:
            self._observer.fetch_all()
        return TrialFindings(self.history)
