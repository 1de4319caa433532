"""What the nodes have said about one dataset. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field

from straybit.stores.own_data.contents import EXPIRING, Contents, Item, Parts

Copies = Mapping[str, Contents]
"""Those of one part, by node."""


@dataclass
class Reading:
    """What the nodes have said about one dataset at the time `at`."""

    at: float = 0.0
    parts: dict[str, Parts] = field(default_factory=dict)
    """By node."""
    lacking: set[str] = field(default_factory=set)
    """The nodes that know no such dataset."""
    errors: dict[str, str] = field(default_factory=dict)
    """The nodes that cannot serve it."""
    unreached: dict[str, str] = field(default_factory=dict)
    """The nodes that did not answer, or refused the login."""

    @property
    def holders(self) -> set[str]:
        """The nodes that have shown a copy."""
        return {node for node, parts in self.parts.items() if parts}

    @property
    def copies(self) -> list[Contents]:
        """All copies of all parts."""
        return [copy for parts in self.parts.values() for copy in parts.values()]

    def by_part(self) -> dict[str, dict[str, Contents]]:
        """Return the copies of each part."""
        copies: dict[str, dict[str, Contents]] = defaultdict(dict)
        for node, parts in self.parts.items():
            for name, contents in parts.items():
                copies[name][node] = contents
        return dict(copies)


def list_lasting(items: Mapping[Hashable, Item]) -> list[Item]:
    """Return the items that do not expire."""
    return [item for item in items.values() if item != EXPIRING]


def count_items(copy: Contents) -> int:
    """Return the size of a copy, or its lower bound."""
    return copy.min_size if copy.size is None else copy.size


def count_known(copy: Contents) -> int:
    """Return the most items that a copy is known to have, also in a store that counts none."""
    summed = sum(bucket.size for bucket in (copy.buckets or {}).values())
    return max(count_items(copy), summed, len(list_lasting(copy.items)))


def largest_size(copies: Copies) -> int | None:
    """Return the size of the largest copy, or None if any was not counted."""
    sizes = [copy.size for copy in copies.values()]
    return None if None in sizes else max(size or 0 for size in sizes)
