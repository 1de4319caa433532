"""Find out, without a fault, which nodes of a store get which writes."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping
from functools import partial

from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.workload.session import StoreSession, WorkloadClock
from straybit.chaos.workload.stores import DataStore

SURVEY_WRITES = 40
"""How many writes tell a replica from a shard.

A node that holds three quarters of all data shows all of them once in 100,000 times.
"""
SURVEY_TIMEOUT_S = 15.0
"""How long a store may take to accept those writes, and again to copy them."""


def survey(store: DataStore, clock: WorkloadClock) -> str:
    """Set the `replicas`, `shards` and `holders` of a store. Return what is wrong, or ""."""
    problem = _survey(StoreSession(store, clock))
    return problem and store.explain(problem)


def _survey(session: StoreSession) -> str:
    store = session.store
    keys = session.acknowledged
    if problem := session.write_until(lambda: len(keys) >= SURVEY_WRITES, SURVEY_TIMEOUT_S):
        return problem
    # Only time tells a shard from a replica that is still catching up.
    holdings = session.read_until(_are_complete, _patience_s(store))
    store.replicas = {node for node, reading in holdings.items() if reading.is_complete}
    store.shards = {node for node, read in holdings.items() if 0 < len(read.missing) < len(keys)}
    problem = session.why_unseen(holdings)
    if store.shards and not problem:
        store.holders = _confirm_holders(session, _find_holders(session.so_far(), holdings))
    store.oldest_writes = list(session.so_far().promised.values())
    return problem


def _patience_s(store: DataStore) -> float:
    """Once the writes have expired, every node looks like a replica."""
    return min(SURVEY_TIMEOUT_S, (store.keeps_data_s or math.inf) / 4)


def _are_complete(holdings: Mapping[str, Reading]) -> bool:
    return all(reading.is_complete for reading in holdings.values())


def _find_holders(log: StoreLog, holdings: Mapping[str, Reading]) -> dict[str, set[str]]:
    """Return, for each node that has taken writes, the nodes that show all of them."""
    holders = {write.node: set(holdings) for write in log.promised.values()}
    for node, reading in holdings.items():
        for key in (*reading.missing, *reading.unread, *reading.expired):
            holders[log.puts[key].node].discard(node)
    return holders


def _confirm_holders(
    session: StoreSession, likely: Mapping[str, set[str]]
) -> dict[str, tuple[str, ...]]:
    """Write until chance cannot explain that a shard has all writes through some node."""
    store = session.store
    writers = [writer for writer, nodes in likely.items() if nodes & store.shards]
    if not writers:
        return {}

    def proven_writers() -> list[str]:
        counts = Counter(write.node for write in session.so_far().promised.values())
        return [writer for writer in writers if counts[writer] >= SURVEY_WRITES]

    session.layout.writers = tuple(writers)
    session.write_until(lambda: proven_writers() == writers, _patience_s(store))
    find_holders = partial(_find_holders, session.so_far())
    shown = find_holders(
        session.read_until(lambda holdings: find_holders(holdings) == likely, _patience_s(store))
    )
    holders = {writer: tuple(sorted(shown[writer])) for writer in proven_writers()}
    # After a failover, a follower takes the writes of its shard.
    for follower in store.shards - likely.keys():
        shards = {nodes for nodes in holders.values() if follower in nodes}
        if len(shards) == 1:
            holders[follower] = shards.pop()
    return holders
