"""How long the system took to work again.

A probe finds the system broken or working at some unknown moment while it runs.
So the recovery ended after the last failed probe began, and before the next good round ended.
A budget is met only if the upper bound is within it, and missed only if the lower one is not.
"""

from __future__ import annotations

import bisect
import itertools
import math
from collections.abc import Sequence
from operator import attrgetter

import msgspec

from straybit.chaos.checkers.symptoms import has_only_workload_noticed
from straybit.chaos.durations import format_duration
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.history.records import (
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    RecoveryStart,
    TrialHistory,
)


class RecoveryBounds(msgspec.Struct, frozen=True, kw_only=True):
    """The lower and upper bounds of the time that a recovery took.

    `at_most_s` is None if the system has not recovered.
    """

    at_least_s: float = 0.0
    at_most_s: float | None = None
    since: float | None = None
    """The start time for the recovery's upper bound, `at_most_s`."""
    at_least_since: float | None = None
    """The start time for the recovery's lower bound, `at_least_s`, if that is not `since`."""
    problems: tuple[str, ...] = ()
    """The problems that the system still has."""
    why_vague: str = ""
    """Why the time of the recovery is not known more exactly."""
    last_problem: str = ""
    """What the last failed probe found before the recovery."""
    failures: tuple[Problem, ...] = ()
    """What the probes found: all that is still wrong, or else the last problem."""
    fault: str = ""
    """The fault that the system recovered from, if it ended before the trial's block did."""

    @property
    def broken_since(self) -> float:
        """The time from which the system counts as broken, for the shortest possible recovery."""
        return (self.since or 0.0) if self.at_least_since is None else self.at_least_since

    def meets(self, limit_s: float) -> bool:
        """Return whether the system is known to have recovered within `limit_s` seconds."""
        return self.at_most_s is not None and self.at_most_s <= limit_s

    def is_late(self, limit_s: float) -> bool:
        """Return whether the system has recovered, and is known to have taken too long."""
        return self.at_most_s is not None and self.at_least_s > limit_s


def check_recovery(history: TrialHistory) -> RecoveryBounds:
    """Return the lower and upper bounds on the time of the slowest recovery in a trial."""
    recoveries = check_recoveries(history)
    if recoveries[-1].at_most_s is None:
        return recoveries[-1]
    slowest = max(reversed(recoveries), key=lambda bounds: bounds.at_most_s or 0.0)
    longest = max(recoveries, key=attrgetter("at_least_s"))
    return _raise_lower_bound(slowest, longest.at_least_s, since=longest.broken_since)


def _raise_lower_bound(
    bounds: RecoveryBounds, at_least_s: float, *, since: float
) -> RecoveryBounds:
    if at_least_s <= bounds.at_least_s:
        return bounds
    return msgspec.structs.replace(bounds, at_least_s=at_least_s, at_least_since=since)


def check_recoveries(history: TrialHistory) -> list[RecoveryBounds]:
    """Return the shortest and longest possible duration of each recovery in a trial.

    Each disruptive fault that ended inside the trial's `with` block has a recovery.
    The last recovery follows the end of that block.
    """
    last = _last_recovery(history)
    if history.is_repair or last.since is None or last.at_most_s is None:
        return [last]
    # The last recovery counts from later than the revert if a fault has `uncounted_s`.
    block_ended = last.since if history.reverted is None else min(last.since, history.reverted)
    recoveries = []
    for period in sorted(history.periods, key=attrgetter("began")):
        if period.is_disruptive and period.ended is not None and period.ended < block_ended:
            bounds = _recovery_since(history, period.ended, last)
            recoveries.append(_with_fault(bounds, period))
    return [*recoveries, last]


def _last_recovery(history: TrialHistory) -> RecoveryBounds:
    """Return the lower and upper bounds on the time of the recovery that ends a trial."""
    start = history.recovery
    rounds = history.rounds(TrialStage.RECOVERY)
    if start is None or not rounds:
        return RecoveryBounds(since=history.reverted)
    return _bounds_from(history, start, rounds)


