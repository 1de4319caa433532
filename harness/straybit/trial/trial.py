"""One trial as a `with` block, and what a test can expect of it."""

from __future__ import annotations

import sys
from types import FrameType, TracebackType
from typing import NoReturn, Self

import msgspec

from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome, describe_outcome
from straybit.trial.errors import InvalidTrial, TrialFailed, UnknownCheckError
from straybit.trial.phases import LOOK_EVERY_S, Phases
from straybit.trial.record import NO_STATE
from straybit_faults.flip import ToxicAim
from straybit_faults.names import suggest_alternatives

HARMLESS = frozenset(Outcome) - DANGEROUS - {Outcome.INVALID}
"""Outcomes that pass without `expect_outcome`."""
ALARM_S = 20.0
"""Default time limit for an alarm. An alarm about a rate needs a few dozen requests."""


class Trial(Phases):
    """One trial: arm `flips` at the start of a `with` block, send traffic,
    and judge the result at its end.

    In a test, create it with `cluster.trial(flip)`.
    With `drive=False`, the caller sends the traffic.
    With `aftershock`, the trial ends by looking for latent damage.
    `start` is the zero point of the times in the record,
    by default the time at which the flips are armed.
    With `raises=False`, a dangerous outcome does not raise an exception.
    `ended_by` is the type of the exception that ended the `with` block.
    Raises ValueError if there are no flips or two are the same,
    and FlipIdError for an impossible flip.
    """

    ended_by: type[BaseException] | None = None
    alarms: tuple[records.Alarm, ...] = ()
    """The alarms that `expect_alarm` found."""
    _expected: frozenset[Outcome] = frozenset()

    def __enter__(self) -> Self:
        self.begin()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None
    ) -> None:
        self.ended_by = kind
        with self._watching:
            try:
                if kind is None:
                    self.settle()
            finally:
                self.revert()
            if kind is None:
                self.recover()
                if self._aftershock:
                    self.aftershock()
                record = self.finish()
                if self._raises:
                    self._check_end(record)

    def play(self, *, watch_s: float = 0.0) -> records.Trial:
        """Play the whole trial and return its record.

        The system is watched for `watch_s` more seconds.
        """
        with self:
            self.watch(watch_s)
        assert self.record is not None, "a trial that ends without an error has been judged"
        return self.record

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """See Phases; the record also has the expected outcome."""
        self.record = self._add_expected(super().finish(sticky=sticky))
        return self.record

    # -- expectations, for tests -------------------------------------------------------------------

    def expect_detected(self, *, by: str | None = None, within_s: float | None = None) -> None:
        """Check that every flipped message was noticed within `within_s` seconds (default:
        the budget `detected`).

        `by` names a defence, such as `gossip-crc`, or an algorithm, such as `md5`.
        By default, any check counts.
        Raises TrialFailed if it did not, and InvalidTrial if a flip was not delivered.
        Raises UnknownCheckError if the system has no check of that name.
        """
        if by is not None and self._system.checks and by not in self._system.checks:
            raise UnknownCheckError(
                f"there is no check {by!r}; {suggest_alternatives(by, sorted(self._system.checks))}"
            )
        wait_s = self._wait_s("detected") if within_s is None else within_s
        within_s = self.budgets["detected"] if within_s is None else within_s
        if self.record is None and self.wait_delivered(self._system.sent_within_s):
            self.wait_detected(wait_s, by)
        self._require_valid()
        took = self.noticed_after(by)
        if None in took:
            self._fail_undetected(by, within_s)
        worst_s = max(seconds for seconds in took if seconds is not None)
        if worst_s > within_s:
            self._fail_late(
                f"{by or 'it was'} noticed after {worst_s:.2f} s, later than {within_s:g} s",
                came=True,
            )

    def _fail_undetected(self, by: str | None, within_s: float) -> None:
        if by is None:
            self._fail_late(f"nobody noticed a flipped message within {within_s:g} s", came=False)
        others = (
            ", ".join(sorted({detection.name for detection in self._seen.detections()})) or "nobody"
        )
        text = f"{by} did not notice within {within_s:g} s; {others} did"
        if why := self._system.why_blind(by):  # then a busy machine is no excuse
            self._fail(f"{text}\n{why}")
        self._fail_late(text, came=False)

    def expect_alarm(self, *, within_s: float = ALARM_S) -> records.Alarm:
        """Send traffic until the system raises an alarm, and return it.

        Its `culprit` is the service that it names.
        Call this inside the `with` block.
        Raises TrialFailed if there is no alarm within `within_s` seconds.
        """
        if self.record is None and self.wait_delivered(self._system.sent_within_s):
            self._clock.wait_until(self._drive_until_alarm, within_s, every_s=LOOK_EVERY_S)
        self._require_valid()
        if not self.alarms:
            self._fail_late(f"no alarm was raised within {within_s:g} s", came=False)
        return self.alarms[0]

    def _drive_until_alarm(self) -> bool:
        self._seen.drive(self._seen.links[0])
        at_s = round(self._clock.now() - self._course.start, 3)
        self.alarms = tuple(
            records.Alarm(name=name, culprit=who, at_s=at_s) for name, who in self._system.alarms()
        )
        return bool(self.alarms)

    def expect_contained(self) -> None:
        """Check that only the receiver ever held a wrong value, and that no client received one.

        Raises TrialFailed if others did, and names them;
        also if there was damage while a service was down or silent.
        Raises InvalidTrial if the system has no `state` to compare.
        """
        record = self._require_ended()
        if record.reached:
            self._fail(f"the damage spread to {', '.join(record.reached)}: {record.why}")
        if not self._seen.spread.golden:
            raise InvalidTrial(
                self._say(f"INVALID: {NO_STATE}, so nobody knows whether damage spread")
            )
        is_harmed = record.local not in {records.Local.REFUSED, records.Local.IGNORED}
        silent = (name for name in self._course.hung if not self._seen.spread.is_receiver(name))
        if unseen := [
            *(self._course.away if is_harmed else ()),
            *(f"{name} does not answer" for name in silent),
        ]:
            self._fail(f"nobody knows whether the damage spread: {'; '.join(unseen)}")

    def expect_recovered(self, *, within_s: float | None = None) -> None:
        """Check that the system was steady within `within_s` seconds of removing the fault.

        Raises TrialFailed.
        The default is the budget `recovered`.
        If the fault never disturbed the system, the time is 0.
        """
        self._require_ended()
        within_s = self.budgets["recovered"] if within_s is None else within_s
        took_s = self._course.recovered_s
        if took_s is None or took_s > within_s:
            missing = "; ".join(self._course.missing[:3])
            while_s = f" for {self._system.steady_s:g} s" if self._system.steady_s else ""
            seen = f"never steady again{while_s} ({missing})"
            seen = seen if took_s is None else f"steady again after {took_s:.2f} s"
            self._fail_late(
                f"{seen}, expected within {within_s:g} s", came=self._is_within_twice_the_budget
            )

    def expect_outcome(self, *outcomes: Outcome | str) -> None:
        """Check that the trial has one of these outcomes.

        Inside the `with` block, this is checked at the end of the block;
        after the block, it is checked at once.
        A dangerous outcome that nobody names fails the test at its end;
        outside a test, it fails the trial.
        Raises TrialFailed, or InvalidTrial if the trial proves nothing and INVALID was not named.
        Raises UnknownCheckError if there is no outcome of that name.
        """
        known = [*map(str, Outcome)]
        for name in (name for name in outcomes if name not in known):
            raise UnknownCheckError(
                f"there is no outcome {name!r}; {suggest_alternatives(name, known, 'there are')}"
            )
        self._expected = frozenset(map(Outcome, outcomes))
        if self.record is not None:
            (self._unnamed() or {}).pop(self, None)
            self.record = self._add_expected(self.record)
            self._check_outcome(self.record)

    def _add_expected(self, record: records.Trial) -> records.Trial:
        """Return the record with `expected` set:
        to its own outcome if the test named that, else to a named one.
        """
        if not self._expected:
            return record
        expected = record.outcome if record.outcome in self._expected else min(self._expected)
        return msgspec.structs.replace(record, expected=expected)

    def _check_end(self, record: records.Trial) -> None:
        """Check the outcome.

        If a test may still name it, keep the failure for the end of the test.
        """
        unnamed = self._unnamed()
        try:
            self._check_outcome(record)
        except TrialFailed as failure:
            if self._expected or unnamed is None:
                raise
            unnamed[self] = failure.with_traceback(_called_from(sys._getframe(2)))

    def _unnamed(self) -> dict[Trial, TrialFailed] | None:
        return getattr(self._trials, "unnamed", None)

    def _check_outcome(self, record: records.Trial) -> None:
        if record.outcome in (self._expected or HARMLESS):
            return
        self._require_valid()
        fault = (
            "fault"
            if any(isinstance(flip.aim, ToxicAim) for flip in self.flips)
            else "corrupted message"
        )
        subject = f"The {fault}" if len(self.flips) == 1 else f"The {len(self.flips)} {fault}s"
        hint = f"Expected: {' or '.join(sorted(self._expected))}."
        if not self._expected:
            hint = f'If the test is about this, call trial.expect_outcome("{record.outcome}").'
        if record.outcome in DANGEROUS and self._seen.suspects:
            hint += (
                "\nAn earlier flip in the same system may be the cause: "
                f"nobody noticed {self._seen.suspects[-1]}."
            )
        self._fail(
            f"{subject} {describe_outcome(record.outcome, len(self.flips))} ({record.outcome}).\n"
            f"{record.why}\n{hint}"
        )

    def _require_ended(self) -> records.Trial:
        if self.record is None:
            self._fail("this is only known after the trial: call it after the `with` block")
        self._require_valid()
        return self.record

    def _require_valid(self) -> None:
        if why := self._why_invalid():
            raise InvalidTrial(self._say(f"INVALID: {why}"), self._course.replay)

    def _fail_late(self, text: str, *, came: bool) -> NoReturn:
        """Raise TrialFailed, or InvalidTrial if the host may have caused the delay.

        See `_excuse` for `came`.
        """
        if excuse := self._excuse(came=came):
            raise InvalidTrial(self._say(f"INVALID: {excuse}; {text}"), self._course.replay)
        self._fail(text)

    def _fail(self, text: str) -> NoReturn:
        raise TrialFailed(self._say(text), self._course.replay)


def _called_from(frame: FrameType | None) -> TracebackType | None:
    """Return the traceback of an exception that is raised in `frame`."""
    trace: TracebackType | None = None
    while frame is not None:
        trace = TracebackType(trace, frame, frame.f_lasti, frame.f_lineno)
        frame = frame.f_back
    return trace
