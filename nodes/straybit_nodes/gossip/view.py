"""A member's entries of all members, in the order in which they were received."""

from __future__ import annotations

from collections.abc import Iterable
from operator import attrgetter

from straybit_nodes.gossip.messages import LEFT, DigestRow, GossipEntry

_COUNT_BITS = 40
"""Bits of a mark that count changes: enough for 2,000 per second for 17 years.

The other 24 identify the memory.
"""
_rank = attrgetter("generation", "version", "address", "status", "load")


def format_entry(entry: GossipEntry) -> dict[str, int]:
    """Return an entry in the format of /view."""
    return {
        "address": entry.address,
        "status": entry.status,
        "load": entry.load,
        "generation": entry.generation,
        "version": entry.version,
    }


class EntryTable:
    """Entries by owner.

    New entries are ignored beyond `LIMIT` owners, so that the view always fits into a frame.
    `mark` identifies the memory and counts its changes,
    so changes before and after a mark can be distinguished,
    and a mark of another memory (of a process that has ended) is recognised.
    `summary` is equal for two views with the same entries, except those of members that have left.
    `memory` identifies the memory;
    after `clear` it is 1 again, so that cleared clusters behave identically.
    """

    LIMIT = 16_384

    def __init__(self, memory: int = 1) -> None:
        self.entries: dict[str, GossipEntry] = {}
        self.summary = 0
        self.mark = (memory % (1 << 24) or 1) << _COUNT_BITS
        self._changed: dict[str, int] = {}

    def put(self, entry: GossipEntry) -> None:
        """Store an entry, replacing any earlier one."""
        owner = entry.owner
        held = self.entries.get(owner)
        if held is not None:
            self.summary ^= _summary_hash(held)
            del self._changed[owner]
        self.entries[owner] = entry
        self.summary ^= _summary_hash(entry)
        self.mark += 1
        self._changed[owner] = self.mark

    def drop(self, owner: str) -> None:
        """Remove the entry of an owner."""
        held = self.entries.pop(owner, None)
        if held is not None:
            self.summary ^= _summary_hash(held)
            del self._changed[owner]

    def better(self, entry: GossipEntry) -> bool:
        """Return whether the rules prefer this entry to the stored one.

        Tombstones of unknown members are ignored.
        """
        held = self.entries.get(entry.owner)
        if held is None:
            return len(self.entries) < self.LIMIT and entry.status != LEFT
        return held.row is not entry.row and wins(entry, held)

    def clear(self) -> None:
        """Remove all entries and reset the marks."""
        self.entries.clear()
        self._changed.clear()
        self.summary = 0
        self.mark = 1 << _COUNT_BITS

    def rows(self) -> tuple[DigestRow, ...]:
        """Return the rows of a digest that covers all entries."""
        return tuple([entry.row for entry in self.entries.values()])

    def since(self, mark: int) -> list[GossipEntry] | None:
        """Return the entries that changed after `mark`, latest first.

        Return None if the mark belongs to another memory.
        """
        if not same_memory(mark, self.mark) or mark > self.mark:
            return None
        entries = self.entries
        return [entries[owner] for owner, at in reversed(self._changed.items()) if at > mark]

    def pick(self, owners: Iterable[str], own: str) -> tuple[GossipEntry, ...]:
        """Return the known entries of `owners`, and always the entry of `own`."""
        wanted = {*owners, own}
        return tuple([self.entries[owner] for owner in sorted(wanted) if owner in self.entries])


def same_memory(one: int, other: int) -> bool:
    """Return whether two marks belong to the same memory."""
    return one >> _COUNT_BITS == other >> _COUNT_BITS


def wins(theirs: GossipEntry, ours: GossipEntry) -> bool:
    """Return whether `theirs` replaces `ours`; both must have the same owner.

    The larger generation wins, then the larger version.
    A correct owner never creates two different entries with the same version,
    so if these are equal, one is damaged.
    The larger entry wins, as in last-writer-wins registers,
    so all members end with the same one in any order.
    """
    return _rank(theirs) > _rank(ours)


def _summary_hash(entry: GossipEntry) -> int:
    return 0 if entry.status == LEFT else entry.row.hash
