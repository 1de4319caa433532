"""`failed-peer-damping`: July's action (b), less gossip about failed servers."""

from __future__ import annotations

from collections import Counter

PERIOD_S = 2.0
"""Minimum time between messages of one kind about one failed member; lower finds returned members sooner."""


class Damping:
    """If it is `on`, allows each kind of action about a failed member once in `PERIOD_S` seconds.

    `talk` counts the actions about failed peers by ("reopen" | "tell" | "verify", "done" | "damped").
    """

    def __init__(self, *, on: bool) -> None:
        self._on = on
        self._next: dict[tuple[str, str], float] = {}
        self.talk: Counter[tuple[str, ...]] = Counter()

    def clear(self) -> None:
        """Allow every action again."""
        self._next.clear()

    def may(self, kind: str, peer: str, now: float) -> bool:
        """Return whether to "reopen", "tell" or "verify" about `peer` now, and count the decision."""
        allowed = now >= self._next.get((kind, peer), 0.0)
        if allowed and self._on:
            self._next[kind, peer] = now + PERIOD_S
        self.talk[kind, "done" if allowed else "damped"] += 1
        return allowed
