"""Chooses the storage nodes that a balancer tries for a request, and their order."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from straybit_nodes.gossip.messages import UP
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.placement import holders
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.storage.request import parse_request

TRIES = 3


class Router:
    """Chooses coordinators among the storage nodes of one region.

    For an object, the candidates are the holders of its key;
    for any other request, all nodes in turn.
    Nodes that are not up according to gossip are left out.
    Nodes that are marked or unknown come last;
    within both groups, nodes that failed recently come last.
    """

    def __init__(self, region: StorageRegion) -> None:
        self._region = region
        self._nodes = sorted(region.members)
        self._turn = 0

    def candidates(
        self, method: str, target: str, statuses: Mapping[str, int], marked: Collection[str]
    ) -> list[str]:
        """Return up to three storage nodes for a request.

        `statuses` and `marked` are about their gossip members.
        """
        members = self._region.members
        names = [
            name for name in self._holders(method, target) if statuses.get(members[name], UP) == UP
        ]

        def is_doubtful(name: str) -> bool:
            return members[name] in marked or members[name] not in statuses

        return sorted(self._region.order(names), key=is_doubtful)[:TRIES]

    def _holders(self, method: str, target: str) -> Sequence[str]:
        with suppress(S3Error):  # the storage node will report the error
            request = parse_request(method, target)
            if request.key:
                return holders(self._nodes, request.bucket, request.key)
        self._turn += 1
        at = self._turn % len(self._nodes) if self._nodes else 0
        return self._nodes[at:] + self._nodes[:at]
