"""The links that one name stands for, such as `peers:peers` or `a:b..8300`; pure."""

from __future__ import annotations

import msgspec

from straybit_faults.wire import Direction

PORT_SEPARATOR = ".."
"""Separates a callee from a port in the name of a link."""
UDP_PREFIX = "udp"
"""Marks a port for datagrams, as in `a:b..udp7946`."""
FIRST_EPHEMERAL_PORT = 32_768
"""From here on, Linux chooses ports for clients. They differ in each run."""
COPY_SEPARATOR = "//"
"""Separates the name of a set's toxic from what makes each of its copies unique."""


def stable_port(port: int) -> int:
    """Return a UDP port by a number that is the same in every run: 0 for an ephemeral one."""
    return port if port < FIRST_EPHEMERAL_PORT else 0


def original_name(toxic: str) -> str:
    """Return the name under which a toxic was added, to one link or to a set."""
    return toxic.partition(COPY_SEPARATOR)[0]


class LinkSet(msgspec.Struct, frozen=True):
    """The links from any of `callers` to any of `callees`, including those that don't exist yet.

    With a `port`, it has only the connections to that port, and with a `udp_port` only the
    datagrams to that `stable_port`. Otherwise it has the main links.

    If it is `by_role`, it has every port, and it doesn't matter who has connected:
    `up` means all that `callers` send to `callees`, be it a request or a reply.
    """

    callers: frozenset[str]
    callees: frozenset[str]
    port: int | None = None
    by_role: bool = False
    udp_port: int | None = None

    def directions(
        self, link: str, port: int, direction: Direction = Direction.UP
    ) -> list[Direction]:
        """Return the directions of a real link to `port` that belong to `direction` of the set."""
        caller, _, end = link.partition(":")
        callee, has_port, _ = end.partition(PORT_SEPARATOR)
        if self.port not in (None, port):
            return []
        if self.port is None and has_port and not self.by_role:
            return []
        directions = []
        if caller in self.callers and callee in self.callees:
            directions.append(direction)
        if self.by_role and callee in self.callers and caller in self.callees:
            directions += [other for other in Direction if other is not direction]
        return directions
