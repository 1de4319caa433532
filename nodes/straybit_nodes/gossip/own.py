"""A member's identity, and the entries that it creates about itself."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

import msgspec

from straybit_nodes.gossip.effects import Keep
from straybit_nodes.gossip.messages import UP, GossipEntry

SAID_KEPT = 64
"""Number of (generation, status) pairs that a member remembers from its own entries.

Each leave adds two.
"""
_VERSION_MAX = (1 << 64) - 1


class Origin(msgspec.Struct, frozen=True, kw_only=True):
    """What a member knows about itself when it starts, independently of gossip.

    `generation` is the configured generation, which increases by 1 each time the member leaves.
    `kept` are the values stored in the last run, and `age_s` is the time since the first start.
    `key` is the cluster's key for `entry-digest`.
    """

    name: str
    address: int
    generation: int
    balancer: bool = False
    kept: Keep = Keep()
    age_s: float = 0.0
    key: bytes = b""


class OwnEntry:
    """Creates a member's entries about itself; `seal` adds the owner's digest to each.

    `said` holds all (generation, status) pairs of its entries,
    for checking what other members believe about it.
    """

    def __init__(self, origin: Origin, seal: Callable[[GossipEntry], GossipEntry]) -> None:
        self.name, self.address, self.status = origin.name, origin.address, UP
        self.left, self.heartbeats = origin.kept.left, origin.kept.heartbeats
        self.generation = origin.generation + self.left
        self.said: deque[tuple[int, int]] = deque(maxlen=SAID_KEPT)
        self._seal = seal

    def first(self, kept_generation: int = 0) -> GossipEntry:
        """Return a member's first entry, with the true values and newer than the one on disk."""
        self._remember()
        generation = max(self.generation, kept_generation)
        return self._seal(GossipEntry(self.name, self.address, self.status, 0, generation, 0))

    def next(self, held: GossipEntry, address: int, status: int, load: int) -> GossipEntry:
        """Return an entry newer than `held` with these values, even if they are wrong."""
        self._remember()
        self.heartbeats += 1
        version = min(held.version + 1, _VERSION_MAX)
        return self._seal(GossipEntry(self.name, address, status, load, held.generation, version))

    def _remember(self) -> None:
        if (self.generation, self.status) not in self.said:
            self.said.append((self.generation, self.status))
