"""The storage nodes of one region, as a balancer or a storage node of that region sees them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager

from straybit_nodes import machine
from straybit_nodes.config import NodeConfig
from straybit_nodes.edges import Edges
from straybit_nodes.topology import ServiceKind

_SUSPECT_S = 2.0
"""How long a failure is remembered:
long enough to help the next requests, short enough to use the node again soon.
"""


class StorageRegion:
    """The storage nodes in the region of `config.service`.

    It knows how to reach them, and which of them failed recently.
    `place` holds a place for talking to a gossip member,
    and yields its address according to gossip.
    """

    def __init__(
        self,
        config: NodeConfig,
        edges: Edges,
        place: Callable[[str], AbstractAsyncContextManager[int]],
    ) -> None:
        near = [
            m
            for m in config.members
            if m.kind is ServiceKind.GOSSIP and m.region == config.service.region
        ]
        self.members = {f"storage-{member.number}": member.name for member in near}
        """The gossip member of each storage node."""
        self.dials = edges.dials
        self._log = edges.log
        self._place = place
        self._suspect_until: dict[str, float] = {}

    def place(self, node: str) -> AbstractAsyncContextManager[int]:
        """Hold a place for talking to a storage node, and yield its address.

        Raises ConnectionError if it is denied.
        """
        return self._place(self.members[node])

    def report_failure(self, node: str, why: str) -> None:
        """Log a failed request to a storage node, and ask that node last for a while."""
        self._suspect_until[node] = machine.monotonic() + _SUSPECT_S
        self._log.write("leg", peer=node, why=why)

    def suspected(self) -> list[str]:
        """Return the storage nodes that are asked last, because they failed recently."""
        now = machine.monotonic()
        return sorted(node for node, until in self._suspect_until.items() if until > now)

    def order(self, nodes: Sequence[str]) -> list[str]:
        """Return `nodes` in order, but those that failed recently last."""
        now = machine.monotonic()
        return sorted(nodes, key=lambda node: self._suspect_until.get(node, 0.0) > now)
