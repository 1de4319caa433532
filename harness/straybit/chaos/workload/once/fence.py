"""Prove that no earlier write is still on its way, in a store that replicates one log.

A node applies that log in order. Once it shows a new write, the *fence*, it has every earlier one
that it will ever get. So what it lacks in a later read is lost, and the audit need not wait for it.
"""

from __future__ import annotations

from collections.abc import Mapping

from straybit.chaos.checkers.readings import Reading, find_owed
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.connections.store import KeyPath, Store
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.pacer import WorkloadClock

PATIENCE_S = 0.5
"""How long to wait for the fence to show.

The next pass of the audit tries again, since the fence itself may be lost.
"""


def has_caught_up(store: Store, path: KeyPath, clock: WorkloadClock) -> bool:
    """Return whether all of a store's replicas have caught up with their replication log.

    This writes through every node, and checks that each soon returns the new writes of its shard.
    """
    if not store.replicates_one_log:
        return False
    keys = UniqueKeys(store, path, clock)
    keys.write_through(path.writers, TrialStage.BASELINE)
    fences = set(keys.acknowledged)

    def shows_one(reading: Reading) -> bool:
        unseen = {*reading.missing, *reading.changed, *reading.expired}
        return not reading.unread and bool(fences - unseen)

    def are_shown(holdings: Mapping[str, Reading]) -> bool:
        return all(map(shows_one, holdings.values())) and not find_owed(keys.so_far(), holdings)

    return bool(fences) and are_shown(keys.read_until(are_shown, PATIENCE_S))
