"""Network partitions: which links a name stands for, and the partition while it lasts."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from difflib import get_close_matches

from straybit.backends.processes.shared_links import ANY
from straybit.chaos.network import DropCounter
from straybit.trial.errors import InvalidTrial, UnsupportedError
from straybit_faults.flip import FlipIdError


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
            raise InvalidTrial(
                "INVALID: the partition dropped no packet, so no service felt it; "
                f"nothing was sent on {', '.join(self.links)} while it lasted"
            )


@dataclass(frozen=True)
class LinkChooser:
    """Finds the links that the arguments of `Cluster.partition` stand for. It does no I/O."""

    links: Collection[str]
    services: Collection[str]
    groups: Mapping[str, Collection[str]]

    def choose(self, names: Sequence[str]) -> list[str]:
        """Return the links for all names, each once. Raises FlipIdError and TypeError."""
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
            links = self._links_for(name)
            if not links:
                raise FlipIdError(self._explain_no_links(name, example))
            chosen += links
        return list(dict.fromkeys(chosen))

    def _links_for(self, name: str) -> list[str]:
        if name in self.links:
            return [name]
        if ":" in name:
            callers, _, callees = name.partition(":")
            return self._links_between(self._members(callers), self._members(callees))
        if name not in self.services and name not in self.groups:
            return []
        inside = self._members(name)
        outside = set(self.services) - inside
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
