"""What the default workload expects of a node that joins or leaves its store during a trial."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping

from straybit.chaos.checkers.readings import Reading, StoreLog, find_owed
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.workload.capabilities import Capability
from straybit.chaos.workload.connections.members import without
from straybit.chaos.workload.once.keys import UniqueKeys


class MemberFollower(Capability):
    """A workload that can go on while nodes join or leave its store."""

    @abstractmethod
    def admit(self, node: str) -> Newcomer | None:
        """Start checking that a node which has joined the store gets the workload's data.

        Return the object that checks this.
        Return None if that node's own replica cannot be read.
        """

    @abstractmethod
    def dismiss(self, node: str) -> None:
        """Continue the workload without a node that has left the store."""


def remove_from_layout(keys: UniqueKeys, node: str) -> None:
    """Stop writing to and reading from a node that has left a store.

    The writes that it has acknowledged must still survive on other nodes.
    """
    layout = keys.layout
    keys.readers = without(keys.readers, node)
    layout.writers = without(layout.writers, node)
    layout.readers = without(layout.readers, node)
    layout.replicas = without(layout.replicas, node)
    layout.holders = {writer: without(nodes, node) for writer, nodes in layout.holders.items()}
    layout.copies = max(1, layout.copies - 1)


class Newcomer:
    """Checks that a node which joins a store gets the data from before it started.

    The trial's final read-back checks the later data.

    It calls `send_through` once clients may use the node. Before that, the node may be a store of
    its own, which rightly drops its writes when it is told to join.
    """

    def __init__(
        self, keys: UniqueKeys, node: str, send_through: Callable[[Collection[str]], None]
    ) -> None:
        self.is_replica = node in keys.path.replicas
        self.keys = keys
        self._node = node
        self._send_through = send_through
        self._earlier = keys.kept_keys()
        self._has_all = False
        self._is_in_use = False

        layout = keys.layout
        layout.joined += (node,)
        keys.readers += (node,)
        layout.readers += (node,)
        if self.is_replica:
            layout.replicas += (node,)
        elif layout.replicates_one_log:  # a new shard only gets the writes that are sent to it
            self._use()

    def _use(self) -> None:
        if self._is_in_use:
            return
        self._is_in_use = True
        if self._node in self.keys.path.writers:
            self.keys.layout.writers += (self._node,)
        self._send_through([self._node])

    def find_lack(self) -> Iterator[Problem]:
        """Read a node that has joined a store; yield a problem if it lacks required data."""
        if self._has_all:
            return
        node = self._node
        known = self.keys.kept_keys()
        holdings = self.keys.read_everywhere(TrialStage.INTERLUDE)
        log = self.keys.so_far()
        shown = _shown_by(holdings[node], known)
        if log.layout.replicates_one_log and not self.is_replica:
            self._find_shard(log, holdings, shown)

        if error := holdings[node].error:
            yield Problem.unreadable(node, error)
        elif not shown:
            yield Problem(ProblemKind.BEHIND, f"{node} has none of the data", node)
        elif lacked := self._earlier.intersection(find_owed(log, holdings).get(node, ())):
            sentence = f"{node} lacks {len(lacked):,} writes from before its start"
            yield Problem(ProblemKind.BEHIND, sentence, node)
        else:
            self._has_all = self.is_replica
            self._use()

    def _find_shard(self, log: StoreLog, holdings: Mapping[str, Reading], shown: set[str]) -> None:
        """Record which shards a newly joined node replicates, judging by the writes that it has.

        A node with one write of a shard follows its replication log,
        and so must get all writes of that shard.
        """
        holders = {}
        for writer, nodes in log.layout.holders.items():
            others = without(nodes, self._node)
            keys = {key for key in shown if log.puts[key].node in others}
            is_copy = any(_shown_by(holdings[other], keys) for other in others if other in holdings)
            holders[writer] = (*others, self._node) if is_copy else others
        log.layout.holders = holders


def _shown_by(reading: Reading, keys: set[str]) -> set[str]:
    return keys.difference(reading.missing, reading.unread, reading.expired)
