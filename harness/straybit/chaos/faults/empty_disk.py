"""A replaced disk: a node comes back with empty volumes, and must get its data again.

Where a command or a client reads the node's own replica, that tells what the node has.
A read of S3 does not, because it asks the other nodes. There, the workload's keys and values
that were in the node's files must be in them again. A queue moves on, so any of its messages do.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.disks import NodeDisks
from straybit.chaos.faults.disk_outage import DiskEvent, DiskOutage, format_size
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.site import Site
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN, digits_of, key_of
from straybit_faults.disk.private.protocol import DiskUsage


class EmptyDisk(msgspec.Struct, frozen=True, tag=True):
    """A node, or a group, that is killed, and started again with empty volumes before the block.

    In a `Step` with `for_s`, it stays down for that long.
    The recovery ends when the node has the workload's data again.
    """

    host: str

    def bind(self, site: Site) -> list[Fault]:
        """Return a fault for each node that is to restart with an empty disk.

        Raises FlipIdError if the cluster cannot have them.
        """
        disks = site.disks.of_nodes(site.members(self.host), repr(self), halts=True)
        replacement = _Replacement(disks)
        return [_Emptied(replacement, node) for node in disks.nodes]


class _Replacement(DiskEvent):
    def __init__(self, disks: NodeDisks) -> None:
        super().__init__(disks)
        self.holdings: dict[str, _Holding] = {}

    def happen(self) -> None:
        disks = self.disks
        self.holdings = {node: _Holding(node, disks, self.written) for node in disks.nodes}
        disks.halt()
        for node, holding in self.holdings.items():
            holding.search_files()
            if (usage := disks.usage(node)).files:
                self.receipts[node] = f"{node} lost {_describe_usage(usage)}"
        disks.erase()


class _Holding:
    """The workload's data that one node held before its disk was emptied."""

    def __init__(self, node: str, disks: NodeDisks, written: Sequence[UniqueValues]) -> None:
        self._node = node
        self._disks = disks
        self._written = written
        self._shown: dict[UniqueValues, set[str]] = {}
        for unique in written:
            if node in unique.layout.readers and unique.shows_copies:
                kept = unique.kept_keys()
                self._shown[unique] = kept - unique.lacked_by(node, kept)
        self._elsewhere: set[str] = set()
        """The keys that this node lacked while another node showed them."""
        self._in_files: set[str] = set()
        self._owed_to_files: set[str] = set()
        self._not_in_files: set[str] = set()
        self._queues: list[UniqueValues] = []

    def _search(self) -> set[str]:
        return self._disks.search(self._node, KEY_OR_VALUE_PATTERN)

    def search_files(self) -> None:
        """Record which of the workload's current keys and values are in a node's files.

        The files may also have the remains of failed writes and of earlier runs.
        """
        live: set[str] = set()
        for unique in self._written:
            if unique not in self._shown:
                live.update(unique.kept_keys(), unique.store.quota.keys())
        self._in_files = self._search()
        self._owed_to_files = {mark for mark in self._in_files if key_of(mark) in live}
        self._not_in_files = set(self._owed_to_files)
        queues = (unique for unique in self._written if unique.layout.is_queue)
        self._queues = list(filter(self._has_messages_of, queues))

    def _has_messages_of(self, queue: UniqueValues) -> bool:
        return bool(self._disks.search(self._node, digits_of(queue.run)))

    def find_lack(self) -> list[Problem]:
        """Return a problem if a node whose disk was emptied still lacks data that it had.

        Only data that it could get back counts.
        """
        if not all(map(self._has_messages_of, self._queues)):
            sentence = f"{self._node} no longer stores the messages of the queue"
            return [Problem(ProblemKind.BEHIND, sentence, self._node)]
        if self._not_in_files:
            self._not_in_files -= self._search()
        had = set(map(key_of, self._owed_to_files))
        lacks = set(map(key_of, self._not_in_files))
        for unique in self._written:
            store, now = unique.so_far(), unique.clock.now()
            lacks -= unique.store.quota.deleted
            lacks -= {key for key in store.puts if store.may_have_expired(key, now)}
        for unique, keys in self._shown.items():
            had |= keys
            lacks |= self._find_obtainable(unique, unique.lacked_by(self._node, keys))
        if not lacks:
            return []
        sentence = f"{self._node} lacks {len(lacks):,} of the {len(had):,} writes that it had"
        return [Problem(ProblemKind.BEHIND, sentence, self._node)]

    def _find_obtainable(self, unique: UniqueValues, lacked: set[str]) -> set[str]:
        """Return the keys that a node with an emptied disk lacks, and could get from another node.

        A write that no node has is lost. The final check of the data reports that; it delays no
        recovery.
        """
        unknown = lacked - self._elsewhere
        for peer in unique.layout.readers:
            if unknown and peer != self._node:
                still_unknown = unique.lacked_by(peer, unknown)
                self._elsewhere |= unknown - still_unknown
                unknown = still_unknown
        return lacked & self._elsewhere

    def explain_doubt(self) -> str:
        """Return why it is unknown whether a node with an emptied disk has its data back, or ""."""
        node = self._node
        if self._owed_to_files or self._queues:
            return ""
        if not any(self._shown.values()):
            return (
                f"the workload's data was not found in the files of {node}, so nothing shows "
                "when it is back. Give that node a `read` that prints its own replica"
            )
        if self._in_files and self._in_files.isdisjoint(self._search()):
            return (
                f"none of the ids that were in the files of {node} is there again. "
                "Check that `read` prints its own replica, and does not ask another node"
            )
        return ""


class _Emptied(DiskOutage):
    ends_at_once = True

    def __init__(self, replacement: _Replacement, node: str) -> None:
        super().__init__(replacement, node)
        self.name = repr(EmptyDisk(node))
        self.description = f"the loss of the disk of {node}"
        self.own_probe = HealthProbe("disk", self._find_lack)
        self._replacement = replacement

    def explain_miss(self) -> str:
        return f"the volumes of {self._node} held no data. Check that it keeps its data there"

    def describe_effect(self) -> str:
        usage = _describe_usage(self._replacement.disks.usage(self._node))
        return "".join(f"{receipt}, and now has {usage}" for receipt in self.receipts())

    def _find_lack(self) -> Sequence[Problem]:
        return self._replacement.holdings[self._node].find_lack()

    def explain_doubt(self) -> str:
        return self._replacement.holdings[self._node].explain_doubt()


def _describe_usage(usage: DiskUsage) -> str:
    files = "file" if usage.files == 1 else "files"
    return f"{format_size(usage.size)} in {usage.files:,} {files}"
