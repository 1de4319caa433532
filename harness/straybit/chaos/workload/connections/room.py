"""Keep the workloads from filling a store, and from writing where that could break others."""

from __future__ import annotations

import math
import threading
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.limits import Allowance, Limit

USUAL_WRITE_BYTES = 220
"""The mean length of a key with its value, for which `values.py` has the rules."""
MIN_WRITES = 200
"""The fewest writes that must fit into a store. If they do not, none is sent."""
STEADY_SHARE = 0.25
"""The share of each resource allowance that the extra load leaves to the regular writes."""
CROWDED_SHARE = 0.25


class NoRoomError(RefusedError):
    """Raised instead of sending a request that could use up a store's space or connections."""


@dataclass(frozen=True)
class Inspection:
    """The resource limits that a store's nodes have reported, such as memory and connections.

    `objection` is a reason to write nothing at all to the store, if there is one.
    The `silent` nodes did not answer, so their earlier reports still apply.
    """

    limits: Mapping[str, Sequence[Limit]] = field(default_factory=dict)
    objection: str = ""
    silent: Collection[str] = ()


@dataclass(frozen=True)
class Spare:
    """How many more writes of average size fit into a store, and which limit decides that."""

    writes: float = math.inf
    limit: str = ""


class Room:
    """Keeps workloads from using up a store's space or connections during a run. Thread-safe.

    `on_refusal` gets the reason whenever a write or a connection would exceed straybit's share.
    The test then has no verdict.
    """

    def __init__(
        self,
        inspect: Callable[[], Inspection] = Inspection,
        on_refusal: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._inspect = inspect
        self._on_refusal = on_refusal
        self._objection = ""
        self._allowances: dict[str, list[Allowance]] = {}
        self._connections: Counter[str] = Counter()
        self._lock = threading.Lock()

    def review(self) -> str:
        """Ask a store's nodes how much space and how many connections they have left.

        Return the reason if workloads must not write to the store, or else an empty string.
        Call this at a time without faults.
        """
        inspection = self._inspect()
        with self._lock:
            allowances = {node: self._allowances.get(node, []) for node in inspection.silent}
            for node, limits in inspection.limits.items():
                allowances[node] = [self._updated(node, limit) for limit in limits]
            self._allowances = allowances
            self._objection = inspection.objection or self._find_shortage(
                writes=MIN_WRITES, size=MIN_WRITES * USUAL_WRITE_BYTES
            )
        if self._objection:
            self._on_refusal(self._objection)
        return self._objection

    def _updated(self, node: str, limit: Limit) -> Allowance:
        """Return how much of a node's limited resource straybit may use, given new usage figures.

        A limit whose size has changed, as on a private disk, is tracked as a new one.
        """
        for allowance in self._allowances.get(node, ()):
            if (allowance.limit.name, allowance.limit.size) == (limit.name, limit.size):
                allowance.update(limit, self._connections[node])
                return allowance
        return Allowance(limit)

    def take(self, writes: int, size: int) -> None:
        """Reserve space on every node of a store for writes of `size` bytes in all.

        Raises NoRoomError if they do not fit.
        """
        with self._lock:
            self._refuse(self._objection or self._find_shortage(writes=writes, size=size))
            for _, allowance in self._each():
                allowance.written += allowance.limit.cost_of(writes=writes, size=size)

    def add_connection(self, node: str) -> None:
        """Count a new connection against a node's resource limits.

        Raises NoRoomError if it does not fit.
        """
        with self._lock:
            for allowance in self._allowances.get(node, ()):
                if not self._fits(node, allowance, allowance.limit.cost_of(connections=1)):
                    self._refuse(_describe_shortage(node, allowance))
            self._connections[node] += 1

    def remove_connection(self, node: str) -> None:
        """Stop counting a closed connection against a node's resource limits."""
        with self._lock:
            self._connections[node] -= 1

    @property
    def is_crowded(self) -> bool:
        """Whether straybit's open connections use up much of what it may use of some node.

        A connection counts against the node's limit of connections, or of memory.
        """
        with self._lock:
            return any(
                allowance.limit.cost_of(connections=self._connections[node])
                > CROWDED_SHARE * allowance.total
                for node, allowance in self._each()
            )

    def spare(self) -> Spare:
        """Return how many more writes of extra load fit within a store's resource limits."""
        spares = [Spare()]
        with self._lock:
            for node, allowance in self._each():
                if cost := allowance.limit.cost_of(writes=1, size=USUAL_WRITE_BYTES):
                    left = allowance.left(self._connections[node]) - STEADY_SHARE * allowance.total
                    spares.append(Spare(max(0, left // cost), _name_of(node, allowance.limit)))
        return min(spares, key=lambda spare: spare.writes)

    def _each(self) -> Iterator[tuple[str, Allowance]]:
        for node, allowances in self._allowances.items():
            for allowance in allowances:
                yield node, allowance

    def _fits(self, node: str, allowance: Allowance, cost: int) -> bool:
        return not cost or cost <= allowance.left(self._connections[node])

    def _find_shortage(self, *, writes: int, size: int) -> str:
        for node, allowance in self._each():
            if not self._fits(node, allowance, allowance.limit.cost_of(writes=writes, size=size)):
                return _describe_shortage(node, allowance)
        return ""

    def _refuse(self, reason: str) -> None:
        if reason:
            self._on_refusal(reason)
            raise NoRoomError(reason)


def _name_of(node: str, limit: Limit) -> str:
    return f"{limit.name} on {node}"


def _describe_shortage(node: str, allowance: Allowance) -> str:
    limit = allowance.limit
    return (
        f"{_name_of(node, limit)} leaves too little room for this test: "
        f"straybit may use {limit.format(allowance.total)}, which is {limit.share:.0%} "
        "of what your data and clients leave free. Raise that limit, or make room"
    )
