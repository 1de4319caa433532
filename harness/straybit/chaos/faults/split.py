"""Partitions between two sets of nodes, which all other services still reach."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass

from straybit.chaos.faults.partition import Isolate, NetworkCut
from straybit.chaos.site import Site
from straybit_faults.flip import FlipIdError

Names = str | Sequence[str]


@dataclass(frozen=True, repr=False)
class Split:
    """Cut `nodes` off from `others`, in both directions.

    Each is a service, a group, or a list of them. A service in both belongs to `nodes`,
    so `Split(["a", "b"], "peers")` separates two nodes from the rest of their group.
    """

    nodes: Names
    others: Names

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.nodes!r}, {self.others!r})"

    def bind(self, site: Site) -> NetworkCut:
        """Return the fault that cuts the network between two sets of nodes, for one trial.

        Raises FlipIdError if there is no link to cut.
        """
        inside, outside = self._sides(site)
        if not (links := self.links_on(site)):
            raise FlipIdError(f"{self!r}: there is no link between these services")
        cut = Isolate(*links).bind(site)
        cut.name = repr(self)
        cut.description = self._describe(", ".join(inside), ", ".join(outside))
        cut.services = tuple(inside if len(inside) <= len(outside) else outside)
        return cut

    def links_on(self, site: Site) -> list[str]:
        """Return the links that this partition between two sets of nodes would cut."""
        existing = set(site.network.links())
        return [link for link in self._links(*self._sides(site)) if link in existing]

    def _sides(self, site: Site) -> tuple[list[str], list[str]]:
        inside = site.single_nodes(self.nodes)
        return inside, [node for node in site.single_nodes(self.others) if node not in inside]

    def _links(self, inside: Sequence[str], outside: Sequence[str]) -> list[str]:
        return _links_from(inside, outside) + _links_from(outside, inside)

    def _describe(self, inside: str, outside: str) -> str:
        return f"the split of {inside} from {outside}"


class OneWayCut(Split):
    """A `Split` that only stops what `nodes` send to `others`."""

    def _links(self, inside: Sequence[str], outside: Sequence[str]) -> list[str]:
        return _links_from(inside, outside)

    def _describe(self, inside: str, outside: str) -> str:
        return f"the one-way cut from {inside} to {outside}"


def _links_from(senders: Sequence[str], receivers: Sequence[str]) -> list[str]:
    return [f"{sender}:{receiver}" for sender, receiver in itertools.product(senders, receivers)]
