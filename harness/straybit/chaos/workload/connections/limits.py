"""The limits of a store's nodes, and how much of each the workloads may use. No I/O.

Theory of operation.
A node is only asked between faults. Until the next answer, each write and each connection counts
with an upper bound of its cost. That answer then corrects the sum: straybit's data cannot be
larger than what the node has gained since the first one.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum

WRITE_BYTES = 256
GROWTH = 3
"""The factor by which a write's key and value are taken to grow in the store.

A store keeps it in its data and in a log or a buffer, and rounds both up.
"""

_UNKNOWN_SIZE = 2**62


class Unit(Enum):
    """The unit of a store's resource limit: bytes, messages or connections."""

    BYTES = "bytes"
    MESSAGES = "messages"
    CONNECTIONS = "connections"


@dataclass(frozen=True)
class Limit:
    """A resource limit of one node of a store, such as its maximum memory or connections.

    `name` is the setting that defines it. `used` includes what straybit itself uses.
    """

    name: str
    size: int
    used: int
    unit: Unit = Unit.BYTES
    bytes_per_connection: int = 0

    @classmethod
    def with_free(cls, name: str, free: int) -> Limit:
        """Return the resource limit of a node that reports its free bytes, but no total size."""
        return cls(name, _UNKNOWN_SIZE, _UNKNOWN_SIZE - free)

    @property
    def share(self) -> float:
        """The fraction of a node's free space or connections that straybit may use.

        It is higher for connections, since those can be counted exactly.
        """
        return 0.9 if self.unit is Unit.CONNECTIONS else 0.5

    def cost_of(self, *, writes: int = 0, size: int = 0, connections: int = 0) -> int:
        """Estimate the most memory, or other limited resource, that writes and connections use.

        `size` is the bytes of all the writes together.
        """
        if self.unit is Unit.CONNECTIONS:
            return connections
        if self.unit is Unit.MESSAGES:
            return writes
        return writes * WRITE_BYTES + size * GROWTH + connections * self.bytes_per_connection

    def format(self, amount: float) -> str:
        """Format an amount of bytes, messages or connections with its unit, as in `1.5 MB`."""
        if self.unit is not Unit.BYTES:
            return f"{amount:,.0f} {self.unit.value}"
        return f"{amount / 1e3:,.0f} kB" if amount < 1e6 else f"{amount / 1e6:,.1f} MB"


class Allowance:
    """Tracks how much of a node's limited resource, such as memory, straybit may still use.

    The argument `connections` of its methods is the number of straybit's connections to the node.
    """

    def __init__(self, limit: Limit) -> None:
        self.limit = limit
        self.written = 0
        """An upper bound for how much of the limit straybit's writes use."""
        self._first_used = self._used_by_others = limit.used

    def update(self, limit: Limit, connections: int) -> None:
        """Update the estimate of how much of a resource straybit uses, from the node's figures."""
        self.limit = limit
        without_connections = limit.used - limit.cost_of(connections=connections)
        self.written = min(self.written, max(0, without_connections - self._first_used))
        self._used_by_others = max(self._first_used, without_connections - self.written)

    @property
    def free(self) -> int:
        """How much of a node's resource limit the user's own data and clients leave free."""
        return max(0, self.limit.size - self._used_by_others)

    @property
    def total(self) -> int:
        """How much of a node's resource limit straybit may use in all."""
        return math.floor(self.free * self.limit.share)

    def left(self, connections: int) -> int:
        """Return how much more of a node's resource limit straybit may use."""
        return self.total - self.written - self.limit.cost_of(connections=connections)
