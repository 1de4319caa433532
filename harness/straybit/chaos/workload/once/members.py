"""What the keys that are written once expect of a node that joins or leaves during a trial."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from straybit.chaos.checkers.readings import Reading, StoreLog, find_owed
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.stores.members import without


def add_to_layout(keys: UniqueKeys, node: str) -> None:
    """Use a node that the store has just got."""
    layout, path = keys.layout, keys.path
    layout.joined += (node,)
    if node in path.writers:
        layout.writers += (node,)
    if node in path.readers:
        keys.readers += (node,)
        layout.readers += (node,)
    if node in path.replicas:
        layout.replicas += (node,)


def remove_from_layout(keys: UniqueKeys, node: str) -> None:
    """Stop using a node. What it has acknowledged is still owed."""
    layout = keys.layout
    keys.readers = without(keys.readers, node)
    layout.writers = without(layout.writers, node)
    layout.readers = without(layout.readers, node)
    layout.replicas = without(layout.replicas, node)
    layout.holders = {writer: without(nodes, node) for writer, nodes in layout.holders.items()}
    layout.copies = max(1, layout.copies - 1)


class Newcomer:
    """Tells when a new node has the data from before its start. The audit checks the rest."""

    def __init__(self, keys: UniqueKeys, node: str) -> None:
        self.is_replica = node in keys.layout.replicas
        self._keys = keys
        self._node = node
        self._earlier = keys.kept_keys()
        self._has_all = False

    def describe_lack(self) -> Iterator[str]:
        """Read, and yield a line unless it has what it must."""
        if self._has_all:
            return
        node = self._node
        known = self._keys.kept_keys()
        holdings = self._keys.read_everywhere(TrialStage.INTERLUDE)
        log = self._keys.so_far()
        shown = _shown_by(holdings[node], known)
        if log.layout.replicates_one_log and not self.is_replica:
            self._find_shard(log, holdings, shown)

        if error := holdings[node].error:
            yield f"{node} cannot be read: {error}"
        elif not shown:
            yield f"{node} has none of the data"
        elif lacked := self._earlier.intersection(find_owed(log, holdings).get(node, ())):
            yield f"{node} lacks {len(lacked):,} writes from before its start"
        else:
            self._has_all = self.is_replica

    def _find_shard(self, log: StoreLog, holdings: Mapping[str, Reading], shown: set[str]) -> None:
        """A node that has a copy of some write of a shard follows its log, and so owes them all."""
        holders = {}
        for writer, nodes in log.layout.holders.items():
            others = without(nodes, self._node)
            keys = {key for key in shown if log.puts[key].node in others}
            is_copy = any(_shown_by(holdings[other], keys) for other in others if other in holdings)
            holders[writer] = (*others, self._node) if is_copy else others
        log.layout.holders = holders


def _shown_by(reading: Reading, keys: set[str]) -> set[str]:
    return keys.difference(reading.missing, reading.unread, reading.expired)
