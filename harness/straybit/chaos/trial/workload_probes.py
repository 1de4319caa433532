"""The steady traffic of the workloads as probes, which notice a fault and the recovery from it."""

from __future__ import annotations

import math
from functools import partial

from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.checkers.stores import about_store
from straybit.chaos.history.records import WORKLOAD_PROBE, WRITE_PROBE
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.capabilities import SpotChecker, TrafficProbe, ValueWriter
from straybit.chaos.workload.kind_probe import find_unmet
from straybit.chaos.workload.proxies import find_refusal


def symptom_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that report how the workloads have felt a fault."""
    history = observer.history

    def symptoms(workload: TrafficProbe) -> list[str]:
        observer.fetch_side_faults()
        outages = [period for period in history.periods if period.is_outage]
        since = min((one.began for one in outages if one.ended is None), default=-math.inf)
        return list(workload.find_symptoms(fault_began_at(history), since=since))

    return [HealthProbe(WORKLOAD_PROBE, partial(symptoms, one)) for one in _probing(observer)]


def write_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that pass once the nodes take writes as they did before the fault."""

    def refusals(workload: TrafficProbe) -> list[str]:
        is_whole = not (observer.cut_off() or observer.subject.stopped())
        duties = workload.steady_duties(fault_began_at(observer.history), is_whole=is_whole)
        problems = find_unmet(duties, observer.subject.clock)
        return [about_store(observer.history, workload.layout.name, line) for line in problems]

    return [HealthProbe(WRITE_PROBE, partial(refusals, one)) for one in _probing(observer)]


def proxy_probes(observer: Observer) -> list[HealthProbe]:
    """Return the probes that pass once the user's proxies lead to a node that takes writes."""
    return [
        HealthProbe(WRITE_PROBE, partial(find_refusal, workload.values, proxy), caller=proxy)
        for workload in ValueWriter.among(_probing(observer))
        for proxy in workload.layout.proxies
    ]


def _probing(observer: Observer) -> list[TrafficProbe]:
    workloads = observer.workloads
    if workloads is None or not workloads.is_running or workloads.must_wait():
        return []
    return [workload for workload in TrafficProbe.among(workloads) if workload.is_probe]


def has_lost_writes(observer: Observer, before: float) -> bool:
    """Read while the workloads run. Return whether no node has some write from `before`."""
    workloads = SpotChecker.among(observer.workloads or ())
    return any(workload.is_lost_everywhere(before) for workload in workloads)


def find_lag(observer: Observer, since: float) -> list[str]:
    """Read while the workloads run. Describe each node that lacks a write from before `since`."""
    fault_at = max(period.began for period in observer.history.periods)
    return [
        line
        for workload in SpotChecker.among(observer.workloads or ())
        for line in workload.find_lag(fault_at, since=since)
    ]
