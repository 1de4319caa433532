"""Notice that a store has replaced the leader that a fault has hit."""

from __future__ import annotations

from collections.abc import Collection

from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.leader import ask_for_leaders
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.pacer import WorkloadClock


class Failover:
    """Detects a failover: a follower takes over after a fault has hit the store's leader.

    Create it before the fault, so that the leaders of other shards do not count as new ones.
    """

    def __init__(self, store: Store, clock: WorkloadClock, *, victims: Collection[str]) -> None:
        self._store = store
        self._clock = clock
        spared = [node for node in store.nodes_with(Kind.LEADER) if node not in victims]
        leaders = self._leaders_among(spared)
        self._followers = [node for node in spared if node not in leaders]
        self._successors: set[str] = set()

    def has_happened(self) -> bool:
        """Return whether a follower has taken over as the leader of the store.

        It must have led at the previous call, too, so that it has had time to take writes.
        """
        earlier, self._successors = self._successors, self._leaders_among(self._followers)
        return bool(earlier & self._successors)

    def _leaders_among(self, nodes: list[str]) -> set[str]:
        reasons = ask_for_leaders(self._store, nodes, self._clock)
        return {node for node, reason in reasons.items() if reason is None}
