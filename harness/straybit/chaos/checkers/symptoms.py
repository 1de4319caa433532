"""Whether a probe has noticed each outage. One that misses a node's absence would miss its return.

Evidence about one node says nothing about another. So while something else could be the cause of
a problem, that problem only counts for the nodes that it names.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import (
    WORKLOAD_PROBE,
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    TrialHistory,
)


def symptoms_of(history: TrialHistory, outage: FaultPeriod) -> list[ProbeResult]:
    """Return the probes that failed because of an outage."""
    symptoms = []
    for probes in _looks_at(history, outage):
        failed = [result for result in probes.results if result.problems]
        if failed and _has_other_cause(history, outage, probes.began):
            failed = [result for result in failed if _names_any(result, outage.services)]
        symptoms += failed
    return symptoms


def active_unnoticed(history: TrialHistory, periods: Iterable[FaultPeriod]) -> list[FaultPeriod]:
    """Return the outages among these faults that have neither ended nor shown."""
    active = [period for period in periods if period.is_outage and period.ended is None]
    return [period for period in active if not symptoms_of(history, period)]


def timed_outages(history: TrialHistory) -> list[FaultPeriod]:
    """Return the outages that need a symptom: the plan's, and others that the trial has watched."""
    ended = [period for period in history.side_faults if period.ended is not None]
    watched = [period for period in ended if _looks_at(history, period) and not history.is_repair]
    return [period for period in (*history.faults, *watched) if period.is_outage]


def unnoticed_outages(history: TrialHistory) -> list[str]:
    """Return the services that were taken away, and that no probe has missed."""
    unnoticed = [period for period in timed_outages(history) if not symptoms_of(history, period)]
    return list(dict.fromkeys(service for period in unnoticed for service in period.services))


def has_only_workload_noticed(history: TrialHistory) -> bool:
    """Return whether some fault has shown in nothing but the workload's operations."""
    everything = [result for one in history.rounds(TrialStage.FAULT) for result in one.results]
    by_fault = [everything, *(symptoms_of(history, period) for period in timed_outages(history))]
    return any(
        {result.name for result in results if result.problems} == {WORKLOAD_PROBE}
        for results in by_fault
    )


def _looks_at(history: TrialHistory, period: FaultPeriod) -> list[ProbeRound]:
    ended = math.inf if period.ended is None else period.ended
    return [one for one in history.rounds(TrialStage.FAULT) if period.began <= one.began <= ended]


def _has_other_cause(history: TrialHistory, outage: FaultPeriod, at: float) -> bool:
    """Return whether a toxic was active, or another node was not known to be back."""
    good = (one.began for one in history.probes if not one.problems and one.began <= at)
    worked_at = max(good, default=-math.inf)
    for other in history.periods:
        ended = math.inf if other.ended is None else other.ended
        is_elsewhere = other.is_outage and other.services != outage.services
        may_show = ended > worked_at if is_elsewhere else bool(other.links) and ended > at
        if other is not outage and other.began <= at and may_show:
            return True
    return False


def _names_any(result: ProbeResult, services: Iterable[str]) -> bool:
    """Probes report in their own words. The first replica of `web` is also called `web`."""
    names = {name for service in services for name in (service, service.removesuffix("#1"))}
    pattern = rf"(?<![\w-])(?:{'|'.join(map(re.escape, names))})(?![\w#-])"
    return any(re.search(pattern, problem) for problem in result.problems)
