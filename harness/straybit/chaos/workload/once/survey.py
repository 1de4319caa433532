"""Find out, without a fault, which nodes of a store get which writes."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Mapping
from functools import partial

from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.errors import TargetError
from straybit.chaos.history.survey import StoreSurvey
from straybit.chaos.workload.connections.store import KeyPath, Store
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import describe_early_loss, describe_loss, why_unseen
from straybit.chaos.workload.pacer import WorkloadClock

SURVEY_WRITES = 40
"""How many writes tell a replica from a shard.

A node that holds three quarters of all data shows all of them once in 100,000 times.
"""
MAX_LOST_SHARE = 0.125
"""The largest share of writes that a node may lack before it is taken for a shard."""
SURVEY_TIMEOUT_S = 15.0
"""How long a store may take to accept the survey's writes, and again to copy them."""
_PARTLY_SHOWN = (
    "A write must fail unless it was stored, and the reads must cover every node's data."
)


class Survey:
    """Finds out which of a store's nodes are replicas or shards, by writing and reading keys.

    Raises TargetError if those writes or reads do not work.
    """

    def __init__(self, store: Store, path: KeyPath, clock: WorkloadClock) -> None:
        self._store = store
        self._path = path
        self._keys = keys = UniqueKeys(store, path, clock)
        # Once the writes have expired, every node looks like a replica.
        self._patience_s = min(SURVEY_TIMEOUT_S, (store.keeps_data_s or math.inf) / 4)

        def has_enough() -> bool:
            return len(keys.acknowledged) >= SURVEY_WRITES

        if problem := keys.write_until(has_enough, SURVEY_TIMEOUT_S):
            raise TargetError(store.explain(path, problem))
        # Only time tells a shard from a replica that is still catching up.
        self._holdings = keys.read_until(_are_complete, self._patience_s)
        self.early_loss = describe_early_loss(keys.so_far(), self._holdings)
        if not self.early_loss:
            self._require_shown()
            self.early_loss = self._find_loss_on_replica()

    def _require_shown(self) -> None:
        if problem := why_unseen(self._keys.so_far(), self._holdings):
            advice = _PARTLY_SHOWN if self.reach() else ""
            raise TargetError(self._store.explain(self._path, problem, advice=advice))

    def _find_loss_on_replica(self) -> str:
        """Describe the writes that a replica has lost without a fault, or return an empty string.

        A node that lacks a few writes counts as a replica, and not as a shard, if it gets all later
        ones.
        """
        keys = self._keys
        first = set(keys.acknowledged)
        suspects = [
            node
            for node, reading in self._holdings.items()
            if 0 < len(reading.missing) <= MAX_LOST_SHARE * len(first)
        ]
        if not suspects:
            return ""

        def has_enough() -> bool:
            return len(keys.acknowledged) >= len(first) + SURVEY_WRITES

        def replicas(holdings: Mapping[str, Reading]) -> list[str]:
            answers = [holdings[node] for node in suspects if not holdings[node].unread]
            return [reading.node for reading in answers if first.issuperset(reading.missing)]

        keys.write_until(has_enough, self._patience_s)
        self._holdings = keys.read_until(lambda now: replicas(now) == suspects, self._patience_s)
        for node in replicas(self._holdings) if has_enough() else ():
            if lost := self._holdings[node].missing:
                return describe_loss(keys.so_far(), lost, place=node)
        return ""

    def reach(self) -> dict[str, set[str]]:
        """Return, for each node, the nodes that can read at least one write sent through it.

        Nodes that have accepted no write are left out.
        """
        promised = self._keys.so_far().promised
        reach = defaultdict(set)
        for node, reading in self._holdings.items():
            for key in promised.keys() - {*reading.missing, *reading.unread, *reading.expired}:
                reach[promised[key].node].add(node)
        return reach

    def conclude(self) -> None:
        """Record which of a store's nodes returned all test writes, and which only a shard."""
        path, holdings = self._path, self._holdings
        path.is_surveyed = True
        path.early_loss = self.early_loss
        if self.early_loss:
            return
        count = len(self._keys.acknowledged)
        path.replicas = {node for node, reading in holdings.items() if reading.is_complete}
        path.shards = {node for node, read in holdings.items() if 0 < len(read.missing) < count}
        if (told := self._store.survey(())) and told.is_unsharded:
            self._require_copies(told)
        if path.shards:
            path.holders = self._confirm_holders(_find_holders(self._keys.so_far(), holdings))
        path.oldest_writes = list(self._keys.so_far().promised.values())

    def _require_copies(self, told: StoreSurvey) -> None:
        """Treat every node of a store as a replica, since each says that it keeps all data.

        Raises TargetError if a node returns none of the test writes.
        """
        path = self._path
        for node, reading in self._holdings.items():
            if len(reading.missing) == len(self._keys.acknowledged):
                problem = f"{node} should have a replica, but shows none of straybit's writes"
                raise TargetError(
                    self._store.explain(path, problem, advice=_why_no_copy(told, node))
                )
        path.replicas |= path.shards
        path.shards = set()
        path.required = set(path.readers)

    def _confirm_holders(self, likely: Mapping[str, set[str]]) -> dict[str, tuple[str, ...]]:
        """Return, for each node of a sharded store, the nodes that get all writes sent to it.

        This writes enough keys that a node cannot have them all by chance.
        """
        keys, shards = self._keys, self._path.shards
        writers = [writer for writer, nodes in likely.items() if nodes & shards]
        if not writers:
            return {}

        def proven_writers() -> list[str]:
            counts = Counter(write.node for write in keys.so_far().promised.values())
            return [writer for writer in writers if counts[writer] >= SURVEY_WRITES]

        keys.layout.writers = tuple(writers)
        keys.write_until(lambda: proven_writers() == writers, self._patience_s)
        find_holders = partial(_find_holders, keys.so_far())
        shown = find_holders(
            keys.read_until(lambda holdings: find_holders(holdings) == likely, self._patience_s)
        )
        holders = {writer: tuple(sorted(shown[writer])) for writer in proven_writers()}
        # After a failover, a follower takes the writes of its shard.
        for follower in shards - likely.keys():
            own_shards = {nodes for nodes in holders.values() if follower in nodes}
            if len(own_shards) == 1:
                holders[follower] = own_shards.pop()
        return holders


def describe_filters(survey: StoreSurvey, node: str) -> str:
    """Return advice if replication filters keep some data from reaching a node, or else "".

    The filters may be set on that node, or on the one that it replicates from.
    """
    upstream = survey.nodes[node].follows if node in survey.nodes else ""
    for name in filter(survey.nodes.__contains__, (node, upstream)):
        if filters := survey.nodes[name].filters:
            return (
                f"{name} filters the replication with {', '.join(filters)}. "
                "Set `database` to one that is replicated."
            )
    return ""


def _why_no_copy(survey: StoreSurvey, node: str) -> str:
    return describe_filters(survey, node) or (
        f"It follows {survey.nodes[node].follows or 'no node'}. "
        "If it is not meant to get new writes at once, remove it from `nodes`."
    )


def _are_complete(holdings: Mapping[str, Reading]) -> bool:
    return all(reading.is_complete for reading in holdings.values())


def _find_holders(log: StoreLog, holdings: Mapping[str, Reading]) -> dict[str, set[str]]:
    """Return, for each node, the nodes that can read every write sent through it.

    Nodes that have accepted no write are left out.
    """
    holders = {write.node: set(holdings) for write in log.promised.values()}
    for node, reading in holdings.items():
        for key in (*reading.missing, *reading.unread, *reading.expired):
            holders[log.puts[key].node].discard(node)
    return holders
