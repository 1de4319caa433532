"""The nodes of an application, and the names that stand for several of them; pure.

A service with one container is one node. The replicas of `web` are `web#1`, `web#2`, and so on.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.network.traffic import link_nodes
from straybit_faults.attach.link_set import PORT_SEPARATOR, UDP_PREFIX, LinkSet

ALL_LINKS = "*:*"
"""The name for all links between any two nodes. No flip can have this link."""


def node_of(container: str, containers: Collection[str]) -> str:
    """Return the node name for a container, such as `web#1` for the first of several replicas.

    As a container, that first replica has the plain name of its service.
    """
    return f"{container}#1" if f"{container}#2" in containers else container


def container_of(node: str) -> str:
    """Return the container name for a node, such as `web` for the first replica `web#1`."""
    return node.removesuffix("#1")


@dataclass(frozen=True)
class NodeNames:
    """The names of an application's nodes and groups. `groups` has each group's services."""

    nodes: Collection[str] = ()
    groups: Mapping[str, Sequence[str]] = field(default_factory=dict)

    def members(self, name: str) -> list[str]:
        """Return the nodes of a group, a service or a node; none for an unknown name."""
        names = self.groups.get(name, [name])
        return [node for node in self.nodes if node in names or service_of(node) in names]

    def all_groups(self) -> dict[str, list[str]]:
        """Return the nodes of each group, and of each service that has replicas."""
        scaled = [service_of(node) for node in self.nodes if service_of(node) != node]
        return {name: self.members(name) for name in [*self.groups, *scaled]}

    def group_with(self, *nodes: str) -> str | None:
        """Return the name of the description's smallest group that has all given nodes, or None."""
        groups = [name for name in self.groups if set(nodes) <= set(self.members(name))]
        return min(groups, key=lambda name: len(self.members(name)), default=None)

    def is_by_role(self, link: str) -> bool:
        """Return whether a link's name, such as `GROUP:db`, has a group at one end and no port.

        Such a name stands for several links; see `LinkSet`.
        """
        return PORT_SEPARATOR not in link and any(end in self.groups for end in link_nodes(link))

    def link_set(self, link: str) -> LinkSet | None:
        """Return the set of links that a name such as `GROUP:GROUP` stands for.

        Return None if the name can only be that of a single link.
        """
        if link == ALL_LINKS:
            return LinkSet(frozenset(self.nodes), frozenset(self.nodes), by_role=True)
        caller, _, end = link.partition(":")
        callee, has_port, port = end.partition(PORT_SEPARATOR)
        callers = self.members(caller)
        callees = self.members(callee)
        number = port.removeprefix(UDP_PREFIX)
        if not callers or not callees or (has_port and not number.isdecimal()):
            return None
        if (callers, callees) == ([caller], [end]):
            return None
        if number != port:
            return LinkSet(frozenset(callers), frozenset(callees), udp_port=int(number))
        by_role = self.is_by_role(link)
        return LinkSet(frozenset(callers), frozenset(callees), int(port) if port else None, by_role)
