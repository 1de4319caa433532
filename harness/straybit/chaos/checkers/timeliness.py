"""Judge whether a recovery has met a time limit.

Outcomes, expectations, repairs and storms all use this module.
"""

from __future__ import annotations

from enum import Enum, auto

import msgspec

from straybit.chaos.checkers.dependents import keeps_exiting
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.hindrances import excuse_slowness
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.recovery import RecoveryBounds
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import Retry


class Timing(Enum):
    """Whether a recovery met its time limit, missed it, or cannot be judged."""

    IN_TIME = auto()
    MISSED = auto()
    """The system has recovered too late, or not at all."""
    EXCUSED = auto()
    """The limit was missed, but the load of the machine explains that."""
    UNCLEAR = auto()
    """The limit lies between the least and the most time that the recovery may have taken."""


class RecoveryVerdict(msgspec.Struct, frozen=True):
    """The verdict on whether a recovery met its time limit.

    `message` explains any `timing` but IN_TIME. For a missed limit, `failure` says so in one line,
    and `excuse` is any machine load that explains it. `retry` says whether another attempt could
    give a verdict.
    """

    timing: Timing
    message: str = ""
    failure: str = ""
    excuse: str = ""
    retry: Retry = Retry.NEVER

    @property
    def is_doubt(self) -> bool:
        """Whether a recovery has no verdict, due to a busy machine or imprecise timing."""
        return self.timing in (Timing.EXCUSED, Timing.UNCLEAR)


def judge_recovery(
    findings: TrialFindings,
    limit_s: float | None = None,
    *,
    final: RecoveryBounds | None = None,
    steady_s: float = 0.0,
) -> RecoveryVerdict:
    """Judge whether the system recovered from each fault of a trial within a time limit.

    The default limit is the trial's budget.
    One recovery that is known to be late misses it.
    To meet it, all recoveries must be known to be in time, or only `final` if that is given.
    `steady_s` is how long the system had to keep working; it only appears in the message.
    """
    if limit_s is None:
        limit_s = findings.recovery_limit_s
    slowest = findings.recovery
    final = final or slowest
    expected = _describe_limit(limit_s, findings.history.traits.slow_motion)

    if slowest.at_most_s is None:
        failure = f"{_describe_absence(findings, steady_s)}, {expected}"
        if slowest.at_least_s > limit_s:
            failure += f"; straybit waited {format_duration(slowest.at_least_s)}"
        return _missed(failure, slowest, excuse=_excuse_absence(findings, limit_s))

    if slowest.is_late(limit_s):
        late = final if final.is_late(limit_s) else slowest
        failure = f"recovered after {late.at_most_s:.2f} s, {expected}"
        excuse = excuse_delay(
            findings.history, slowest.at_least_s, since=slowest.broken_since, limit_s=limit_s
        )
        return _missed(failure, late, excuse=excuse)

    if final.meets(limit_s):
        return RecoveryVerdict(Timing.IN_TIME)
    load = findings.history.load
    return RecoveryVerdict(
        Timing.UNCLEAR,
        f"{_describe_bounds(final)}, {expected}. {final.why_vague}",
        retry=Retry.SLOWER if load.was_busy else Retry.NEVER,
    )


def _missed(failure: str, bounds: RecoveryBounds, *, excuse: str) -> RecoveryVerdict:
    if excuse:
        message = f"{excuse}; {failure}"
        return RecoveryVerdict(
            Timing.EXCUSED, message, failure=failure, excuse=excuse, retry=Retry.SLOWER
        )
    lines = [failure]
    if bounds.fault:
        lines.append(f"That was after {bounds.fault}.")
    if bounds.last_problem:
        lines.append(f"The last problem: {bounds.last_problem}")
    return RecoveryVerdict(Timing.MISSED, "\n".join(lines), failure=failure)


def _excuse_absence(findings: TrialFindings, limit_s: float) -> str:
    """Describe the machine load that explains why the system has not recovered, or return ""."""
    bounds = findings.recovery
    history = findings.history
    has_exit = history.dead or keeps_exiting(history) or (history.halt and history.halt.exited)
    is_final = has_exit or history.without_topic
    is_proven = findings.is_sticky or findings.crashed or is_final
    if not findings.stays_broken or not bounds.problems or is_proven:
        return ""
    excuse = excuse_absence(history, bounds.at_least_s, since=bounds.broken_since, limit_s=limit_s)
    if history.traits.collapses_under_load:  # even under the load of its own nodes
        excuse = excuse or history.load.overload
    return excuse or excuse_slowness(findings, limit_s)


def _describe_limit(limit_s: float, slow_motion: int) -> str:
    expected = f"expected within {limit_s:g} s"
    return f"{expected} in slow motion by {slow_motion}" if slow_motion > 1 else expected


def _describe_absence(findings: TrialFindings, steady_s: float) -> str:
    steadily = f" and stay steady for {steady_s:g} s" if steady_s else ""
    return f"did not recover{steadily} ({findings.describe_problems()})"


def _describe_bounds(bounds: RecoveryBounds) -> str:
    at_least = format_duration(bounds.at_least_s)
    at_most = format_duration(bounds.at_most_s or 0.0)
    return f"recovery took between {at_least} and {at_most}"
