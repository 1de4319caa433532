"""Tell the stores of one description apart. This module does no I/O.

Theory of operation.
Groups alone cannot do that, since they may be the regions of one store.
Writes alone cannot either, since data may move between shards that take their own writes.
So nodes are one store if any of them shows a write through another, or if the smallest groups
around them overlap. A node that has neither taken nor shown a write joins its closest store.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

Groups = Mapping[str, Collection[str]]


def group_around(nodes: Collection[str], groups: Groups) -> str | None:
    """Return the name of the smallest group in the description with all given nodes, or None."""
    names = [name for name, members in groups.items() if set(nodes) <= set(members)]
    return min(names, key=lambda name: len(groups[name]), default=None)


def divide(
    nodes: Sequence[str], reach: Mapping[str, Collection[str]], groups: Groups
) -> list[set[str]]:
    """Work out which nodes belong to the same store, and return the nodes of each store.

    The stores are in the order of `nodes`.
    `reach` maps each node that has taken writes to the nodes that return any of those writes.
    """
    ungrouped: set[str] = set()
    grouped = []
    for linked in _merge_overlapping({writer, *shown} for writer, shown in reach.items()):
        if (name := group_around(linked, groups)) is None:
            ungrouped |= linked
        else:
            grouped.append(set(groups[name]).intersection(nodes))
    stores = _merge_overlapping(filter(None, [ungrouped, *grouped])) or [set()]
    stores.sort(key=lambda store: min(map(nodes.index, store), default=0))

    for node in nodes:
        if not any(node in store for store in stores):
            _closest_store(node, stores, groups).add(node)
    return stores


def _merge_overlapping(sets: Iterable[set[str]]) -> list[set[str]]:
    merged: list[set[str]] = []
    for nodes in sets:
        overlapping = [other for other in merged if other & nodes]
        merged = [other for other in merged if other not in overlapping]
        merged.append(nodes.union(*overlapping))
    return merged


def _closest_store(node: str, stores: Sequence[set[str]], groups: Groups) -> set[str]:
    for members in sorted(groups.values(), key=len):
        for store in stores:
            if node in members and store.intersection(members):
                return store
    return stores[0]
