"""The longest time without a successful write.

That is the longest gap between two acknowledgements of a store, through whichever nodes.
A shard that a fault has hit also counts by itself, because the others would hide its outage.
So does each of the user's proxies. A write that was later lost is no success.
While the workload pauses, nobody knows whether a write would succeed.
It is no outage while straybit keeps nodes down for its own ends: to work on their disks,
or to wait for evidence of the fault.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterator, Sequence
from operator import attrgetter

import msgspec

from straybit.chaos.checkers.ledger import check_ledger, write_logs
from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.operations import DataModel, Operation
from straybit.chaos.history.records import TrialHistory

PAUSE_S = 1.5
"""How long a node may have no write in progress before the workload counts as paused."""


class Outage(msgspec.Struct, frozen=True):
    """A time span in which writes through `nodes` were tried, and none succeeded.

    `at_most_s` is an upper bound, which includes adjoining times in which no write was tried.
    """

    seconds: float
    at_most_s: float
    began: float
    nodes: tuple[str, ...]


def longest_outage_s(history: TrialHistory) -> float | None:
    """Return the longest time in a trial, in seconds, during which a store accepted no write.

    Return None without a workload, or if a pause of the workload may hide a longer outage. With bit
    rot, the workload pauses until the node works again or straybit gives up on it.
    """
    if history.rot:
        return None
    outages = find_outages(history)
    longest_s = max((outage.seconds for outage in outages), default=None)
    if longest_s is None or any(outage.at_most_s > longest_s for outage in outages):
        return None
    return round(longest_s, 6)


def find_outages(history: TrialHistory) -> list[Outage]:
    """Return every gap between two successful writes to a store in a trial, however short."""
    outages: list[Outage] = []
    for store in write_logs(history):
        writes = sorted(store.writes, key=attrgetter("began"))
        lost = _find_lost(history, store)
        servers = set(store.layout.writers).difference(store.layout.proxies)
        for nodes in _groups_of_writers(history, store):
            if own := [write for write in writes if write.node in nodes]:
                outages += _find_gaps(history, own, nodes, lost, servers=servers)
    return outages


def _find_lost(history: TrialHistory, store: StoreLog) -> set[str]:
    """Return the keys of a store's lost writes, so that they do not seem to end an outage.

    A write that only a follower lacks is not included.
    The node that took the last write is assumed not to be a follower.
    """
    layout = store.layout
    writers = [write.node for write in store.writes if write.is_ok and write.node in layout.writers]
    last_writer = writers[-1] if writers else ""
    if layout.model is DataModel.MESSAGES:
        topic = TopicFindings(layout, history.log)
        on_all_copies = [set(topic.missing.get(node, ())) for node in layout.replicas] or [set()]
        return topic.dropped.union(set.intersection(*on_all_copies))
    lost = {write.key for write in check_ledger(store).lost}
    if reading := store.audit.get(last_writer):
        return lost.intersection([*reading.missing, *reading.unread])
    return lost


def _groups_of_writers(history: TrialHistory, store: StoreLog) -> list[tuple[str, ...]]:
    layout = store.layout
    nodes = {write.node for write in store.writes}.difference(layout.proxies)
    groups = [tuple(sorted(nodes)), *((proxy,) for proxy in layout.proxies)]
    if layout.replicates_one_log:
        hit = (node for period in history.periods if period.is_outage for node in period.services)
        groups += [layout.holders[node] for node in hit if node in layout.holders]
    return list(dict.fromkeys(groups))


def _find_gaps(
    history: TrialHistory,
    writes: Sequence[Operation],
    nodes: tuple[str, ...],
    lost: Collection[str],
    *,
    servers: set[str],
) -> Iterator[Outage]:
    last_attempt = max(history.start, writes[-1].began)
    reverted = last_attempt if history.reverted is None else history.reverted
    end = max(last_attempt, reverted)
    pauses = [pause for node in nodes for pause in _find_pauses(history, writes, node)]
    if end > last_attempt:
        pauses.append((last_attempt, end))
    pauses.sort()

    kept = (write for write in writes if write.is_ok and write.key not in lost)
    successes = sorted((write.ended, write.node) for write in kept if write.ended > history.start)
    marks = [(history.start, ""), *successes, (math.inf, "")]
    for (began, _), (next_success, node) in itertools.pairwise(marks):
        ended = end if next_success == math.inf else next_success
        inside = [(since, until) for since, until in pauses if since < ended and until > began]
        # After a recovery, the workload rightly rests while its data is read.
        is_vague = any(since < reverted for since, _ in inside)
        own = _find_own_time(history, began, ended, {node} & servers or servers)
        for since, until in _without(began, ended, inside):
            seconds = _net_s(since, until, own)
            yield Outage(seconds, _net_s(began, ended, own) if is_vague else seconds, since, nodes)
        if ended >= end:  # a write that hangs may outlast all other attempts
            return


def _find_own_time(
    history: TrialHistory, began: float, ended: float, resumers: set[str]
) -> list[tuple[float, float]]:
    """Return the parts of a store's outage that straybit caused for its own purposes.

    In those time spans, it kept nodes down to apply a slow fault, or to wait for evidence of one.
    Return none if another node took over, since the failover may have needed all that time.
    """
    spans, held = [], set[str]()
    for period in history.faults:
        if not period.is_outage or period.ended is None or not began < period.ended <= ended:
            continue
        held.update(period.services)
        if period.is_slow_to_apply:
            spans.append((period.began, period.applied))
        if period.due is not None:
            spans.append((period.due, period.ended))
    return sorted(spans) if resumers <= held else []


def _net_s(began: float, ended: float, spans: Sequence[tuple[float, float]]) -> float:
    """Return the seconds from `began` to `ended` that lie outside the given time spans.

    The spans are in order, and may overlap.
    """
    parts = _without(began, ended, spans)
    return sum(max(0.0, min(until, ended) - since) for since, until in parts)


def _find_pauses(
    history: TrialHistory, writes: Sequence[Operation], node: str
) -> Iterator[tuple[float, float]]:
    own = [write for write in writes if write.node == node]
    busy_until = itertools.accumulate((write.ended for write in own), max)
    for ended, following in zip(busy_until, own[1:], strict=False):
        if following.began - max(ended, history.start) > PAUSE_S * history.traits.slow_motion:
            yield ended, following.began


def _without(
    began: float, ended: float, pauses: Sequence[tuple[float, float]]
) -> Iterator[tuple[float, float]]:
    for since, until in pauses:
        yield began, since
        began = max(began, until)
    yield began, ended
