"""The block of `expect_recovery`: a trial whose faults the test applies and repairs by itself."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.checkers.validity import host_problems, why_invalid
from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed
from straybit.chaos.history.records import RecoveryStart
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import Prober
from straybit.journal.records import Recovery


class Repair:
    """Measures how long a system takes to recover after a test has repaired its own faults.

    The `extra` probes must pass, too.
    With `is_in_trial`, a surrounding trial collects the system's error reports and judges any harm.
    `began` and `ended` are the times of the `with` block that makes the repair.
    `recovery` is set if the recovery time has a verdict.
    """

    def __init__(
        self, observer: Observer, extra: Sequence[HealthProbe] = (), *, is_in_trial: bool = False
    ) -> None:
        self.history = observer.history
        self.began: float | None = None
        self.ended: float | None = None
        self.recovery: Recovery | None = None
        self._observer = observer
        self._prober = Prober(observer, extra)
        self._is_in_trial = is_in_trial

    @contextmanager
    def timed(self, fault_ended: Callable[[], float | None] = lambda: None) -> Iterator[None]:
        """Time the recovery after the `with` block in which a test repairs the system.

        The time counts from the start of the block,
        or from what `fault_ended` returns if that is earlier.
        Raises TrialFailed for any harm, and if the system recovers too late or not at all.
        Raises InvalidTrial if nothing is wrong before the block, or if the time has no verdict.
        """
        observer = self._observer
        clock = observer.subject.clock
        problem = self._await_symptom()
        with observer.watching():
            self.began = clock.now()
            yield
            self.ended = clock.now()
            ended_at = fault_ended()
            since = self.began if ended_at is None else min(self.began, ended_at)
            self.history.recovery = RecoveryStart(began=since, ended=self.ended)
            findings = self._observe_recovery()
        self._judge(findings, problem)

    def _await_symptom(self) -> str:
        if problem := self._prober.await_symptom():
            return problem
        self._observer.fetch_conditions()
        if harm := self._describe_harm(TrialFindings(self.history)):
            raise TrialFailed(harm)
        advice = self._observer.subject.system.probe_advice
        reason = f"so there is no recovery to measure. {advice}".strip()
        raise InvalidTrial(
            f"no probe noticed a problem within {self._prober.symptom_timeout_s:g} s, "
            f"{reason} Also check that the fault begins before `expect_recovery`, "
            "and is repaired inside the block."
        )

    def _observe_recovery(self) -> TrialFindings:
        observer = self._observer
        if self._is_in_trial:
            self._prober.await_recovery()
            observer.fetch_conditions()
            return TrialFindings(self.history)
        with observer.subject.system.turn():
            self._prober.await_recovery()
            self._prober.read_back()
            return observer.end()

    def _judge(self, findings: TrialFindings, problem: str) -> None:
        verdict = judge_recovery(findings)
        if reason := why_invalid(findings):
            retry = Retry.NEVER
            may_pass = host_problems(self.history) and not self.history.limits_reached
            if may_pass and not findings.is_harm_proven:
                retry = Retry.AGAIN if verdict.timing is Timing.IN_TIME else Retry.SLOWER
            raise InvalidTrial(reason, retry=retry)

        harm = self._describe_harm(findings)
        if verdict.is_doubt:
            if harm:
                raise TrialFailed(harm)
            raise InvalidTrial(verdict.message, retry=verdict.retry)
        self.recovery = Recovery(
            test=self.history.title,
            problem=problem,
            took_s=findings.recovery.at_most_s,
            budget_s=findings.recovery_limit_s,
        )
        overrun = verdict.message
        if findings.has_lost_writes and harm in overrun:
            raise TrialFailed(harm)
        if failures := [line for line in (harm, overrun) if line]:
            raise TrialFailed(overrun if harm in overrun else "\n".join(failures))

    def _describe_harm(self, findings: TrialFindings) -> str:
        if self._is_in_trial or not (findings.has_wrong_data or findings.crashed):
            return ""
        return next(describe_harm(findings))
