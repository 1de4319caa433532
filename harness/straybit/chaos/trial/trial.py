"""One trial as a `with` block, and what a test can expect of it."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType
from typing import NoReturn, Self

import msgspec

from straybit.backends import BackendError
from straybit.chaos.checkers.clients import first_sent_at
from straybit.chaos.checkers.containment import can_see_spread, describe_escapes, describe_unchecked
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.record import outcome_if_logged
from straybit.chaos.checkers.rot import REPAIR, RotFindings
from straybit.chaos.checkers.table import NO_STATE, describe_harm, why_untimed
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.checkers.validity import (
    choose_retry,
    describe_missing_logs,
    excuse_outcome,
    why_invalid,
)
from straybit.chaos.errors import (
    InvalidTrial,
    Retry,
    TrialFailed,
    UnknownCheckError,
    UnsupportedError,
    traceback_from,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.trial.budgets import to_seconds
from straybit.chaos.trial.data_expectations import (
    await_available,
    check_available,
    check_fresh_listings,
    check_fresh_reads,
    check_linearizable,
    check_no_duplicates,
    require_mixed,
    require_workload,
)
from straybit.chaos.trial.phases import POLL_INTERVAL_S, Phases
from straybit.chaos.trial.rot_expectations import (
    check_repaired,
    check_rot_detected,
    with_suggested_checks,
)
from straybit.chaos.trial.wording import describe_undetected, describe_unexpected, find_check
from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

HARMLESS = frozenset(Outcome) - DANGEROUS - {Outcome.INVALID, Outcome.NOTICED}
"""Outcomes that pass without `expect_outcome`, provided that the system recovers."""
ALARM_TIMEOUT_S = 20.0
"""Default time limit for an alarm. An alarm about a rate needs a few dozen requests."""


class AssertedLimit(msgspec.Struct, frozen=True):
    """A time limit that a test asserted. `took_s` is None if the awaited event never came."""

    within_s: float
    took_s: float | None


class Trial(Phases):
    """A `with` block that applies faults, sends traffic, and judges the result at its end.

    In a test, create it with `cluster.trial(flip)`.
    With `drive=False`, the caller sends the traffic.
    If `aftershock` is true, the trial ends by looking for latent damage.
    `start` is the zero point of the times in the record,
    by default the time at which the flips are armed.
    With `raises=False`, harm does not raise an exception.
    With `asserts_recovery=False`, a late recovery on a busy machine does not void the trial.
    A cluster passes a `plan`, a `tracer`, and the `fault_log` and `workloads` of its test.
    With `is_mixed`, those include the mixed workload.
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
    _history_checks: tuple[Callable[[TrialHistory], None], ...] = ()
    _was_available = False
    _early_harm_line = ""

    @property
    def summary(self) -> str:
        """The name of its first fault."""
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
        """Return the harm that was seen before an expectation ended the block without a verdict.

        The test would otherwise run again, and might then pass.
        """
        if not isinstance(error, InvalidTrial) or self._expected or not self._options.raises:
            return None
        findings = TrialFindings(self.history)
        if not (findings.has_wrong_data or findings.crashed) or why_invalid(self._findings()):
            return None
        return TrialFailed(self._with_context(next(describe_harm(findings))), self.history.replay)

    def _keep_evidence(self, error: BaseException) -> None:
        """Record a trial whose block raised, for the report of its test.

        After a failed expectation, the trial runs to its end, to show what the fault did.
        """
        is_in_test = self._deferred_failures() is not None
        if not is_in_test or isinstance(error, KeyboardInterrupt):
            return
        with suppress(Exception):  # nothing may hide the test's own error
            self.unjudged = self.snapshot(f"{type(error).__name__} ended the trial early")
            delivery = TrialFindings(self.history).delivery
            is_delivered = bool(delivery.receipts or self.history.stores) and delivery.is_complete
            if isinstance(error, TrialFailed) and is_delivered:
                self.settle()
                self.recover()
                if self._options.aftershock:
                    self.aftershock()
                self.finish()
                self._add_later_harm(error)

    def _add_later_harm(self, error: TrialFailed) -> None:
        """Begin the message of a failed expectation with any harm that showed later."""
        harm = next(describe_harm(self._findings()), "")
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

    def play_round(self, *, watch_s: float) -> None:
        """Run the whole trial for a storm, which judges the history by itself.

        The data is read back even if a step fails. Raises InvalidTrial if the system is not steady.
        """
        try:
            with self.phases():
                self.begin(require_steady=True)
                try:
                    self.watch(watch_s)
                    self.settle()
                    self.revert(await_effect=True)
                except (
                    InvalidTrial,
                    FlipIdError,
                    BackendError,
                ) as error:  # a node may have crashed
                    self.doubt(getattr(error, "reason", str(error)))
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
        watch_s = self._stretched(seconds)
        if watch_s <= 0:
            return
        if not self._is_judged:
            self._hold(watch_s)
            return
        if not self._is_undisturbed():
            raise UnsupportedError("call trial.watch before the next fault, trial or repair")
        self._check_or_defer(self._resume(watch_s=watch_s))
        if self.recovery_limit_s is not None:
            self._check_recovered(self.recovery_limit_s)
        for check in self._history_checks:
            check(self.history)

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """See Phases; the record also has the expected outcome."""
        self.record = self._with_expected(super().finish(sticky=sticky))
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
        if not self._damages_files:
            self._require_messages("expect_detected")
        if by is not None and not (self._damages_files and by == REPAIR):
            by = find_check(by, self._system.checks)
        if within_s is None:
            within_s = self.budgets["detected"]
            timeout_s = self._timeout_s("detected")
        else:
            within_s = self._stretched(within_s)
            timeout_s = within_s
        self._finish_plan()
        if self._damages_files:
            self._expect_rot_detected(by, within_s)
            if not self.history.links:
                return
        if not self._is_judged and self.wait_delivered(self._system.sent_within_s):
            self._await_detection(timeout_s, by)
        self._require_valid()

        delays = self.noticed_after(by)
        slowest_s = None if None in delays else max(delay or 0.0 for delay in delays)
        self.detection_limits += ((by, AssertedLimit(within_s, slowest_s)),)
        if slowest_s is None:
            self._fail_undetected(by, within_s)
        if slowest_s > within_s:
            subject = f"{by} detected the flip" if by else "the flip was detected"
            receipt = TrialFindings(self.history).detection.receipts[delays.index(slowest_s)]
            self._fail(
                f"{subject} after {slowest_s:.2f} s, expected within {within_s:g} s",
                unless=excuse_delay(
                    self.history, slowest_s, since=receipt.sent or 0.0, limit_s=within_s
                ),
            )

    def _await_detection(self, timeout_s: float, by: str | None) -> None:
        """Wait for the check, and on a busy machine longer, unless harm shows that it failed."""
        deadline = self._observer.deadline(timeout_s)
        while not self.wait_detected(deadline.left_s(), by):
            self.look()
            if self._findings().is_harm_proven or deadline.has_passed():
                return

    def _require_logs(self, by: str | None) -> None:
        """Raise InvalidTrial if a missing log may have had the detection, and nothing is wrong."""
        findings = TrialFindings(self.history)
        if not self.history.missing_logs or findings.has_wrong_data or findings.crashed:
            return
        if missing := self._system.missing_logs(self.history.missing_logs, by):
            self._void(describe_missing_logs("expect_detected", missing), Retry.NEVER)

    def _fail_undetected(self, by: str | None, within_s: float) -> NoReturn:
        self._require_logs(by)
        history = self.history
        findings = TrialFindings(history)
        message = describe_undetected(findings, by, within_s, advice=self._system.check_advice)
        if by is not None and history.receipts:
            reaction = self._system.describe_reaction(by, history.receipts[0])
            message = f"{message}\n{reaction}".rstrip()
        if findings.has_wrong_data or findings.crashed:
            self._early_harm_line = f"{next(describe_harm(findings))}\n"
            message = self._early_harm_line + message
        # In both cases, the flip would not have been rejected, however idle the machine was.
        if by is not None and (reason := self._system.why_blind(by)):
            self._fail(f"{message}\n{reason}")
        if findings.has_wrong_data or findings.crashed:
            self._fail(message)
        waited_s = (history.ended or self._clock.now()) - first_sent_at(history)
        self._fail(
            message,
            unless=excuse_absence(
                history, waited_s, since=first_sent_at(history), limit_s=within_s
            ),
        )

    def _expect_rot_detected(self, by: str | None, within_s: float) -> None:
        self._watch_rot(lambda rot: rot.detected_after_s(by) is not None, within_s)
        findings = self._findings()
        delays = [rot.detected_after_s(by) for rot in findings.rots]
        slowest_s = None if None in delays else max(delay or 0.0 for delay in delays)
        self.detection_limits += ((by, AssertedLimit(within_s, slowest_s)),)
        if slowest_s is None:
            self._require_logs(by)
        check_rot_detected(findings, by, within_s, system=self._system)

    def expect_repaired(self, *, within_s: float | str | None = None) -> None:
        """Check that a node with `BitRot` has the right data on its disk again, and serves it.

        `within_s` counts from the damage. The default is the budget `recovered`.
        Raises TrialFailed, or InvalidTrial if nothing shows that the node has read the damage.
        """
        if not self._damages_files:
            raise UnsupportedError("expect_repaired is about BitRot; use expect_recovered")
        within_s = self.budgets["recovered"] if within_s is None else self._stretched(within_s)
        self._watch_rot(lambda rot: rot.repaired_at is not None, within_s)
        if not self._is_judged:
            self._suggest_checks()
        check_repaired(self._findings(), within_s)

    def _watch_rot(self, is_done: Callable[[RotFindings], bool], timeout_s: float) -> None:
        """Wait for something that a test expects. A finished trial is then judged again."""
        if not self._is_judged:
            self._finish_plan()
            self._rot_watch.wait_until(is_done, timeout_s)
            self.wait_delivered(self._system.sent_within_s)
        elif not all(map(is_done, self._findings().rots)) and self._is_undisturbed():
            with self._observer.watching_machine():
                self._rot_watch.wait_until(is_done, timeout_s)
            self._check_or_defer(self._resume())
        self._require_valid()

    @property
    def rot_receipts(self) -> list[RotReceipt]:
        """The `node`, `path` and `changes` of each `BitRot`.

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
        self._finish_plan()
        within_s = self._stretched(within_s)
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
            self._fail(f"no alarm was raised\n{obstacle}")
        if not self.alarms:
            excuse = excuse_absence(self.history, within_s, since=since, limit_s=within_s)
            self._fail(f"no alarm was raised within {within_s:g} s", unless=excuse)
        return self.alarms[0]

    def _await_alarm(self, within_s: float) -> None:
        due_s = self._clock.now() - self.history.start + within_s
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

    def expect_available(self, *, within_s: float | str) -> None:
        """Check that writes succeed within `within_s` seconds of the fault, and until its end.

        One node that the fault has spared is enough. Call this inside the `with` block.
        Raises TrialFailed, here or at the end of the block.
        """
        self._require_workload("expect_available")
        if self._damages_files:
            raise UnsupportedError(
                "the workload pauses for BitRot, so expect_available cannot tell; use Kill"
            )
        within_s = self._stretched(within_s)
        self.history.available_within_s = within_s
        if not self._is_judged:
            self._finish_plan()
            if not self.wait_delivered(self._system.sent_within_s):
                self._require_valid()
            await_available(self._observer, within_s, meanwhile=self._observe_fault)
        check_available(self.history, within_s, until=self.history.reverted or self._clock.now())
        self._was_available = True

    def expect_fresh_reads(self) -> None:
        """Check that no read missed a write that was acknowledged before the read began.

        With the mixed workload, that includes overwrites and deletes.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if too few reads during the fault could have missed one.
        """
        self._require_workload("expect_fresh_reads")
        self._expect_of_history(check_fresh_reads)

    def expect_fresh_listings(self) -> None:
        """Check the same as `expect_fresh_reads` for each key in the listings of S3.

        This needs `workload="mixed"`.
        """
        self._require_workload("expect_fresh_listings")
        require_mixed(self.history, "expect_fresh_listings")
        self._expect_of_history(check_fresh_listings)

    def expect_linearizable(self) -> None:
        """Check that each key behaved as if every operation took effect at one moment while it ran.

        This needs `workload="mixed"`. Conditional writes count, and listings do not.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial after too few operations or too long a search.
        """
        self._require_workload("expect_linearizable")
        require_mixed(self.history, "expect_linearizable")
        self._expect_of_history(check_linearizable)

    def expect_no_duplicates(self) -> None:
        """Check that `read` never showed a write more often than it does without a fault.

        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if no write met the fault.
        """
        self._require_workload("expect_no_duplicates")
        self._expect_of_history(check_no_duplicates)

    def _expect_of_history(self, check: Callable[[TrialHistory], None]) -> None:
        if self.record is not None:
            check(self.history)
        self._history_checks += (check,)

    def _require_workload(self, method: str) -> None:
        if self._observer.history.unsteady or self.record is not None:
            self._require_valid()
        require_workload(self.history, method)

    def _check_workload(self) -> None:
        """Check what the block has expected of the whole time of the fault."""
        history = self.history
        if self._was_available and history.available_within_s and history.reverted:
            check_available(history, history.available_within_s, until=history.reverted)
        for check in self._history_checks:
            check(history)

    def expect_contained(self) -> None:
        """Check that only the receiver ever held a wrong value, and that no client received one.

        Raises TrialFailed if the damage spread, or if an unreachable service may hide damage.
        Raises InvalidTrial if the system has no `state` or `read` to compare.
        """
        record = self._require_ended()
        findings = self._findings()
        if escape := next(describe_escapes(record, findings), ""):
            self._fail(escape)
        if not can_see_spread(findings):
            raise InvalidTrial(
                self._with_context(f"{NO_STATE}, so cannot tell whether damage spread")
            )
        if unchecked := list(describe_unchecked(record, findings)):
            self._fail(f"cannot tell whether the damage spread: {'; '.join(unchecked)}")

    def expect_recovered(self, *, within_s: float | str | None = None) -> None:
        """Check that the system was steady within `within_s` seconds of the end of each fault.

        The default is the budget `recovered`.
        If the trial has waited less than that in vain, it waits for the rest.
        Raises TrialFailed, or InvalidTrial if the probes cannot tell.
        """
        self._require_ended()
        within_s = self.budgets["recovered"] if within_s is None else self._stretched(within_s)
        self.recovery_limit_s = within_s
        findings = self._findings()
        bounds = findings.recovery
        deadline = self._observer.deadline(within_s, since=bounds.broken_since)
        has_time_left = not deadline.has_passed(bounds.broken_since + bounds.at_least_s)
        may_still_recover = bounds.problems and not findings.lasting_problems and has_time_left
        if may_still_recover and self._is_undisturbed():
            self._check_or_defer(self._resume(within_s=within_s))
        self._check_recovered(within_s)

    def _check_recovered(self, within_s: float) -> None:
        findings = self._findings()
        bounds = findings.recovery
        if findings.has_lost_writes:
            lines = [findings.data_problems[0], *self.history.effects, bounds.problems[0]]
            self._fail("\n".join(dict.fromkeys(lines)))
        verdict = judge_recovery(findings, within_s, steady_s=self._system.steady_s)
        if verdict.is_doubt:
            self._void(verdict.message, verdict.retry)
        if verdict.timing is Timing.MISSED:
            deferred = self._deferred_failures()
            if deferred and self._require_ended().outcome is Outcome.DEGRADED:
                deferred.pop(self, None)  # it is the same failure, which is raised only once
            self._fail("\n".join([verdict.message, *self.history.effects]))
        if reason := why_untimed(self.history):
            self._void(f"{reason}. {self._system.probe_advice}".strip(), Retry.NEVER)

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
        known = [str(outcome) for outcome in Outcome]
        for name in outcomes:
            if name not in known:
                suggestion = suggest_alternatives(name, known, "there are")
                raise UnknownCheckError(f"there is no outcome {name!r}; {suggestion}")
        self._expected = frozenset(map(Outcome, outcomes))
        if self.record is not None:
            if deferred := self._deferred_failures():
                deferred.pop(self, None)
            self.record = self._with_expected(self.record)
            self._check_outcome(self.record)

    def _with_expected(self, record: records.Trial) -> records.Trial:
        """Return the record with `expected` set to an expected outcome, ideally the actual one."""
        if not self._expected:
            return record
        expected = record.outcome if record.outcome in self._expected else min(self._expected)
        return msgspec.structs.replace(record, expected=expected)

    def _check_or_defer(self, record: records.Trial) -> None:
        """Check the outcome, but defer a failure if the test can still call `expect_outcome`."""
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
        return getattr(self._trials, "unnamed", None)

    def _check_outcome(self, record: records.Trial) -> None:
        findings = TrialFindings(self.history)
        if Outcome.DEGRADED in self._expected or self._expected - HARMLESS:
            self._late_harm.forget()
        self._require_known_outcome(record.outcome, findings)
        if record.outcome in self._expected:
            return
        if not self._expected and record.outcome in HARMLESS and not findings.stays_broken:
            return
        self._require_valid()
        message = describe_unexpected(
            record, findings, flips=self.flips, expected=self._expected, suspects=self._suspects
        )
        if record.outcome not in HARMLESS or findings.stays_broken:
            self._fail(message)
        self._fail(message, unless=excuse_outcome(findings, record.outcome, self._expected))

    def _require_known_outcome(self, outcome: Outcome, findings: TrialFindings) -> None:
        """Raise InvalidTrial if a missing log decides whether the outcome is an expected one."""
        missing = self.history.missing_logs
        if not missing or outcome is Outcome.INVALID:
            return
        if (outcome in self._expected) != (outcome_if_logged(findings) in self._expected):
            self._void(describe_missing_logs("expect_outcome", missing), Retry.NEVER)

    def _stretched(self, within_s: float | str) -> float:
        return to_seconds(within_s) * self._system.slow_motion

    def _require_messages(self, method: str) -> None:
        if not any(fault.links for fault in self._faults):
            raise UnsupportedError(
                f"{method} is about changed messages, and {self.summary} changes none; "
                "use expect_recovered or expect_outcome"
            )

    def _require_ended(self) -> records.Trial:
        if self.record is None:
            self._fail("the trial is still running; call this method after the `with` block")
        self._require_valid()
        return self.record

    def _require_valid(self) -> None:
        findings = self._findings()
        if reason := why_invalid(findings):
            self._void(reason, choose_retry(findings))

    def _void(self, reason: str, retry: Retry) -> NoReturn:
        message = self._with_context(reason)
        raise InvalidTrial(message, self.history.replay, retry=retry)

    def _fail(self, message: str, *, unless: str = "") -> NoReturn:
        """Raise TrialFailed, or InvalidTrial if `unless` names a load that explains the failure."""
        if unless:
            self._void(f"{unless}; {message}", Retry.SLOWER)
        message = with_suggested_checks(message, TrialFindings(self.history))
        raise TrialFailed(self._with_context(message), self.history.replay)
