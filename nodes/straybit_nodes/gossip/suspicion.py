"""Tracks which peers failed, what reopens their cases, and how many messages each of them may cause."""

from __future__ import annotations

from collections import Counter

from straybit_nodes.gossip.messages import GossipEntry
from straybit_nodes.gossip.rules import Rules

PERIOD_S = 2.0
"""Minimum time between messages of one kind about one failed member; lower finds returned members sooner."""


class Suspicion:
    """`marks` holds the failed peers, each with the (generation, version) it was known by when it failed.

    `talk` counts the actions about failed peers by ("reopen" | "tell" | "verify", "done" | "damped").
    `failed-peer-damping` is July's action (b), less gossip about failed servers:
    it allows each kind of action about a failed member once in `PERIOD_S` seconds.
    """

    def __init__(self, rules: Rules, defences: frozenset[str]) -> None:
        self._rules = rules
        self._damps = "failed-peer-damping" in defences
        self._next: dict[tuple[str, str], float] = {}
        self.marks: dict[str, tuple[int, int]] = {}
        self.talk: Counter[tuple[str, ...]] = Counter()

    def clear(self) -> None:
        """Forget every mark."""
        self.marks.clear()
        self._next.clear()

    def news(self, entry: GossipEntry) -> bool:
        """Return whether this entry is newer than its owner's mark, and therefore reopens the case."""
        mark = self.marks.get(entry.owner)
        return mark is not None and self._rules.reopen_on_news and (entry.generation, entry.version) > mark

    def contact(self, peer: str) -> bool:
        """Return whether a message from `peer` reopens its case."""
        return peer in self.marks and self._rules.reopen_on_contact

    def may(self, kind: str, peer: str, now: float) -> bool:
        """Return whether to "reopen", "tell" or "verify" about `peer` now, and count the decision."""
        allowed = now >= self._next.get((kind, peer), 0.0)
        if allowed and self._damps:
            self._next[kind, peer] = now + PERIOD_S
        self.talk[kind, "done" if allowed else "damped"] += 1
        return allowed
