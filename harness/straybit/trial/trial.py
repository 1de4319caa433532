"""One trial as a `with` block, and what a test can expect of it."""

from __future__ import annotations

import sys
from collections.abc import Collection
from contextlib import suppress
from types import FrameType, TracebackType
from typing import NoReturn, Self

import msgspec

from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome, describe_outcome
from straybit.trial.answers import is_misled
from straybit.trial.errors import (
    InvalidTrial,
    Retry,
    TrialFailed,
    UnknownCheckError,
    UnsupportedError,
)
from straybit.trial.phases import POLL_INTERVAL_S, Phases
from straybit.trial.record import NO_STATE
from straybit.trial.recovery import to_seconds
from straybit_faults.flip import ToxicAim
from straybit_faults.names import suggest_alternatives

HARMLESS = frozenset(Outcome) - DANGEROUS - {Outcome.INVALID}
"""Outcomes that pass without `expect_outcome`."""
ALARM_TIMEOUT_S = 20.0
"""Default time limit for an alarm. An alarm about a rate needs a few dozen requests."""


class AssertedLimit(msgspec.Struct, frozen=True):
    """A time limit that a test asserted. `took_s` is None if the awaited event never came."""

    within_s: float
    took_s: float | None


class Trial(Phases):
    """A `with` block that arms `flips`, sends traffic, and judges the result at its end.

    In a test, create it with `cluster.trial(flip)`.
    With `drive=False`, the caller sends the traffic.
    If `aftershock` is true, the trial ends by looking for latent damage.
    `start` is the zero point of the times in the record,
    by default the time at which the flips are armed.
    With `raises=False`, a dangerous outcome does not raise an exception.
    With `asserts_recovery=False`, a late recovery on a busy machine does not void a detection.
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
                self._keep_evidence(error)
                return
            self.recover()
            if self._options.aftershock:
                self.aftershock()
            record = self.finish()
            if self._options.raises:
                self._check_or_defer(record)

    def _keep_evidence(self, error: BaseException) -> None:
        """Record a trial whose block raised, for the report of its test.

        After a failed expectation, the trial runs to its end, to show what the fault did.
        """
        is_in_test = self._deferred_failures() is not None
        if not is_in_test or isinstance(error, KeyboardInterrupt):
            return
        with suppress(Exception):  # nothing may hide the test's own error
            self.unjudged = self.snapshot(f"{type(error).__name__} ended the trial early")
            is_delivered = bool(self.flips) and self._collector.delivery.is_complete
            if isinstance(error, TrialFailed) and is_delivered:
                self.settle()
                self.recover()
                if self._options.aftershock:
                    self.aftershock()
                self.finish()

    def play(self, *, watch_s: float = 0.0) -> records.Trial:
        """Run the whole trial and return its record.

        The system is watched for `watch_s` more seconds.
        """
        with self:
            self.watch(watch_s)
        assert self.record is not None, "a trial that ends without an error has been judged"
        return self.record

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """See Phases; the record also has the expected outcome."""
        self.record = self._with_expected(super().finish(sticky=sticky))
        return self.record

    # -- expectations, for tests -------------------------------------------------------------------

    def expect_detected(
        self, *, by: str | None = None, within_s: float | str | None = None
    ) -> None:
        """Check that every flipped message was detected within `within_s` seconds.

        The time can also be text, such as `"10ms"`. The default is the budget `detected`.
        `by` names a defence, such as `gossip-crc`, or an algorithm, such as `md5`.
        By default, any check counts.
        Raises TrialFailed if a message was missed, and InvalidTrial if a flip was not delivered.
        Raises UnknownCheckError if the system has no check of that name.
        """
        self._require_flips("expect_detected")
        if by is not None:
            by = _find_check(by, self._system.checks)
        if within_s is None:
            within_s = self.budgets["detected"]
            timeout_s = self._timeout_s("detected")
        else:
            within_s = self._stretched(within_s)
            timeout_s = within_s
        if self.record is None and self.wait_delivered(self._system.sent_within_s):
            self.wait_detected(timeout_s, by)
        self._require_valid()

        delays = self.noticed_after(by)
        slowest_s = None if None in delays else max(delay or 0.0 for delay in delays)
        self.detection_limits += ((by, AssertedLimit(within_s, slowest_s)),)
        if slowest_s is None:
            self._fail_undetected(by, within_s)
        if slowest_s > within_s:
            subject = f"{by} detected the flip" if by else "the flip was detected"
            self._fail_time_limit(
                f"{subject} after {slowest_s:.2f} s, expected within {within_s:g} s",
                merely_late=True,
            )

    def _fail_undetected(self, by: str | None, within_s: float) -> NoReturn:
        message = self._describe_undetected(by, within_s)
        # In both cases, the flip would not have been rejected, however idle the machine was.
        if by is not None and (reason := self._system.why_blind(by)):
            self._fail(f"{message}\n{reason}")
        if not self._system.is_own and (harm := self._describe_harm()):
            self._fail(f"{message}\n{harm}")
        self._fail_time_limit(message, merely_late=False)

    def _describe_harm(self) -> str:
        if self.record is None:
            self.look()
        for answer in filter(is_misled, self._collector.answers):
            return f"{answer.request} {answer.wrong}".strip()
        return self._collector.spread.example()

    def _describe_undetected(self, by: str | None, within_s: float) -> str:
        if by is None:
            return f"a flipped message was not detected within {within_s:g} s"
        receipts = self._collector.delivery.receipts
        delays = self._collector.noticed_after(by)
        missed = [receipt for receipt, delay in zip(receipts, delays, strict=True) if delay is None]
        if len(missed) < len(receipts):
            first = missed[0].identity or missed[0].flip or f"a message on {missed[0].proxy}"
            return (
                f"{by} missed {len(missed)} of {len(receipts)} corrupted messages "
                f"within {within_s:g} s; the first was {first}"
            )
        other_checks = sorted({detection.name for detection in self._collector.detections()})
        others = ", ".join(other_checks) or "no other check"
        message = f"{by} did not notice within {within_s:g} s; {others} did"
        if advice := self._system.check_advice.get(by):
            message += f"\n{advice}"
        return message

    def expect_alarm(self, *, within_s: float | str = ALARM_TIMEOUT_S) -> records.Alarm:
        """Send traffic until the system raises an alarm, and return it.

        The alarm's `culprit` is the service that it blames.
        Call this inside the `with` block.
        Raises TrialFailed if there is no alarm within `within_s` seconds.
        """
        self._require_flips("expect_alarm")
        if not self._system.is_own:
            raise UnsupportedError(
                "only the model of S3 has alarms; use expect_detected(by=NAME) for your own checks"
            )
        within_s = self._stretched(within_s)
        obstacle = self._system.why_no_alarm()
        if self.record is None and self.wait_delivered(self._system.sent_within_s):
            if obstacle:
                self.wait_felt(self._timeout_s("detected"))
            else:
                self._await_alarm(within_s)
        self._require_valid()
        if obstacle:
            self._fail(f"no alarm was raised\n{obstacle}")
        if not self.alarms:
            self._fail_time_limit(f"no alarm was raised within {within_s:g} s", merely_late=False)
        return self.alarms[0]

    def _await_alarm(self, within_s: float) -> None:
        due_s = self._clock.now() - self._state.start + within_s
        self._clock.wait_until(self._drive_until_alarm, within_s, every_s=POLL_INTERVAL_S)
        self.alarm_limit = AssertedLimit(due_s, self.alarms[0].at_s if self.alarms else None)

    def _drive_until_alarm(self) -> bool:
        self._collector.answers.drive(self._collector.delivery.links[0])
        at_s = round(self._clock.now() - self._state.start, 3)
        self.alarms = tuple(
            records.Alarm(name=name, culprit=culprit, at_s=at_s)
            for name, culprit in self._system.alarms()
        )
        return bool(self.alarms)

    def expect_contained(self) -> None:
        """Check that only the receiver ever held a wrong value, and that no client received one.

        Raises TrialFailed if the damage spread, or if an unreachable service may hide damage.
        Raises InvalidTrial if the system has no `state` to compare.
        """
        record = self._require_ended()
        if record.reached:
            self._fail(f"the damage spread to {', '.join(record.reached)}: {record.why}")
        if damage := self._collector.damage_handed_on():
            self._fail(f"the damage did not stay with its receiver: {damage[0]}")
        if not self._collector.spread.baseline:
            raise InvalidTrial(
                self._with_context(f"INVALID: {NO_STATE}, so cannot tell whether damage spread")
            )
        unchecked: list[str] = []
        receiver_was_harmed = record.local not in {records.Local.REFUSED, records.Local.IGNORED}
        if receiver_was_harmed:
            unchecked += self._state.away
        for service in self._state.hung:
            if not self._collector.spread.is_receiver(service):
                unchecked.append(f"{service} does not answer")
        if unchecked:
            self._fail(f"cannot tell whether the damage spread: {'; '.join(unchecked)}")

    def expect_recovered(self, *, within_s: float | str | None = None) -> None:
        """Check that the system was steady within `within_s` seconds of the end of each fault.

        The default is the budget `recovered`.
        A system that the fault never disturbed has recovered after 0 seconds.
        Raises TrialFailed, or InvalidTrial if the trial could not observe the recovery.
        """
        self._require_ended()
        within_s = self.budgets["recovered"] if within_s is None else self._stretched(within_s)
        self.recovery_limit_s = within_s
        took_s = self._state.recovered_s
        if took_s is None:
            result = "did not recover"
            if self._system.steady_s:
                result += f" and stay steady for {self._system.steady_s:g} s"
            result += f" ({self._state.describe_problems()})"
        elif took_s > within_s:
            result = f"recovered after {took_s:.2f} s"
        else:
            self._require_timed(within_s)
            return
        self._fail_time_limit(
            f"{result}, expected within {within_s:g} s",
            merely_late=self._state.recovered_within_twice_the_budget,
        )

    def _require_timed(self, within_s: float) -> None:
        """Raise InvalidTrial unless the system was seen to recover from every fault in time."""
        state = self._state
        if state.why_untimed:
            raise InvalidTrial(f"INVALID: {state.why_untimed}")
        at_most_s = state.recovered_at_most_s
        if state.earlier_end is not None and at_most_s is not None and at_most_s > within_s:
            raise InvalidTrial(
                f"INVALID: the system was first seen to work {at_most_s:.2f} s after "
                f"{state.earlier_end.fault} ended, expected within {within_s:g} s. "
                "A trial probes only after its block. To time that fault exactly, "
                "use cluster.expect_recovery, or a trial of its own, as in cluster.trial(Kill(...))"
            )

    def expect_outcome(self, *outcomes: Outcome | str) -> None:
        """Check that the trial has one of these outcomes.

        Inside the `with` block, this is checked at the end of the block;
        after the block, it is checked at once.
        A dangerous outcome that was not expected fails the test at its end.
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
        deferred = self._deferred_failures()
        try:
            self._check_outcome(record)
        except TrialFailed as failure:
            if self._expected or deferred is None:
                raise
            with_block = sys._getframe(2)  # the caller of `__exit__`
            deferred[self] = failure.with_traceback(_traceback_from(with_block))

    def _deferred_failures(self) -> dict[Trial, TrialFailed] | None:
        return getattr(self._trials, "unnamed", None)

    def _check_outcome(self, record: records.Trial) -> None:
        if record.outcome in (self._expected or HARMLESS):
            return
        self._require_valid()
        count = len(self.faults)
        has_toxic = any(isinstance(flip.aim, ToxicAim) for flip in self.flips)
        noun = "fault" if has_toxic or record.host_faults else "corrupted message"
        subject = f"The {noun}" if count == 1 else f"The {count} {noun}s"
        lines = [
            f"{subject} {describe_outcome(record.outcome, count)} ({record.outcome}).",
            record.why,
        ]
        if self._expected:
            labels = sorted(outcome.label for outcome in self._expected)
            lines.append(f"Expected: {' or '.join(labels)}.")
        else:
            call = f'trial.expect_outcome("{record.outcome}")'
            lines.append(f"If this outcome is expected, call {call}.")
        earlier_flips = self._collector.earlier_unnoticed_flips
        if record.outcome in DANGEROUS and earlier_flips:
            lines.append(
                f"Earlier on the same system, nobody noticed {earlier_flips[-1]}. "
                "To rule that flip out, run this trial alone."
            )
        if self._depends_on_timing(record.outcome):
            self._fail_time_limit("\n".join(lines), merely_late=bool(self._state.excused_by))
        self._fail("\n".join(lines))

    def _depends_on_timing(self, outcome: Outcome) -> bool:
        """Return whether an idle machine could have given the expected outcome instead."""
        if outcome is Outcome.DEGRADED:
            return bool(self._collector.lost_requests)
        could_be_degraded = outcome is Outcome.DETECTED and bool(self._state.excused_by)
        return could_be_degraded and Outcome.DEGRADED in self._expected

    def _stretched(self, within_s: float | str) -> float:
        return to_seconds(within_s) * self._system.slow_motion

    def _require_flips(self, method: str) -> None:
        if not self.flips:
            raise UnsupportedError(
                f"{method} is about changed messages, and {self.faults[0]} changes none; "
                "use expect_recovered or expect_outcome"
            )

    def _require_ended(self) -> records.Trial:
        if self.record is None:
            self._fail("the trial is still running; call this method after the `with` block")
        self._require_valid()
        return self.record

    def _require_valid(self) -> None:
        if reason := self._validity.why_invalid():
            self._void(reason, self._validity.retry())

    def _fail_time_limit(self, message: str, *, merely_late: bool) -> NoReturn:
        """Raise TrialFailed for a timeout, or InvalidTrial if the machine may be to blame.

        `merely_late` means that the awaited event did happen.
        """
        if cause := self._validity.explain_delay(merely_late=merely_late):
            self._void(f"{cause}; {message}", Retry.SLOWER)
        self._fail(message)

    def _void(self, reason: str, retry: Retry) -> NoReturn:
        message = self._with_context(f"INVALID: {reason}")
        raise InvalidTrial(message, self._state.replay, retry=retry)

    def _fail(self, message: str) -> NoReturn:
        raise TrialFailed(self._with_context(message), self._state.replay)


def _find_check(name: str, checks: Collection[str]) -> str:
    """Return the system's spelling of a check's name. Raises UnknownCheckError.

    A system that lists no checks accepts any name.
    """
    if not checks or name in checks:
        return name
    if name.lower() in checks:
        return name.lower()
    known = sorted(checks)
    containing = [check for check in known if name.lower() in check]
    if len(containing) > 1:
        choices = " or ".join(map(repr, containing))
        suggestion = f"did you mean {choices}? It has {', '.join(known)}"
    else:
        suggestion = suggest_alternatives(name, known)
    raise UnknownCheckError(
        f"there is no check {name!r}; {suggestion}\n"
        "To add a check of your own nodes, name it in `checks` of x-straybit, or of your System."
    )


def _traceback_from(frame: FrameType | None) -> TracebackType | None:
    """Return the traceback of an exception that is raised in `frame`."""
    trace: TracebackType | None = None
    while frame is not None:
        trace = TracebackType(trace, frame, frame.f_lasti, frame.f_lineno)
        frame = frame.f_back
    return trace
