"""Compare the copies of one part of a dataset, such as a shard. This module does no I/O."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Collection, Hashable, Iterator
from enum import Enum, auto
from typing import NamedTuple

from straybit.stores.own_data.buckets import EMPTY, Bucket, Buckets
from straybit.stores.own_data.contents import EXPIRING, Contents, Item
from straybit.stores.own_data.reading import (
    Copies,
    Reading,
    count_items,
    count_known,
    largest_size,
)


class Fate(Enum):
    """What has become of one item."""

    KEPT = auto()
    EXPIRED = auto()
    MISSING = auto()
    CORRUPT = auto()
    CHANGED = auto()
    REWRITTEN = auto()


class Disagreement(NamedTuple):
    """A node that has changed in a way in which its peers have not. `values` are those of all."""

    node: str
    subject: Hashable
    values: tuple[Hashable, ...]
    is_loss: bool


def match_parts(before: Reading, after: Reading) -> list[Part]:
    """Return the parts that both readings have."""
    old, new = before.by_part(), after.by_part()
    return [Part(name, old[name], new[name]) for name in old if name in new]


class Part:
    """Only those items count on which all copies agreed before the trial."""

    def __init__(self, name: str, old: Copies, new: Copies) -> None:
        self._name = name
        self._old = old
        self._new = dict(sorted(new.items()))
        first, *others = old.values()
        self._agreed = {
            key: item
            for key, item in first.items.items()
            if item != EXPIRING and all(other.items.get(key) == item for other in others)
        }
        self._copies = [*old.values(), *new.values()]
        self._has_buckets = all(copy.buckets is not None for copy in self._copies)
        self._agreed_buckets = _agree_on_buckets(old) if self._has_buckets else {}
        self.growth = _growth(old, new)
        self.advance = _difference(_furthest_end(old), _furthest_end(new))

    def _items_now(self, key: Hashable) -> tuple[Item | None, ...]:
        return tuple(copy.items.get(key) for copy in self._new.values())

    def fates(self) -> Iterator[Fate]:
        """Yield the fate of each item in the sample."""
        for key, item in self._agreed.items():
            yield _fate_of(item, list(filter(None, self._items_now(key))))

    def _buckets_now(self, number: int) -> tuple[Bucket, ...]:
        return tuple((copy.buckets or {}).get(number, EMPTY) for copy in self._new.values())

    def count_harms(self, *, is_restore: bool) -> Counter[Fate]:
        """Return a lower bound for each fate, from the sample or from the buckets."""
        harms = Counter(self.fates())
        if any(copy.is_sample for copy in self._new.values()) and not is_restore:
            harms[Fate.MISSING] -= self._count_added()  # new items push old ones out

        in_buckets: Counter[Fate] = Counter()
        for number, old in self._agreed_buckets.items():
            if old not in (now := self._buckets_now(number)):
                fate, count = _fate_of_bucket(old, max(now, key=lambda bucket: bucket.size))
                in_buckets[fate] += count
        harms |= in_buckets

        if not (is_restore or all(copy.has_keys for copy in self._copies)):
            updated = max(0, harms[Fate.MISSING] + min(0, self.growth))
            harms[Fate.MISSING] -= updated
            harms[Fate.CHANGED] += updated
        return harms

    def count_summed(self) -> int:
        """Count the items that are compared through the sums of their hashes."""
        return sum(bucket.size for bucket in self._agreed_buckets.values())

    @property
    def is_sample(self) -> bool:
        """A bucket that has grown shows only whether it has lost more than it has gained."""
        if any(copy.is_abridged for copy in self._old.values()):
            return True
        if not self._has_buckets:
            return any(copy.is_sample for copy in self._old.values())
        grown = sum(
            old.size
            for number, old in self._agreed_buckets.items()
            if all(new.size > old.size for new in self._buckets_now(number))
        )
        return 2 * (self.count_summed() - grown) < max(map(count_known, self._old.values()))

    @property
    def has_kept_newer(self) -> bool:
        """A store that has gone back in time lacks the newest items, and only those."""
        if not all(copy.is_ordered for copy in self._copies):
            return False
        fates = list(self.fates())
        from_first_gap = itertools.dropwhile(lambda fate: fate is not Fate.MISSING, fates)
        has_later_key = any(fate is not Fate.MISSING for fate in from_first_gap)
        return has_later_key or not fates or fates[-1] is Fate.KEPT

    def count_same_values(self) -> int:
        """Count the items that have their old value, even if they were written again."""
        return sum(
            any(now is not None and now.digest == item.digest for now in self._items_now(key))
            for key, item in self._agreed.items()
        )

    @property
    def was_replaced(self) -> bool:
        """Whether a node says that it is no longer the same table."""
        nodes = self._old.keys() & self._new.keys()
        return any(self._old[node].identity != self._new[node].identity for node in nodes)

    @property
    def has_new_items(self) -> bool:
        """For each item that a sample has lost, an old one may move into it."""
        was_sample = any(copy.is_sample for copy in self._old.values())
        moved_in = max(0, -self.growth) if was_sample else 0
        return self._count_added() > moved_in or self.growth > 0 or self.advance > 0

    def _count_added(self) -> int:
        known = {key for copy in self._old.values() for key in copy.items}
        return len({key for copy in self._new.values() for key in copy.items} - known)

    def was_reset(self, restarted: Collection[str]) -> bool:
        """Return whether all its copies were volatile, and in processes that have ended."""

        def has_ended(node: str, copy: Contents) -> bool:
            if copy.lifetime is None:
                return node in restarted
            return node not in self._new or self._new[node].lifetime != copy.lifetime

        return all(copy.is_volatile and has_ended(node, copy) for node, copy in self._old.items())

    def disagreements(self) -> Iterator[Disagreement]:
        """Yield each way in which a copy has changed, and its peers have not."""
        for key, item in self._agreed.items():
            items = self._items_now(key)
            if len(set(items)) > 1 and EXPIRING not in items:
                for node, own in zip(self._new, items, strict=True):
                    if own != item:
                        yield Disagreement(node, (self._name, key), items, is_loss=own is None)

        for number, old in self._agreed_buckets.items():
            if len(set(buckets := self._buckets_now(number))) > 1:
                for node, now in zip(self._new, buckets, strict=True):
                    if now != old and now.size <= old.size:
                        yield Disagreement(node, (self._name, number), buckets, now.size < old.size)

        old_sizes = {copy.size for copy in self._old.values()}
        sizes = tuple(copy.size for copy in self._new.values())
        if len(old_sizes) == 1 and None not in (*old_sizes, *sizes):
            for node, copy in self._new.items():
                if copy.size != largest_size(self._new):
                    yield Disagreement(node, self._name, sizes, is_loss=True)


def _agree_on_buckets(copies: Copies) -> Buckets:
    first, *others = (copy.buckets or {} for copy in copies.values())
    return {
        number: bucket
        for number, bucket in first.items()
        if all(other.get(number) == bucket for other in others)
    }


def _fate_of_bucket(old: Bucket, new: Bucket) -> tuple[Fate, int]:
    """Return what has happened to the items of a bucket that differs, and to at least how many."""
    if new.size != old.size:
        return Fate.MISSING, max(0, old.size - new.size)
    if new.keys != old.keys:
        return Fate.MISSING, 1
    return _fate_of(Item(old.values, old.versions), [Item(new.values, new.versions)]), 1


def _growth(old: Copies, new: Copies) -> int:
    """A count that has stopped at its limit still shows a loss."""
    old_size, new_size = largest_size(old), largest_size(new)
    if new_size is None:
        return 0
    if old_size is None:
        return min(0, new_size - max(map(count_items, old.values())))
    return new_size - old_size


def _fate_of(item: Item, copies: Collection[Item]) -> Fate:
    if item in copies:
        return Fate.KEPT
    if EXPIRING in copies:
        return Fate.EXPIRED
    if not copies:
        return Fate.MISSING
    if item.version is None:
        return Fate.CHANGED
    is_unwritten = all(copy.version == item.version for copy in copies)
    return Fate.CORRUPT if is_unwritten else Fate.REWRITTEN


def _furthest_end(copies: Copies) -> int | None:
    return max((copy.end for copy in copies.values() if copy.end is not None), default=None)


def _difference(old: int | None, new: int | None) -> int:
    return 0 if old is None or new is None else new - old
