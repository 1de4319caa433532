"""End the wait for a broker that has come back without the workload's topic.

Nothing creates that topic again, so the broker will never take another of the workload's messages.
The wait goes on for as long as any other part of the system may still recover or catch up.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from straybit.chaos.history.records import WRITE_PROBE
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.capabilities import SpotChecker


def is_only_topic_missing(
    observer: Observer, choose_probes: Callable[[], Iterable[HealthProbe]], *, since: float
) -> bool:
    """Return whether a recovery fails only because a broker has lost straybit's test topic.

    If so, record those brokers in the trial's history.
    All other stores must have their writes from before `since`.
    """
    history = observer.history
    workloads = SpotChecker.among(observer.workloads or ())
    gone = [workload.layout.name for workload in workloads if workload.is_gone()]
    if not gone:
        return False

    for probe in choose_probes():
        if any(probe.name != WRITE_PROBE or one.store not in gone for one in probe.run()):
            return False
    fault_at = max((period.began for period in history.periods), default=since)
    others = (workload for workload in workloads if workload.layout.name not in gone)
    if any(list(workload.find_lag(fault_at, since=since)) for workload in others):
        return False
    history.without_topic = tuple(gone)
    return True
