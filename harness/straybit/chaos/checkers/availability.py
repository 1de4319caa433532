"""How soon the nodes that a fault spared took writes again, and whether the workload felt it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

import msgspec

from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.checkers.load import stretch
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.operations import DataWrite, StoreHistory

STEADY_S = 2.0
"""How long writes must keep succeeding. A longer pause between two successes is an outage."""
SYMPTOM_S = 1.0
"""How long a node must fail or lag before that counts as the effect of a fault."""


class Availability(msgspec.Struct, frozen=True):
    """The seconds from the fault to the successes that have lasted since; None without any."""

    after_s: float | None
    is_steady: bool = False
    last_error: str = ""


def spared_nodes(history: TrialHistory, store: StoreHistory) -> list[str]:
    """Return the nodes that no fault has taken away."""
    outages = [period for period in history.periods if period.is_outage]
    hit = {service for period in outages for service in period.services}
    return [node for node in store.writers if node not in hit]


def check_availability(history: TrialHistory, store: StoreHistory, *, until: float) -> Availability:
    """Return the best result of any spared node, from the writes that had ended by `until`."""
    fault_at = fault_began_at(history)
    applied_at = max((period.applied for period in history.faults), default=fault_at)
    by_node = _writes_by_node(store, spared_nodes(history, store), since=applied_at, until=until)
    steady_s = STEADY_S * history.traits.slow_motion
    series = []
    for writes in by_node.values():
        if ends := _last_successes(writes, until, max_pause_s=stretch(history, steady_s)):
            series.append(ends)
    errors = [write.error for writes in by_node.values() for write in writes if write.error]
    last_error = errors[-1] if errors else ""
    if not series:
        return Availability(None, last_error=last_error)
    ends = min(series)
    return Availability(ends[0] - fault_at, ends[-1] - ends[0] >= steady_s, last_error)


def time_to_available(history: TrialHistory, *, until: float) -> float | None:
    """Return the seconds that the slowest store took, or None if any took no writes."""
    stores = [store for store in history.data if spared_nodes(history, store)]
    times = [check_availability(history, store, until=until).after_s for store in stores]
    return None if None in times else max(filter(None, times), default=None)


def _writes_by_node(
    store: StoreHistory, nodes: Collection[str], *, since: float, until: float
) -> dict[str, list[DataWrite]]:
    by_node = defaultdict(list)
    for write in tuple(store.writes):
        if write.node in nodes and since <= write.began and write.ended <= until:
            by_node[write.node].append(write)
    return by_node


def _last_successes(
    writes: Sequence[DataWrite], until: float, *, max_pause_s: float
) -> list[float]:
    """Return the ends of the successes since the last failure or long pause, in order."""
    failed_at = max((write.began for write in writes if not write.is_acknowledged), default=None)
    ends = sorted(write.ended for write in writes if failed_at is None or write.began > failed_at)
    first = len(ends)
    following = until
    while first and following - ends[first - 1] <= max_pause_s:
        first -= 1
        following = ends[first]
    return ends[first:]


def find_symptoms(store: StoreHistory, fault_at: float) -> Iterator[str]:
    """Yield a line for each node that worked before the fault, and has failed or lagged since."""
    writes = tuple(store.writes)
    for node in store.writers:
        own_writes = [write for write in writes if write.node == node]
        if all(write.is_acknowledged for write in own_writes if write.began < fault_at):
            yield from _lasting([(write.began, write.ended, write.error) for write in own_writes])
    for node in store.readers:
        reads = []
        for read in tuple(store.reads):
            if read.node == node:
                lag = f"{node} is behind" if read.missing and node in store.replicas else ""
                reads.append((read.began, read.ended, read.error or lag))
        yield from _lasting(reads)


def _lasting(operations: Sequence[tuple[float, float, str]]) -> Iterator[str]:
    """Yield the first problem that has lasted. An operation is its start, end and problem."""
    failing_since = None
    for began, ended, problem in operations:
        if not problem:
            failing_since = None
            continue
        if failing_since is None:
            failing_since = began
        if ended - failing_since >= SYMPTOM_S:
            yield problem
            return
