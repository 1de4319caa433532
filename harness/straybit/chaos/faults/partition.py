"""Network partitions: which links a name stands for, and the partition while it lasts."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from difflib import get_close_matches

from typing_extensions import override

from straybit.backends.processes.shared_links import ANY
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.network import DropCounter
from straybit.chaos.site import Site
from straybit_faults.flip import FlipIdError


@dataclass(frozen=True, init=False, repr=False)
class Isolate:
    """A partition as the fault of a trial. It takes the same arguments as `cluster.partition`."""

    names: tuple[str, ...]
    within: str | None

    def __init__(self, *names: str, within: str | None = None) -> None:
        object.__setattr__(self, "names", names)
        object.__setattr__(self, "within", within)

    def __repr__(self) -> str:
        arguments = list(map(repr, self.names))
        if self.within is not None:
            arguments.append(f"within={self.within!r}")
        return f"Isolate({', '.join(arguments)})"

    def bind(self, site: Site) -> NetworkCut:
        """Return the fault that partitions the cluster's network, for one trial.

        Raises FlipIdError if the cluster lacks something that it is to isolate.
        """
        return NetworkCut(self, site)


class NetworkCut(Fault):
    """A network partition: a fault that blocks all traffic on the links in `cut_links`."""

    is_outage = True

    def __init__(self, partition: Isolate, site: Site) -> None:
        chooser = LinkChooser(site.network.links(), site.nodes(), site.groups)
        self.cut_links = chooser.choose(partition.names, partition.within)
        self.name = repr(partition)
        self.description = f"the partition of {', '.join(partition.names)}"
        self.services = chooser.cut_off(partition.names)
        self.count_drops: DropCounter = lambda: 0
        self._network = site.network
        self._undo = ExitStack()

    @override
    def apply(self) -> None:
        self.count_drops = self._undo.enter_context(self._network.cut(self.cut_links))

    @override
    def receipts(self) -> list[str]:
        dropped = self.count_drops()
        if dropped is None:
            return [f"links that were closed: {len(self.cut_links)}"]
        return [f"packets that were dropped: {dropped}"] if dropped else []

    @override
    def revert(self) -> None:
        self._undo.close()

    @override
    def explain_miss(self) -> str:
        return _describe_unfelt(self.cut_links)


def _describe_unfelt(links: Sequence[str]) -> str:
    return (
        "the partition dropped no packet, so no service felt it; "
        f"nothing was sent on {', '.join(links)} while it lasted"
    )


class Partition:
    """Links that are cut until `heal` is called, or until the end of the `with` block."""

    def __init__(self, links: Sequence[str], count_drops: DropCounter, undo: ExitStack) -> None:
        self.links = tuple(links)
        self._count_drops = count_drops
        self._undo = undo

    @property
    def dropped(self) -> int | None:
        """The number of packets dropped so far, which is the receipt of the partition.

        None if the cluster cuts links by closing the connections of their proxies.
        """
        return self._count_drops()

    def heal(self) -> None:
        """Let the links carry traffic again; safe to call twice.

        Raises InvalidTrial if the partition has dropped no packet.
        """
        self._undo.close()
        if self.dropped == 0:
            raise InvalidTrial(_describe_unfelt(self.links))


@dataclass(frozen=True)
class LinkChooser:
    """Finds the links to cut for the services, groups or links that a network partition names.

    It does no I/O.
    """

    links: Collection[str]
    services: Collection[str]
    groups: Mapping[str, Collection[str]]

    def choose(self, names: Sequence[str], within: str | None = None) -> list[str]:
        """Return the links that the given names of services, groups or links stand for.

        Each link is returned once. Raises FlipIdError and TypeError.
        A service is cut off from the group `within`, or else from all other services.
        """
        if within is not None and within not in self.groups:
            known = ", ".join(self.groups) or "none"
            raise FlipIdError(f"within={within!r} is not a group; this cluster has {known}")
        others = self.services if within is None else self.groups[within]
        example = next(iter(self.links), "web:db")
        if not names:
            raise FlipIdError(f"a partition needs at least one link, such as {example!r}")
        chosen: list[str] = []
        for name in names:
            if not isinstance(name, str):
                raise TypeError(
                    f"pass each link as a separate string, such as {example!r}, "
                    f"not as {type(name).__name__}"
                )
            links = self._links_for(name, others)
            if not links:
                raise FlipIdError(self._explain_no_links(name, example))
            chosen += links
        return list(dict.fromkeys(chosen))

    def cut_off(self, names: Sequence[str]) -> tuple[str, ...]:
        """Return the services that a network partition cuts off from the rest.

        `names` are the services, groups or links that the test gave. A link stands for its callee.
        """
        members = (self._members(name.rpartition(":")[2]) for name in names)
        return tuple(sorted(set[str]().union(*members)))

    def _links_for(self, name: str, others: Collection[str]) -> list[str]:
        if name in self.links:
            return [name]
        if ":" in name:
            callers, _, callees = name.partition(":")
            return self._links_between(self._members(callers), self._members(callees))
        if name not in self.services and name not in self.groups:
            return []
        inside = self._members(name)
        outside = set(others) - inside
        return self._links_between(inside, outside) + self._links_between(outside, inside)

    def _members(self, name: str) -> set[str]:
        return set(self.groups.get(name, [name]))

    def _links_between(self, callers: set[str], callees: set[str]) -> list[str]:
        links = []
        for link in self.links:
            caller, _, callee = link.partition(":")
            if callee not in callees:
                continue
            if caller == ANY and callers:
                raise UnsupportedError(
                    f"all callers of {callee} share the link {link}, so it cannot be cut for "
                    f'only some of them; cut all of it with cluster.partition("{link}")'
                )
            if caller in callers:
                links.append(link)
        return links

    def _explain_no_links(self, name: str, example: str) -> str:
        if name in self.services or name in self.groups:
            return f"{name} has no link to any other service; name a link, such as {example!r}"
        closest = get_close_matches(name, [*self.links, *self.services, *self.groups], n=1)
        if closest:
            advice = f"did you mean {closest[0]!r}?"
        else:
            advice = f"a link is CALLER:CALLEE, such as {example!r}."
        known = ", ".join([*self.groups, *self.services])
        return f"this cluster has no link {name!r}; {advice} You can also cut off one of {known}"
