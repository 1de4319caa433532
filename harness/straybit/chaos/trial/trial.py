"""One trial as a `with` block, and what a test can expect of it."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType
from typing import Self

import msgspec
from typing_extensions import override

from straybit.backends import BackendError
from straybit.chaos.checkers.data.catalog import check_workloads
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excuse_absence
from straybit.chaos.checkers.record import make_record
from straybit.chaos.checkers.rot import REPAIR, RotFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.checkers.validity import (
    why_invalid,
)
from straybit.chaos.errors import (
    CommandError,
    InvalidTrial,
    TrialFailed,
    UnsupportedError,
    traceback_from,
)
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.steady import PROBES
from straybit.chaos.trial.acceptance import blame_harm
from straybit.chaos.trial.failures import blaming_harm, fail, with_context
from straybit.chaos.trial.flip_expectations import (
    check_contained,
    check_detected,
    describe_early_harm,
    require_logs,
    slowest_of,
)
from straybit.chaos.trial.messages import POLL_INTERVAL_S
from straybit.chaos.trial.outcome_expectations import (
    HARMLESS,
    check_outcome,
    check_recovered,
    parse_outcomes,
    with_expected,
)
from straybit.chaos.trial.restore_expectation import check_lost_time
from straybit.chaos.trial.rot_expectations import (
    check_repaired,
    check_rot_detected,
)
from straybit.chaos.trial.store_trial import StoreTrial
from straybit.chaos.trial.wording import find_check
from straybit.journal import records
from straybit.outcome import Outcome
from straybit.quoting.excerpts import one_line
from straybit.waiting import waiting_for
from straybit_faults.flip import FlipIdError

ALARM_TIMEOUT_S = 20.0
"""Default time limit for an alarm. An alarm about a rate needs a few dozen requests."""


class AssertedLimit(msgspec.Struct, frozen=True):
    """A time limit that a test asserted, with the time that the awaited event really took.

    `took_s` is None if the event never came.
    """

    within_s: float
    took_s: float | None


class Trial(StoreTrial):
    """A `with` block that applies faults, sends traffic, and judges the result at its end.

    In a test, create it with `cluster.trial(flip)`.
    With `drive=False`, the caller sends the traffic.
    If `aftershock` is true, the trial ends by looking for latent damage.
    `start` is the zero point of the times in the record,
    by default the time at which the flips are armed.
    With `raises=False`, harm does not raise an exception.
    With `asserts_recovery=False`, a late recovery on a busy machine does not void the trial.
    A cluster passes a `plan`, a `tracer`, and the `fault_log` and `workloads` of its test.
    `workload` names more of these, as for `cluster.trial`.
    `ended_by` is the type of the exception that ended the `with` block.
    Raises ValueError if there are no flips or two are the same,
    and FlipIdError for an impossible flip.
    """

    ended_by: type[BaseException] | None = None
    alarms: tuple[records.Alarm, ...] = ()
    """The alarms that `expect_alarm` found."""
    detection_limits: tuple[tuple[str | None, AssertedLimit], ...] = ()
    """The check and the limit of each call of `expect_detected`."""
    alarm_limit: AssertedLimit | None = None
    """The limit of `expect_alarm`, counted from the start of the trial."""
    recovery_limit_s: float | None = None
    """The limit of `expect_recovered`."""
    unjudged: records.Trial | None = None
    """The evidence of a test's trial that an exception ended, as an INVALID record."""
    _expected: frozenset[Outcome] = frozenset()
    _early_harm_line = ""

    @property
    def summary(self) -> str:
        """The name of the trial's first fault."""
        return next(iter(self.faults), "the workload alone")

    def __enter__(self) -> Self:
        self.begin()
        return self

    def __exit__(
        self,
        error_type: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.ended_by = error_type
        with self._cleanup:
            try:
                if error_type is None:
                    self.settle()
                    self._confirm_available()
                    self.revert(await_effect=True)
            finally:
                self.revert()
            if error is not None:
                failure = self._failure_behind(error)
                self._keep_evidence(failure or error)
                if failure is not None:
                    raise failure.with_traceback(traceback) from None
                return
            self.recover()
            if self._options.aftershock:
                self.aftershock()
            self._check_or_defer(self.finish())
            self._check_workload()

    def _failure_behind(self, error: BaseException) -> TrialFailed | None:
        """Return a failure to raise instead of InvalidTrial if wrong data or a crash was seen.

        Otherwise, the test would be repeated for lack of a verdict, and might then pass.
        """
        if not isinstance(error, InvalidTrial) or self._expected or not self._options.raises:
            return None
        findings = TrialFindings(self.history)
        if not (findings.has_wrong_data or findings.crashed) or why_invalid(self._findings()):
            return None
        return TrialFailed(
            with_context(self.history, next(describe_harm(findings))), self.history.replay
        )

    def _keep_evidence(self, error: BaseException) -> None:
        """Record a trial whose `with` block raised an exception, for the report of its test.

        After a failed expectation, the trial runs to its end, to show what the fault did.
        """
        is_in_test = self._deferred_failures() is not None
        if not is_in_test or isinstance(error, KeyboardInterrupt):
            return
        with suppress(Exception):  # nothing may hide the test's own error
            self.unjudged = self.snapshot(f"{type(error).__name__} ended the trial early")
            delivery = TrialFindings(self.history).delivery
            is_delivered = (
                bool(delivery.receipts or check_workloads(self.history)) and delivery.is_complete
            )
            if isinstance(error, TrialFailed) and is_delivered:
                self.settle()
                self.recover()
                if self._options.aftershock:
                    self.aftershock()
                self.finish()
                self._add_later_harm(error)

    def _add_later_harm(self, error: TrialFailed) -> None:
        """Add harm that a trial found after an expectation had failed to that failure's message."""
        harm = next(describe_harm(self._findings()), "")
        if self._findings().has_wrong_data and not isinstance(error, CommandError):
            blame_harm(error, self.history)
        if harm not in str(error):
            message = str(error).removeprefix(self._early_harm_line)  # its counts are out of date
            error.args = (f"{harm}\n{message}",)

    def play(self, *, watch_s: float = 0.0) -> records.Trial:
        """Run the whole trial and return its record.

        The system is watched for `watch_s` more seconds.
        """
        with self:
            self.watch(watch_s)
        assert self.record is not None, "a trial that ends without an error has been judged"
        return self.record

    def play_round(
        self,
        *,
        watch_s: float,
        steady_rounds: int = PROBES,
        may_end: Callable[[], bool] = lambda: False,
    ) -> None:
        """Run this trial from start to end as one round of a storm, which gives the verdict.

        A timed fault ends early once `may_end` returns true.
        `steady_rounds` good probes in a row are enough for a recovery.
        The data is read back even if a fault fails.
        Raises InvalidTrial if the system is not steady.
        """
        self._subject.steady_rounds = min(steady_rounds, self._subject.steady_rounds)
        try:
            with self.phases():
                self.begin(require_steady=True)
                try:
                    self.watch(watch_s)
                    self._driver.finish_plan(may_end=may_end)
                    self.settle()
                    self.revert(await_effect=True)
                except (
                    InvalidTrial,
                    FlipIdError,
                    BackendError,
                ) as error:  # a node may have crashed
                    reason = "" if isinstance(error, FlipIdError) else error.reason
                    self.doubt(reason or str(error))
                    self.revert()
                self.recover()
                self.finish()
        except BaseException as error:
            self.ended_by = type(error)
            raise

    def watch(self, seconds: float | str) -> None:
        """Observe the system for this long.

        Inside the `with` block, the faults are held, from the time when every flip is delivered.
        After the block, this looks for a relapse or late damage, and judges the trial again.
        """
        watch_s = self._in_slow_motion(seconds)
        if watch_s <= 0:
            return
        if not self._is_judged:
            self._driver.hold(watch_s)
            return
        if not self._is_undisturbed():
            raise UnsupportedError("call trial.watch before the next fault, trial or repair")
        self._check_or_defer(self._resume(watch_s=watch_s))
        if self.recovery_limit_s is not None:
            self._check_recovered(self.recovery_limit_s)
        self._check_promises()

    @override
    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """Judge the trial, and return its record, with the test's expected outcome filled in."""
        self.record = with_expected(super().finish(sticky=sticky), self._expected)
        self._suggest_checks()
        return self.record

    def _suggest_checks(self) -> None:
        self.history.suggested_checks = tuple(self._system.suggest_checks(self.history))

    # -- expectations, for tests -------------------------------------------------------------------

    def expect_detected(
        self, *, by: str | None = None, within_s: float | str | None = None
    ) -> None:
        """Check that every flipped message or damaged file was detected within `within_s` seconds.

        The time can also be text, such as `"10ms"`. The default is the budget `detected`.
        `by` names a defence, such as `gossip-crc`, or an algorithm, such as `md5`.
        By default, any check counts.
        Raises TrialFailed if a message was missed, and InvalidTrial if a flip was not delivered.
        Raises UnknownCheckError if the system has no check of that name.
        """
        if not self._steps.damages_files:
            self._require_messages("expect_detected")
        if by is not None and not (self._steps.damages_files and by == REPAIR):
            by = find_check(by, self._system.checks)
        if within_s is None:
            within_s = self.budgets["detected"]
            timeout_s = self._timeout_s("detected")
        else:
            within_s = self._in_slow_motion(within_s)
            timeout_s = within_s
        self._driver.finish_plan()
        if self._steps.damages_files:
            self._expect_rot_detected(by, within_s)
            if not self.history.links:
                return
        if not self._is_judged and self.wait_delivered(self._system.sent_within_s):
            self._await_detection(timeout_s, by)
        self._require_valid()

        slowest_s = slowest_of(self.noticed_after(by))
        self.detection_limits += ((by, AssertedLimit(within_s, slowest_s)),)
        findings = TrialFindings(self.history)
        if slowest_s is None:
            self._early_harm_line = describe_early_harm(findings)
        until = self.history.ended or self._clock.now()
        check_detected(findings, by, within_s, system=self._system, until=until)

    def _await_detection(self, timeout_s: float, by: str | None) -> None:
        """Wait until the check `by` detects the fault, harm is proven, or the time is up.

        On a busy machine, the wait is longer.
        """
        deadline = self._observer.deadline(timeout_s)
        while not self.wait_detected(deadline.left_s(), by):
            self.look()
            if self._findings().is_harm_proven or deadline.has_passed():
                return

    def _expect_rot_detected(self, by: str | None, within_s: float) -> None:
        self._watch_rot(lambda rot: rot.detected_after_s(by) is not None, within_s)
        findings = self._findings()
        slowest_s = slowest_of([rot.detected_after_s(by) for rot in findings.rots])
        self.detection_limits += ((by, AssertedLimit(within_s, slowest_s)),)
        if slowest_s is None:
            require_logs(findings, by, system=self._system)
        check_rot_detected(findings, by, within_s, system=self._system)

    def expect_repaired(self, *, within_s: float | str | None = None) -> None:
        """Check that a node with `BitRot` has the right data on its disk again, and serves it.

        `within_s` counts from the damage. The default is the budget `recovered`.
        Raises TrialFailed, or InvalidTrial if nothing shows that the node has read the damage.
        """
        if not self._steps.damages_files:
            raise UnsupportedError("expect_repaired is about BitRot; use expect_recovered")
        within_s = self.budgets["recovered"] if within_s is None else self._in_slow_motion(within_s)
        self._watch_rot(lambda rot: rot.repaired_at is not None, within_s)
        if not self._is_judged:
            self._suggest_checks()
        check_repaired(self._findings(), within_s)

    def _watch_rot(self, is_done: Callable[[RotFindings], bool], timeout_s: float) -> None:
        """Probe and read each node with bit rot until `is_done` says so, or the time is up.

        If the trial has already finished, it is then judged again.
        """
        if not self._is_judged:
            self._driver.finish_plan()
            self._rot_watch.wait_until(is_done, timeout_s)
            self.wait_delivered(self._system.sent_within_s)
        elif not all(map(is_done, self._findings().rots)) and self._is_undisturbed():
            with self._observer.watching_machine():
                self._rot_watch.wait_until(is_done, timeout_s)
            self._check_or_defer(self._resume())
        self._require_valid()

    @property
    def rot_receipts(self) -> list[RotReceipt]:
        """The receipt of each bit rot fault of the trial, with its `node`, `path` and `changes`.

        A change has an `offset`, and the bytes `before` and `after` in hexadecimal.
        """
        return [rot.receipt for rot in self.history.rot]

    def expect_alarm(self, *, within_s: float | str = ALARM_TIMEOUT_S) -> records.Alarm:
        """Send traffic until the system raises an alarm, and return it.

        The alarm's `culprit` is the service that it blames.
        Call this inside the `with` block.
        Raises TrialFailed if there is no alarm within `within_s` seconds.
        """
        self._require_messages("expect_alarm")
        self._driver.finish_plan()
        within_s = self._in_slow_motion(within_s)
        obstacle = self._system.why_no_alarm()
        since = self.history.start
        if not self._is_judged and self.wait_delivered(self._system.sent_within_s):
            if obstacle:
                self.wait_felt(self._timeout_s("detected"))
            else:
                since = self._clock.now()
                self._await_alarm(within_s)
        self._require_valid()
        if obstacle:
            fail(self.history, f"no alarm was raised\n{obstacle}")
        if not self.alarms:
            excuse = excuse_absence(self.history, within_s, since=since, limit_s=within_s)
            fail(self.history, f"no alarm was raised within {within_s:g} s", unless=excuse)
        return self.alarms[0]

    def _await_alarm(self, within_s: float) -> None:
        due_s = self._clock.now() - self.history.start + within_s
        with waiting_for("an alarm", within_s):
            self._clock.wait_until(self._drive_until_alarm, within_s, every_s=POLL_INTERVAL_S)
        self.alarm_limit = AssertedLimit(due_s, self.alarms[0].at_s if self.alarms else None)

    def _drive_until_alarm(self) -> bool:
        self._observer.drive(self.history.links[0])
        at_s = round(self._clock.now() - self.history.start, 3)
        self.alarms = tuple(
            records.Alarm(name=name, culprit=culprit, at_s=at_s)
            for name, culprit in self._system.alarms()
        )
        return bool(self.alarms)

    def expect_contained(self) -> None:
        """Check that only the receiver ever held a wrong value, and that no client received one.

        Raises TrialFailed if the damage spread, or if an unreachable service may hide damage.
        Raises InvalidTrial if the system has no `state` or `read` to compare.
        """
        with blaming_harm(self.history):
            check_contained(self._require_ended(), self._findings())

    def expect_recovered(self, *, within_s: float | str | None = None) -> None:
        """Check that the system was steady within `within_s` seconds of the end of each fault.

        The default is the budget `recovered`.
        If the trial has waited less than that in vain, it waits for the rest.
        Raises TrialFailed, or InvalidTrial if the probes cannot tell.
        """
        self._require_ended()
        within_s = self.budgets["recovered"] if within_s is None else self._in_slow_motion(within_s)
        self.recovery_limit_s = within_s
        if self._may_still_recover(within_s):
            self._check_or_defer(self._resume(within_s=within_s))
        self._check_recovered(within_s)

    def _may_still_recover(self, within_s: float) -> bool:
        findings = self._findings()
        bounds = findings.recovery
        deadline = self._observer.deadline(within_s, since=bounds.broken_since)
        has_time_left = not deadline.has_passed(bounds.broken_since + bounds.at_least_s)
        is_hopeless = findings.lasting_problems or self.history.dead or self.history.without_topic
        # The audit has settled any harm to the user's own data, and no later one reads it again.
        settled = map(one_line, OwnDataFindings(self.history).harm)
        may_pass = bool(set(bounds.problems).difference(settled))
        return may_pass and not is_hopeless and has_time_left and self._is_undisturbed()

    def expect_restored(
        self, *, within_s: float | str | None = None, lost_at_most_s: float | str | None = None
    ) -> None:
        """Check that the restore of a `Disaster` was right, and the store works again.

        `within_s` is as for `expect_recovered`, and counts from the beginning of the restore.
        `lost_at_most_s` limits the seconds of writes that it may lose, as with an archived log.
        Raises TrialFailed, or InvalidTrial if the trial cannot tell.
        """
        self._require_ended()
        if not self.history.has_restore:
            raise UnsupportedError("expect_restored is about a Disaster; use expect_recovered")
        if within_s is not None:  # the usual budget is not meant for a restore
            self.budgets["recovered"] = self._in_slow_motion(within_s)
            if not self._may_still_recover(self.budgets["recovered"]):  # or the wait judges anew
                self.record = with_expected(make_record(self._findings()), self._expected)
        self.expect_recovered()
        if lost_at_most_s is not None:
            check_lost_time(self.history, self._in_slow_motion(lost_at_most_s))

    def _check_recovered(self, within_s: float) -> None:
        try:
            check_recovered(self._findings(), within_s, system=self._system)
        except TrialFailed as failure:
            blame_harm(failure, self.history, limit_s=within_s)
            deferred = self._deferred_failures()
            if deferred and self._require_ended().outcome is Outcome.DEGRADED:
                deferred.pop(self, None)  # it is the same failure, which is raised only once
            raise

    def expect_outcome(self, *outcomes: Outcome | str) -> None:
        """Check that the trial has one of these outcomes.

        Inside the `with` block, this is checked at the end of the block;
        after the block, it is checked at once.
        Harm that was not expected fails the test at its end: wrong or lost data, a crash, a hang,
        or a system that does not recover, which is DEGRADED.
        Outside a test, it fails at the end of the `with` block.
        Raises TrialFailed, or InvalidTrial if the trial proves nothing and that was not expected.
        Raises UnknownCheckError if there is no outcome of that name.
        """
        self._expected = parse_outcomes(outcomes)
        if self.record is not None:
            if deferred := self._deferred_failures():
                deferred.pop(self, None)
            self.record = with_expected(self.record, self._expected)
            self._check_outcome(self.record)

    def _check_or_defer(self, record: records.Trial) -> None:
        """Check that a trial's outcome is as expected, but defer a failure to the test's end.

        Until then, the test can still declare that outcome with `expect_outcome`.
        If it has already named other outcomes, or there is no test, the failure is raised at once.
        """
        if not self._options.raises:
            return
        deferred = self._deferred_failures()
        if deferred:
            deferred.pop(self, None)
        try:
            self._check_outcome(record)
        except TrialFailed as failure:
            if self._expected or deferred is None:
                raise
            with_block = sys._getframe(2)  # the test's own line
            deferred[self] = failure.with_traceback(traceback_from(with_block))

    def _deferred_failures(self) -> dict[Trial, TrialFailed] | None:
        return self._trials.unnamed if self._trials else None

    def _check_outcome(self, record: records.Trial) -> None:
        if Outcome.DEGRADED in self._expected or self._expected - HARMLESS:
            self._late_harm.forget()
        findings = TrialFindings(self.history)
        with blaming_harm(self.history):
            check_outcome(
                record,
                findings,
                expected=self._expected,
                flips=self.flips,
                suspects=self._suspects,
                gets_advice=self._trials is not None and self._trials.gives_advice,
            )

    def _require_messages(self, method: str) -> None:
        if not any(fault.links for fault in self._steps.faults):
            raise UnsupportedError(
                f"{method} is about changed messages, and {self.summary} changes none; "
                "use expect_recovered or expect_outcome"
            )

    def _require_ended(self) -> records.Trial:
        if self.record is None:
            fail(
                self.history, "the trial is still running; call this method after the `with` block"
            )
        self._require_valid()
        return self.record
