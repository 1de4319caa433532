"""How soon the nodes that a fault did not hit took writes again, and whether requests failed."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from operator import attrgetter
from typing import TypeVar

import msgspec

from straybit.chaos.checkers.ledger import fault_began_at, write_logs
from straybit.chaos.checkers.load import net_time_s
from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.checkers.stores import service_of_node
from straybit.chaos.history.operations import Operation
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.visitor import names_visitor

T = TypeVar("T", Operation, Reading)

STEADY_S = 2.0
"""How long writes must keep succeeding to count as available.

A longer pause between two successes is an outage.
"""
TELLING_WRITES = 2
"""How many of a node's last writes before a fault must succeed to show that it takes writes."""
SYMPTOM_S = 1.0
"""How long a node must fail or lag before that counts as the effect of a fault."""


class Availability(msgspec.Struct, frozen=True):
    """How soon a store took writes again after a fault.

    `after_s` is the time until writes began to succeed without interruption, or None if they never
    did.
    """

    after_s: float | None
    is_steady: bool = False
    last_error: str = ""
    proxy: str = ""
    """The user's proxy that this result is about, if the nodes themselves did better."""


def spared_nodes(history: TrialHistory, store: StoreLog) -> list[str]:
    """Return the nodes that should still take a store's writes, since no fault took them down.

    If a fault hit one shard of a replicated log, only that shard's nodes count: the other shards
    say nothing about its failover.
    """
    outages = [period for period in history.periods if period.is_outage]
    hit = {service for period in outages for service in period.services}
    layout = store.layout
    if layout.is_application and all(map(names_visitor, layout.writers)):
        # `expect_available` asks that only with `callers`
        return []
    spared = [node for node in layout.writers if node not in hit]
    if not layout.replicates_one_log:
        return spared
    in_hit_shards = {node for victim in hit for node in layout.holders.get(victim, ())}
    return [node for node in spared if node in in_hit_shards or not in_hit_shards]


def check_availability(history: TrialHistory, store: StoreLog, *, until: float) -> Availability:
    """Return how long the nodes that a fault spared needed to accept writes again.

    If they were in time, also time the writes through each of the user's proxies,
    and return the worst result.
    Only the writes that had ended by `until` count.
    """
    direct = _through_any(history, store, spared_nodes(history, store), until=until)
    is_late = (direct.after_s or 0.0) > (history.available_within_s or math.inf)
    if not direct.is_steady or is_late:
        return direct
    hit = {service_of_node(node) for period in history.periods for node in period.services}
    results = [direct]
    for proxy in sorted(set(store.layout.proxies) - hit):
        result = _through_any(history, store, [proxy], until=until)
        results.append(msgspec.structs.replace(result, proxy=proxy))
    return max(results, key=lambda one: (one.after_s is None, not one.is_steady, one.after_s or 0))


def _through_any(
    history: TrialHistory, store: StoreLog, nodes: Collection[str], *, until: float
) -> Availability:
    fault_at = fault_began_at(history)
    applied_at = max((period.applied for period in history.faults), default=fault_at)
    by_node = _writes_by_node(store, nodes, since=applied_at, until=until)
    steady_s = STEADY_S * history.traits.slow_motion
    series = []
    for writes in by_node.values():
        if ends := _last_successes(history, writes, until, max_pause_s=steady_s):
            series.append(ends)
    errors = [write.error for writes in by_node.values() for write in writes if write.error]
    last_error = errors[-1] if errors else ""
    if not series:
        return Availability(None, last_error=last_error)
    ends = min(series)
    return Availability(ends[0] - fault_at, ends[-1] - ends[0] >= steady_s, last_error)


def time_to_available(history: TrialHistory, *, until: float) -> float | None:
    """Return the seconds from a fault until the slowest store took writes again.

    Return None if some store never did.
    """
    stores = [store for store in write_logs(history) if spared_nodes(history, store)]
    times = [check_availability(history, store, until=until).after_s for store in stores]
    return None if None in times else max(filter(None, times), default=None)


def find_unavailable(history: TrialHistory) -> Iterator[StoreLog]:
    """Yield the stores that took no writes during a fault within the test's time limit."""
    if history.available_within_s is None or history.reverted is None:
        return
    for store in write_logs(history):
        if spared_nodes(history, store):
            after_s = check_availability(history, store, until=history.reverted).after_s
            if after_s is None or after_s > history.available_within_s:
                yield store