def _bounds_from(
    history: TrialHistory, start: RecoveryStart, rounds: Sequence[ProbeRound]
) -> RecoveryBounds:
    last_failure, first_success = _find_turn(rounds)
    broken_at = start.ended if last_failure is None else last_failure.began
    at_least_s = _seconds(history, start.began, broken_at)
    if first_success is None:
        failures = rounds[-1].failures
        return RecoveryBounds(
            at_least_s=at_least_s,
            since=start.began,
            problems=sentences(failures),
            failures=failures,
        )

    if has_only_workload_noticed(history):  # then only a read shows a node's return
        later = rounds[rounds.index(first_success) :]
        audits = (probes for probes in later if probes.is_audit)
        first_success = next(audits, first_success)
    return RecoveryBounds(
        at_least_s=at_least_s,
        at_most_s=_seconds(history, start.began, first_success.results[-1].ended),
        since=start.began,
        why_vague=_name_slowest([*first_success.results, *filter(None, [last_failure])]),
        last_problem=last_failure.problems[0] if last_failure else "",
        failures=last_failure.failures[:1] if last_failure else (),
    )


def _recovery_since(history: TrialHistory, ended: float, last: RecoveryBounds) -> RecoveryBounds:
    """Return the bounds on the recovery time from a fault that ended in mid-trial.

    Failed probes are blamed on that fault only while it was the most recent one.
    """
    assert last.since is not None
    start = RecoveryStart(began=ended, ended=ended)
    interludes = _interludes_since(history, ended)
    later_ends = [period.ended or math.inf for period in history.periods if period.ended != ended]
    if all(end < ended for end in later_ends):
        rounds = [*itertools.chain(*interludes), *history.rounds(TrialStage.RECOVERY)]
        bounds = _bounds_from(history, start, rounds)
        return bounds if interludes else msgspec.structs.replace(bounds, why_vague="")

    lower = RecoveryBounds()
    if interludes and _is_latest(history, ended, until=interludes[0][-1].began):
        lower = _bounds_from(history, start, interludes[0])
        if lower.at_most_s is not None:
            return lower
    at_most_s = _seconds(history, ended, last.since) + (last.at_most_s or 0.0)
    if recovered := [rounds for rounds in interludes if not rounds[-1].problems]:
        at_most_s = _bounds_from(history, start, recovered[0]).at_most_s or 0.0
    return RecoveryBounds(
        at_least_s=lower.at_least_s,
        at_most_s=round(at_most_s, 6),
        since=ended,
        last_problem=next(iter(lower.problems), last.last_problem),
        failures=lower.failures[:1] or last.failures,
    )


def _interludes_since(history: TrialHistory, since: float) -> list[list[ProbeRound]]:
    """Return the rounds of probes that ran in the pauses between a trial's faults, by pause."""
    ends = sorted(
        one.ended for one in history.periods if one.is_disruptive and one.ended is not None
    )
    rounds = [probes for probes in history.rounds(TrialStage.INTERLUDE) if probes.began >= since]
    groups = itertools.groupby(rounds, lambda probes: bisect.bisect_right(ends, probes.began))
    return [list(group) for _, group in groups]


def _is_latest(history: TrialHistory, ended: float, *, until: float) -> bool:
    begun = (period for period in history.periods if period.began < until)
    return all(period.ended is not None and period.ended <= ended for period in begun)


def _with_fault(bounds: RecoveryBounds, period: FaultPeriod) -> RecoveryBounds:
    why_vague = bounds.why_vague or (
        f"That counts from the end of {period.description}. To time that fault exactly, "
        "call trial.watch after it while no other fault is active, or give it a trial of its own."
    )
    return msgspec.structs.replace(bounds, fault=period.description, why_vague=why_vague)


def _seconds(history: TrialHistory, since: float, until: float) -> float:
    return round(max(0.0, until - since) * history.traits.time_scale, 6)


def without_data(
    bounds: RecoveryBounds, history: TrialHistory, times: Sequence[float]
) -> RecoveryBounds:
    """Raise the lower bound on a recovery's duration to cover the reads that found data missing.

    The recovery cannot have ended before the last of those reads, whose `times` are given.
    """
    if history.recovery is None or not times:
        return bounds
    waited_s = max(times) - history.recovery.began
    return _raise_lower_bound(bounds, waited_s, since=history.recovery.began)


def _find_turn(rounds: Sequence[ProbeRound]) -> tuple[ProbeResult | None, ProbeRound | None]:
    """Return the last failed probe of a recovery, and the round of probes that followed it.

    The system recovered between the two.
    Either may be None.
    """
    following = None
    for probes in reversed(rounds):
        for result in reversed(probes.results):
            if result.problems:
                return result, following
        following = probes
    return None, following


def _name_slowest(results: Sequence[ProbeResult]) -> str:
    slowest = max(results, key=lambda result: result.ended - result.began)
    took = format_duration(slowest.ended - slowest.began)
    return f"The probe `{slowest.name}` took {took}; use a quicker probe or a longer budget."
