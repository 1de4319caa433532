"""Find the items that a restore owes: those that nobody has changed. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Hashable
from dataclasses import replace

from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.contents import Contents, Item, Parts
from straybit.stores.own_data.reading import (
    Reading,
    count_items,
    list_lasting,
)


def _has_only_grown(old: Contents, new: Contents) -> bool:
    """A new item may push an old one out of a sample."""
    changed = [key for key, item in old.items.items() if new.items.get(key, item) != item]
    left = len(old.items.keys() - new.items.keys())
    pushed_out = max(0, count_items(new) - count_items(old)) if old.is_sample else 0
    return not changed and left <= pushed_out and count_items(new) >= count_items(old)


def was_at_rest(old: Contents, new: Contents | None, may_be_changed: bool | None) -> bool:
    """Return whether no item can have been different between two readings. Its version tells."""
    if new is None:
        return False
    if may_be_changed is False:
        return True
    if all(item.version is not None for item in old.items.values()):
        return not old.is_sample or _has_only_grown(old, new)
    return may_be_changed is None and _has_only_grown(old, new)


def keep_resting(old: Contents, new: Contents | None) -> Contents:
    """Return the items of a copy that are the same in a later one, if there is any.

    A queue may have been shorter in between, so a count holds only if the oldest items have stayed.
    """
    if new is None:
        return old
    items = {key: item for key, item in old.items.items() if new.items.get(key) == item}
    old = replace(old, buckets=_resting_buckets(old, new))
    if not old.is_sample and old.size is not None:
        return replace(old, items=items, size=len(list_lasting(items)), other_writer="")
    left = len(old.items.keys() - new.items.keys())
    if left > max(0, count_items(new) - count_items(old)):
        return replace(old, items=items, size=None, min_size=0, other_writer="")
    smaller = min(old, new, key=count_items)
    return replace(old, items=items, size=smaller.size, min_size=smaller.min_size, other_writer="")


def _resting_buckets(old: Contents, new: Contents) -> Buckets | None:
    if old.buckets is None or new.buckets is None:
        return None
    return {number: one for number, one in old.buckets.items() if new.buckets.get(number) == one}


def has_new_versions(old: Reading, new: Reading) -> bool | None:
    """Return whether any item was written again, or None if no node shows versions."""
    nodes = old.holders & new.holders
    old_versions, new_versions = _versions_in(old, nodes), _versions_in(new, nodes)
    if not (old_versions and new_versions):
        return None
    return not new_versions <= old_versions


def _versions_in(reading: Reading, nodes: Collection[str]) -> set[Hashable]:
    versions: set[Hashable] = set()
    for node in nodes:
        for copy in reading.parts[node].values():
            for key, item in copy.items.items():
                if item.version is not None:
                    versions.add((key, item.version))
    return versions


def without_versions(reading: Reading) -> Reading:
    """Return a reading without what a restore changes in each item."""

    def strip(copy: Contents) -> Contents:
        items = {key: Item(item.digest) for key, item in copy.items.items()}
        buckets = copy.buckets and {
            number: bucket._replace(versions=None) for number, bucket in copy.buckets.items()
        }
        return replace(copy, items=items, buckets=buckets, end=None, is_volatile=False)

    parts: dict[str, Parts] = {
        node: {name: strip(copy) for name, copy in own.items()}
        for node, own in reading.parts.items()
    }
    return replace(reading, parts=parts)