def has_every_write_failed(history: TrialHistory, store: StoreLog) -> bool:
    """Return whether a store accepted no write, and failed some, while one of the faults lasted."""
    for period in history.periods:
        ended = math.inf if period.ended is None else period.ended
        during = [write for write in store.writes if period.applied <= write.began < ended]
        has_failed = any(not write.is_ok for write in during)
        if has_failed and not any(write.is_ok and write.ended <= ended for write in during):
            return True
    return False


def count_failed_writes(history: TrialHistory) -> int:
    """Return how many of the workload's writes failed since the trial's first fault.

    Nodes that had already refused writes before that fault are left out.
    """
    fault_at = fault_began_at(history)
    count = 0
    for store in write_logs(history):
        failed = [write for write in store.writes if not write.is_ok]
        refusing = {write.node for write in failed if write.ended < fault_at}
        count += sum(write.node not in refusing for write in failed)
    return count


def _writes_by_node(
    store: StoreLog, nodes: Collection[str], *, since: float, until: float
) -> dict[str, list[Operation]]:
    by_node = defaultdict(list)
    for write in store.writes:
        if write.node in nodes and since <= write.began and write.ended <= until:
            by_node[write.node].append(write)
    return by_node


def _last_successes(
    history: TrialHistory, writes: Sequence[Operation], until: float, *, max_pause_s: float
) -> list[float]:
    """Return the end times of a node's latest unbroken run of successful writes.

    A failed write or a pause above `max_pause_s` breaks a run.
    """
    failed_at = max((write.began for write in writes if not write.is_ok), default=None)
    ends = sorted(write.ended for write in writes if failed_at is None or write.began > failed_at)
    first = len(ends)
    following = until
    while first:
        since = ends[first - 1]
        pause_s = following - since
        if pause_s > max_pause_s and net_time_s(history, pause_s, since=since) > max_pause_s:
            break
        first -= 1
        following = ends[first]
    return ends[first:]


def find_symptoms(store: StoreLog, fault_at: float, *, since: float) -> Iterator[Problem]:
    """Yield a problem for each node of a store that keeps failing requests or serving old data."""
    for node in store.layout.writers:
        writes = [write for write in store.writes if write.node == node]
        has_worked = all(write.is_ok for write in writes if write.began < fault_at)
        if has_worked and (write := _first_lasting(writes, attrgetter("error"), since)):
            yield _failure_of(node, ProblemKind.FAILED_REQUEST, write.error)
    for node in store.layout.readers:
        reads = [read for read in store.reads if read.node == node]
        has_failed = _has_failed_or_lags if node in store.layout.replicas else attrgetter("error")
        if (read := _first_lasting(reads, has_failed, since)) and read.error:
            yield _failure_of(node, ProblemKind.UNREADABLE, read.error)
        elif read:
            yield Problem(ProblemKind.BEHIND, f"{node} is behind", node)


def _has_failed_or_lags(read: Reading) -> bool:
    return bool(read.error or read.missing)


def _failure_of(node: str, kind: ProblemKind, error: str) -> Problem:
    return Problem(kind, error if node in error else f"{node}: {error}", node)


def required_writers(store: StoreLog, fault_at: float) -> tuple[str, ...]:
    """Return the nodes that must accept writes again for a store to count as recovered.

    Return none if any node refused writes before the fault.
    The store then has read-only followers, and its leader may have become one.
    """
    if store.layout.has_no_followers:
        return store.layout.writers
    writers = tuple(node for node in store.layout.writers if node not in store.layout.joined)
    for node in writers:
        before = [write for write in store.writes if write.node == node and write.ended <= fault_at]
        if not before or not all(write.is_ok for write in before[-TELLING_WRITES:]):
            return ()
    return writers


def _first_lasting(
    operations: Sequence[T], has_failed: Callable[[T], object], since: float
) -> T | None:
    """Return the first request that shows that a node has kept failing for `SYMPTOM_S` seconds.

    Return None if no series of failed requests lasted that long.
    """
    failing_since = None
    for operation in operations:
        if not has_failed(operation) or operation.ended < since:
            failing_since = None
            continue
        if failing_since is None:
            failing_since = operation.began
        if operation.ended - failing_since >= SYMPTOM_S:
            return operation
    return None
