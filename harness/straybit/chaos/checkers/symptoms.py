"""Check that a probe has noticed each outage.

A probe that does not notice that a node is down cannot show that it is back.

Evidence about one node says nothing about another. So while something else could be the cause of
a problem, that problem only counts for the nodes that it is about.

There is one exception. A test's own probe may check several nodes and name none of them.
If it fails while they are down together, they share that symptom: the recovery can be timed,
but the return of each node is not confirmed.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterable

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.records import (
    TESTS_OWN_PROBE,
    WORKLOAD_PROBE,
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    TrialHistory,
)


def symptoms_of(history: TrialHistory, outage: FaultPeriod) -> list[ProbeResult]:
    """Return the probes that failed because a given fault took nodes down."""
    symptoms = []
    for probes in _looks_at(history, outage):
        failed = [result for result in probes.results if result.problems]
        if failed and _other_causes(history, outage, probes.began):
            failed = [result for result in failed if _names_any(result, outage.services)]
        symptoms += failed
    return symptoms


def has_shared_symptom(history: TrialHistory, outage: FaultPeriod) -> bool:
    """Return whether a test's custom probe noticed an outage while other nodes were down, too.

    Its failure counts for the given outage, unless the probe blamed only other nodes, or passed
    again during that outage.
    """
    others = {service for period in history.periods for service in period.services}
    is_shared = False
    for result in _own_results(history, outage):
        if _mentions_any(result, others) and not _mentions_any(result, outage.services):
            return False
        if not result.problems:
            is_shared = False
        elif _are_down_together(history, outage, result.began):
            is_shared = True
    return is_shared


def active_unnoticed(history: TrialHistory, periods: Iterable[FaultPeriod]) -> list[FaultPeriod]:
    """Return those faults that are keeping nodes down, and that no probe has noticed yet."""
    active = [period for period in periods if period.is_outage and period.ended is None]
    return [period for period in active if not symptoms_of(history, period)]


def timed_outages(history: TrialHistory) -> list[FaultPeriod]:
    """Return the node outages that some probe must notice for their recovery to be timed.

    Those are the trial's own outages, and any others of the test during which probes ran.
    """
    ended = [period for period in history.side_faults if period.ended is not None]
    watched = [period for period in ended if _looks_at(history, period) and not history.is_repair]
    return [period for period in (*history.faults, *watched) if period.is_outage]


def unnoticed_outages(history: TrialHistory) -> list[str]:
    """Return the services that a fault took down without any probe noticing."""
    outages = _without_own_symptom(history)
    return _services_of(outage for outage in outages if not has_shared_symptom(history, outage))


def unconfirmed_returns(history: TrialHistory) -> list[str]:
    """Return the services whose return after a fault no probe can confirm.

    They were down at the same time as other services, and no failed probe named them.
    """
    outages = _without_own_symptom(history)
    return _services_of(outage for outage in outages if has_shared_symptom(history, outage))


def has_unattributed_problem(history: TrialHistory) -> bool:
    """Return whether a probe failed while a node was down, but possibly for another reason."""
    for outage in _without_own_symptom(history):
        has_problem = any(probes.problems for probes in _looks_at(history, outage))
        if has_problem and not has_shared_symptom(history, outage):
            return True
    return False


def has_only_workload_noticed(history: TrialHistory) -> bool:
    """Return whether some fault made the workload's requests to a store fail, but no other probe.

    Requests through an application do not count, since the regular probes write through it, too.
    """
    applications = (layout for layout in history.workloads if layout.is_application)
    visitors = {node for layout in applications for node in (*layout.readers, *layout.writers)}

    def find_noticing(results: Iterable[ProbeResult]) -> set[str]:
        return {
            result.name
            for result in results
            if any(problem.node not in visitors for problem in result.failures)
        }

    everything = [result for one in history.rounds(TrialStage.FAULT) for result in one.results]
    by_fault = [everything, *(symptoms_of(history, period) for period in timed_outages(history))]
    return any(find_noticing(results) == {WORKLOAD_PROBE} for results in by_fault)


def _without_own_symptom(history: TrialHistory) -> list[FaultPeriod]:
    return [period for period in timed_outages(history) if not symptoms_of(history, period)]


def _services_of(periods: Iterable[FaultPeriod]) -> list[str]:
    return list(dict.fromkeys(service for period in periods for service in period.services))


def _own_results(history: TrialHistory, period: FaultPeriod) -> list[ProbeResult]:
    results = [result for probes in _looks_at(history, period) for result in probes.results]
    return [result for result in results if result.name == TESTS_OWN_PROBE]


def _looks_at(history: TrialHistory, period: FaultPeriod) -> list[ProbeRound]:
    ended = math.inf if period.ended is None else period.ended
    return [one for one in history.rounds(TrialStage.FAULT) if period.began <= one.began <= ended]


def _other_causes(history: TrialHistory, outage: FaultPeriod, at: float) -> list[FaultPeriod]:
    """Return the other faults that could explain why a probe failed while a node was down.

    Those are the active faults on links, and outages of other nodes not known to be back.
    """
    good = (one.began for one in history.probes if not one.problems and one.began <= at)
    worked_at = max(good, default=-math.inf)
    causes = []
    for other in history.periods:
        ended = math.inf if other.ended is None else other.ended
        is_elsewhere = other.is_outage and other.services != outage.services
        may_show = ended > worked_at if is_elsewhere else bool(other.links) and ended > at
        if other is not outage and other.began <= at and may_show:
            causes.append(other)
    return causes


def _are_down_together(history: TrialHistory, outage: FaultPeriod, at: float) -> bool:
    """Return whether the only other faults that could fail a probe are outages of nodes, too.

    The question is asked for the time `at` during the given outage.
    A fault on a link, for example, makes the answer False.
    """
    for other in _other_causes(history, outage, at):
        ended = math.inf if other.ended is None else other.ended
        # On a virtual clock, an earlier outage can end at the very time at which this one begins.
        came_before = other.began < ended <= outage.began
        if not other.is_outage or ended < at or came_before:
            return False
    return True


def _names_any(result: ProbeResult, services: Collection[str]) -> bool:
    """Return whether a probe's failures name any of the given services.

    A user's command names a node in its own words, so its output is searched.
    """
    names = {*services, *map(short_name, services)}
    pattern = rf"(?<![\w-])(?:{'|'.join(map(re.escape, names))})(?![\w#-])"
    return any(
        not names.isdisjoint(map(short_name, problem.nodes)) or re.search(pattern, problem.output)
        for problem in result.failures
    )


def _mentions_any(result: ProbeResult, services: Iterable[str]) -> bool:
    """Return whether the output of the test's own probe mentions any of the given services.

    The match is loose: for the service `web`, it also accepts `WEB` and `shop-web-1`.
    """
    output = "\n".join(problem.output for problem in result.failures)
    names = [re.escape(short_name(service)) for service in services]
    patterns = [rf"(?<![a-z\d]){name}(#1)?(?![a-z\d#])" for name in names]
    return any(re.search(pattern, output, re.IGNORECASE) for pattern in patterns)
