"""Chooses the storage nodes that a balancer tries for a request, and their order."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from straybit_nodes.gossip.messages import UP
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.placement import holders
from straybit_nodes.storage.request import parse_request
from straybit_nodes.topology import Service, ServiceKind

TRIES = 3


class Router:
    """Chooses coordinators among the storage nodes of one region.

    For an object, the candidates are the holders of its key; for any other request, all nodes in turn.
    Nodes that are not up according to gossip are left out. Nodes that are marked or unknown come last;
    within both groups, `order` puts nodes that failed recently last.
    """

    def __init__(
        self, own: Service, members: Collection[Service], order: Callable[[Sequence[str]], Sequence[str]]
    ) -> None:
        near = [m for m in members if m.kind is ServiceKind.GOSSIP and m.region == own.region]
        self._members = {f"storage-{member.number}": member.name for member in near}
        self._nodes = tuple(sorted(self._members))
        self._order = order
        self._turn = 0

    def candidates(
        self, method: str, target: str, statuses: Mapping[str, int], marked: Collection[str]
    ) -> list[tuple[str, str]]:
        """Return up to three storage nodes for a request, each with its gossip member.

        `statuses` are those of the members according to gossip.
        """
        names = [name for name in self._holders(method, target) if statuses.get(self._members[name], UP) == UP]

        def doubt(name: str) -> bool:
            member = self._members[name]
            return member in marked or member not in statuses

        return [(name, self._members[name]) for name in sorted(self._order(names), key=doubt)[:TRIES]]

    def _holders(self, method: str, target: str) -> Sequence[str]:
        try:
            request = parse_request(method, target)
        except S3Error:
            request = None  # the storage node will report the error
        if request is not None and request.key:
            return holders(self._nodes, request.bucket, request.key)
        self._turn += 1
        at = self._turn % len(self._nodes) if self._nodes else 0
        return self._nodes[at:] + self._nodes[:at]
