"""The steady traffic of the workloads as probes, which notice a fault and the recovery from it."""

from __future__ import annotations

import math
from functools import partial

from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.checkers.stores import in_store
from straybit.chaos.history.problems import Problem
from straybit.chaos.history.records import WORKLOAD_PROBE, WRITE_PROBE
from straybit.chaos.history.visitor import APPLICATION
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.capabilities import SpotChecker, TrafficProbe, ValueWriter
from straybit.chaos.workload.kind_probe import find_unmet
from straybit.chaos.workload.proxies import find_refusal


def symptom_probes(observer: Observer) -> list[HealthProbe]:
    """Return probes that notice a fault by its effect on the workloads' own requests."""
    history = observer.history

    def symptoms(workload: TrafficProbe) -> list[Problem]:
        observer.fetch_side_faults()
        outages = [period for period in history.periods if period.is_outage]
        since = min((one.began for one in outages if one.ended is None), default=-math.inf)
        return list(workload.find_symptoms(fault_began_at(history), since=since))

    return [HealthProbe(WORKLOAD_PROBE, partial(symptoms, one)) for one in _probing(observer)]


def recovery_probes(observer: Observer) -> list[HealthProbe]:
    """Return probes that pass once a store's nodes and proxies accept writes again after a fault.

    The proxies are the user's own.
    Each node need only accept the kinds of request that it accepted before the fault.
    """

    def refusals(workload: TrafficProbe) -> list[Problem]:
        history = observer.history
        duties = workload.steady_duties(fault_began_at(history), is_whole=observer.is_whole())
        problems = find_unmet(duties, observer.subject.clock)
        return [in_store(history, workload.layout.name, problem) for problem in problems]

    workloads = _probing(observer)
    of_nodes = [
        HealthProbe(
            WRITE_PROBE,
            partial(refusals, workload),
            dependent=APPLICATION if workload.layout.is_application else "",
        )
        for workload in workloads
    ]
    of_proxies = [
        HealthProbe(WRITE_PROBE, partial(find_refusal, workload.values, proxy), dependent=proxy)
        for workload in ValueWriter.among(workloads)
        for proxy in workload.layout.proxies
    ]
    return [*of_nodes, *of_proxies]


def _probing(observer: Observer) -> list[TrafficProbe]:
    workloads = observer.workloads
    if workloads is None or not workloads.is_running or workloads.must_wait():
        return []
    return [workload for workload in TrafficProbe.among(workloads) if workload.is_probe]


def has_lost_writes(observer: Observer, before: float) -> bool:
    """Return whether one of the workload's writes from before a time is missing on every node.

    This reads the stores without pausing the workloads.
    """
    workloads = SpotChecker.among(observer.workloads or ())
    return any(workload.is_lost_everywhere(before) for workload in workloads)


def find_lag(observer: Observer, since: float) -> list[Problem]:
    """Return a problem for each node that lacks a write from before the time `since`.

    This reads while the workloads run.
    """
    fault_at = max(period.began for period in observer.history.periods)
    return [
        problem
        for workload in SpotChecker.among(observer.workloads or ())
        for problem in workload.find_lag(fault_at, since=since)
    ]
