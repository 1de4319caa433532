"""How long the system took to work again.

A probe finds the system broken or working at some unknown moment while it runs.
So the recovery ended after the last failed probe began, and before the next good round ended.
A budget is met only if the upper bound is within it, and missed only if the lower one is not.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.durations import format_duration
from straybit.chaos.history.records import (
    AUDIT_PROBE,
    WORKLOAD_PROBE,
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    RecoveryStart,
    TrialHistory,
    TrialStage,
)


class RecoveryBounds(msgspec.Struct, frozen=True, kw_only=True):
    """The time of a recovery. `at_most_s` is None if the system has not recovered."""

    at_least_s: float = 0.0
    at_most_s: float | None = None
    since: float | None = None
    """The time from which `at_most_s` counts."""
    problems: tuple[str, ...] = ()
    """What is still wrong."""
    why_vague: str = ""
    """What keeps the bounds apart."""
    last_problem: str = ""
    """What the last failed probe found before the recovery."""

    def meets(self, limit_s: float) -> bool:
        """Return whether the system is known to have recovered within the limit."""
        return self.at_most_s is not None and self.at_most_s <= limit_s

    def is_late(self, limit_s: float) -> bool:
        """Return whether the system has recovered, and is known to have taken too long."""
        return self.at_most_s is not None and self.at_least_s > limit_s

    def with_cause(self, failure: str) -> str:
        """Add what delayed the recovery to the message of a missed limit."""
        return f"{failure}\nThe last problem: {self.last_problem}" if self.last_problem else failure

    def describe_gap(self, limit_s: float) -> str:
        """Say why there is no verdict on a limit that lies between the bounds."""
        return (
            f"recovery took between {format_duration(self.at_least_s)} and "
            f"{format_duration(self.at_most_s or 0.0)}, expected within {limit_s:g} s. "
            f"{self.why_vague}"
        )


def check_recovery(history: TrialHistory) -> RecoveryBounds:
    """Return the bounds that the probes give. Probing ends with a failure or a steady series."""
    start = history.recovery
    rounds = history.rounds(TrialStage.RECOVERY)
    if start is None or not rounds:
        return RecoveryBounds(since=history.reverted)

    def seconds(since: float, until: float) -> float:
        return round(max(0.0, until - since) * history.traits.time_scale, 6)

    last_failure, first_success = _find_turn(rounds)
    broken_at = start.ended if last_failure is None else last_failure.began
    at_least_s = seconds(start.began, broken_at)
    if first_success is None:
        problems = rounds[-1].problems
        return RecoveryBounds(at_least_s=at_least_s, since=start.began, problems=problems)

    if _has_only_workload_noticed(history):  # then only reading from a node shows its return
        later = rounds[rounds.index(first_success) :]
        audits = (probes for probes in later if probes.results[0].name == AUDIT_PROBE)
        first_success = next(audits, first_success)
    since = start.began
    why_vague = _name_slowest([*first_success.results, *filter(None, [last_failure])])
    if earlier := _first_ended_before(history, start):
        since = earlier.ended or since
        why_vague = (
            f"That counts from the end of {earlier.description}, and a trial probes only after "
            "its block. To time that fault exactly, give it a trial of its own."
        )
    at_most_s = seconds(since, first_success.results[-1].ended)
    return RecoveryBounds(
        at_least_s=at_least_s,
        at_most_s=at_most_s,
        since=since,
        why_vague=why_vague,
        last_problem=last_failure.problems[0] if last_failure else "",
    )


def unnoticed_outages(history: TrialHistory) -> list[str]:
    """Return the services that the trial took away, if no probe has missed them.

    A probe that misses a service's absence would miss its return, too.
    """
    if any(probes.problems for probes in history.rounds(TrialStage.FAULT)):
        return []
    outages = [period for period in history.faults if period.is_outage]
    return [service for period in outages for service in period.services]


def without_data(bounds: RecoveryBounds, history: TrialHistory) -> RecoveryBounds:
    """Raise the lower bound to the last reading of the workload's data, which was incomplete."""
    times = [read.began for store in history.data for read in store.audit.values()]
    if history.recovery is None or not times:
        return bounds
    waited_s = max(times) - history.recovery.began
    return msgspec.structs.replace(bounds, at_least_s=max(bounds.at_least_s, waited_s))


def unseen_returns(history: TrialHistory) -> list[str]:
    """Describe the nodes that still cannot be read, if no other probe would notice that."""
    if history.away or not _has_only_workload_noticed(history):
        return []
    lines = []
    for store in history.data:
        for node, read in store.audit.items():
            if read.unread and node in store.readers:
                lines.append(f"{node} cannot be read: {read.error}")
    return lines


def _has_only_workload_noticed(history: TrialHistory) -> bool:
    results = [result for probes in history.rounds(TrialStage.FAULT) for result in probes.results]
    return {result.name for result in results if result.problems} == {WORKLOAD_PROBE}


def _find_turn(rounds: Sequence[ProbeRound]) -> tuple[ProbeResult | None, ProbeRound | None]:
    """Return the last probe that failed, and the round after it."""
    following = None
    for probes in reversed(rounds):
        for result in reversed(probes.results):
            if result.problems:
                return result, following
        following = probes
    return None, following


def _first_ended_before(history: TrialHistory, start: RecoveryStart) -> FaultPeriod | None:
    """Return the first disruption that the test ended while the trial's block was running."""
    if history.is_repair:
        return None
    ended = {period.ended: period for period in history.periods if period.is_disruptive}
    times = [at for at in ended if at is not None and at < start.began]
    return ended[min(times)] if times else None


def _name_slowest(results: Sequence[ProbeResult]) -> str:
    slowest = max(results, key=lambda result: result.ended - result.began)
    took = format_duration(slowest.ended - slowest.began)
    return f"The probe `{slowest.name}` took {took}; use a quicker probe or a longer budget."
