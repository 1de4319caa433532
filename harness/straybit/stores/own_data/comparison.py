"""Count how a dataset has changed between two readings. This module does no I/O."""

from __future__ import annotations

import itertools
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import NamedTuple

import msgspec

from straybit.chaos.history.own_data import DatasetChange, Divergence
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.buckets import EMPTY, Bucket, Buckets
from straybit.stores.own_data.contents import EXPIRING, Contents, Item, Parts
from straybit.stores.own_data.expiry import count_expired

_Copies = Mapping[str, Contents]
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


class _Fate(Enum):
    KEPT = auto()
    EXPIRED = auto()
    MISSING = auto()
    CORRUPT = auto()
    CHANGED = auto()
    REWRITTEN = auto()


class Turnover(NamedTuple):
    """How many items have gone or changed between two readings, and by how many it has grown."""

    removed: int
    changed: int
    growth: int


class _Disagreement(NamedTuple):
    """A node that has changed in a way in which its peers have not. `values` are those of all."""

    node: str
    subject: Hashable
    values: tuple[Hashable, ...]
    is_loss: bool


class Comparison:
    """Compares later readings with the one from `before` a trial."""

    def __init__(self, dataset: Dataset, before: Reading) -> None:
        self.dataset = dataset
        self.before = before
        self._answering: set[str] = set()
        self._lasting: set[_Disagreement] = set()
        self._lasting_since = 0.0
        self._was_at_rest = False
        self._ignores_versions = False
        self._seeded: Reading | None = None
        self._size_after: int | None = None

    def keep_resting(self, now: Reading, *, may_be_changed: bool | None = None) -> None:
        """Expect only the items that are the same in this reading. A restore writes each anew.

        `may_be_changed` is what the application's requests show, if those are known.
        """
        self._was_at_rest = self._ignores_versions = True
        resting: dict[str, Parts] = {}
        for node, parts in self.before.parts.items():
            later = now.parts.get(node, {})
            resting[node] = {name: _resting(copy, later.get(name)) for name, copy in parts.items()}
            self._was_at_rest &= all(
                _was_at_rest(copy, later.get(name), may_be_changed) for name, copy in parts.items()
            )
        self.before = _without_versions(replace(self.before, parts=resting))

    def add_empty(self, empty: Reading) -> DatasetChange:
        """Return the change up to a reading of new nodes, before their restore."""
        change = self.add(empty, restarted=())
        if change.kept and not change.has_loss:
            self._seeded = empty
        return change

    def start_over(self) -> None:
        """Forget what the later readings have shown."""
        self._answering = set()
        self._size_after = None

    def add(self, after: Reading, *, restarted: Collection[str]) -> DatasetChange:
        """Return the change up to this reading. `restarted` are nodes."""
        before = self.before
        was_restored = _has_new_versions(self._seeded, after) if self._seeded else None
        if self._ignores_versions:
            after = _without_versions(after)
        old, new = before.by_part(), after.by_part()
        parts = _match_parts(before, after)
        fates = Counter(fate for part in parts for fate in part.fates())
        harms: Counter[_Fate] = Counter()
        for part in parts:
            harms += part.count_harms(is_restore=self._ignores_versions)
        is_gone = bool(old) and not new and before.holders <= after.lacking
        if is_gone:
            was_reset = bool(self.dataset.volatility) and before.holders.issubset(restarted)
        else:
            was_reset = any(part.was_reset(restarted) for part in parts)

        copies = [*before.copies, *after.copies]
        sizes = list(map(_largest_size, old.values()))
        problems = before.errors | before.unreached | after.unreached
        why_unread = next((f"{node}: {error}" for node, error in problems.items()), "")
        errors = {node: error for node, error in after.errors.items() if node in before.parts}
        if len(parts) < len(old) and not (is_gone or errors):
            why_unread = why_unread or "no node showed a replica"
        if self._size_after is None and new:
            self._size_after = sum(max(map(_count_known, one.values())) for one in new.values())
        return DatasetChange(
            dataset=self.dataset,
            nodes=tuple(sorted(after.holders if parts else ())),
            size=None if None in sizes else sum(filter(None, sizes)),
            sampled=fates.total() - fates[_Fate.EXPIRED],
            summed=sum(part.count_summed() for part in parts),
            is_sample=any(part.is_sample for part in parts),
            kept=fates[_Fate.KEPT],
            missing=harms[_Fate.MISSING],
            changed=harms[_Fate.CHANGED],
            corrupt=harms[_Fate.CORRUPT],
            shrunk_by=sum(max(0, -part.growth) for part in parts),
            rewound_by=sum(max(0, -part.advance) for part in parts),
            is_gone=is_gone,
            divergence=self._follow_disagreements(parts, after),
            was_written=bool(fates[_Fate.REWRITTEN]) or any(part.has_new_items for part in parts),
            was_at_rest=self._was_at_rest,
            expires=any(one.expires for one in copies),
            was_seeded=self._seeded is not None,
            was_restored=was_restored,
            was_reset=was_reset,
            other_writer=next((one.other_writer for one in copies if one.other_writer), ""),
            errors=errors if old else {},
            why_unread=why_unread,
            size_after=self._size_after,
            same_values=sum(part.count_same_values() for part in parts),
            was_replaced=any(part.was_replaced for part in parts),
            expired=sum(_count_expired(one, after.at - before.at) for one in old.values()),
            has_kept_newer=bool(parts) and all(part.has_kept_newer for part in parts),
        )

    def _follow_disagreements(self, parts: Collection[_Part], after: Reading) -> Divergence | None:
        """The copies of busy data differ at every moment, but not in the same way for long."""
        current = {one for part in parts for one in part.disagreements()}
        for node in self.before.holders & after.lacking if parts else ():
            current.add(_Disagreement(node, "existence", (), is_loss=True))
        if (answering := after.holders | after.lacking) == self._answering:
            self._lasting &= current
        else:
            self._answering, self._lasting, self._lasting_since = answering, current, after.at
        if not self._lasting:
            return None
        return Divergence(
            nodes=tuple(sorted({one.node for one in self._lasting})),
            is_loss=all(one.is_loss for one in self._lasting),
            lasted_s=round(after.at - self._lasting_since, 3),
        )


def measure_turnover(earlier: Reading, later: Reading) -> Turnover:
    """Compare the samples of two readings."""
    parts = _match_parts(earlier, later)
    fates = Counter(fate for part in parts for fate in part.fates())
    growth = sum(part.growth for part in parts)
    return Turnover(max(fates[_Fate.MISSING], -growth), fates[_Fate.CHANGED], growth)


def prefer_original(change: DatasetChange, original: Reading, after: Reading) -> DatasetChange:
    """Return the change since the `original` instead, if a start has wiped more of that."""
    inherited = Comparison(change.dataset, original).add(after, restarted=())
    is_wiped = change.wipe or inherited.is_emptied
    if (inherited.size or 0) <= (change.size or 0) or inherited.why_unread or not is_wiped:
        return change
    return msgspec.structs.replace(
        inherited,
        wipe=change.wipe,
        was_replaced=change.was_replaced,
        size_after=change.size_after,
        is_inherited=True,
        corrupt=0,
        divergence=None,
        was_reset=False,
    )


def _match_parts(before: Reading, after: Reading) -> list[_Part]:
    old, new = before.by_part(), after.by_part()
    return [_Part(name, old[name], new[name]) for name in old if name in new]


class _Part:
    """Only those items count on which all copies agreed before the trial."""

    def __init__(self, name: str, old: _Copies, new: _Copies) -> None:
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

    def fates(self) -> Iterator[_Fate]:
        for key, item in self._agreed.items():
            yield _fate_of(item, list(filter(None, self._items_now(key))))

    def _buckets_now(self, number: int) -> tuple[Bucket, ...]:
        return tuple((copy.buckets or {}).get(number, EMPTY) for copy in self._new.values())

    def count_harms(self, *, is_restore: bool) -> Counter[_Fate]:
        """Return a lower bound for each fate, from the sample or from the buckets."""
        harms = Counter(self.fates())
        if any(copy.is_sample for copy in self._new.values()) and not is_restore:
            harms[_Fate.MISSING] -= self._count_added()  # new items push old ones out

        in_buckets: Counter[_Fate] = Counter()
        for number, old in self._agreed_buckets.items():
            if old not in (now := self._buckets_now(number)):
                fate, count = _fate_of_bucket(old, max(now, key=lambda bucket: bucket.size))
                in_buckets[fate] += count
        harms |= in_buckets

        if not (is_restore or all(copy.has_keys for copy in self._copies)):
            updated = max(0, harms[_Fate.MISSING] + min(0, self.growth))
            harms[_Fate.MISSING] -= updated
            harms[_Fate.CHANGED] += updated
        return harms

    def count_summed(self) -> int:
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
        return 2 * (self.count_summed() - grown) < max(map(_count_known, self._old.values()))

    @property
    def has_kept_newer(self) -> bool:
        """A store that has gone back in time lacks the newest items, and only those."""
        if not all(copy.is_ordered for copy in self._copies):
            return False
        fates = list(self.fates())
        from_first_gap = itertools.dropwhile(lambda fate: fate is not _Fate.MISSING, fates)
        has_later_key = any(fate is not _Fate.MISSING for fate in from_first_gap)
        return has_later_key or not fates or fates[-1] is _Fate.KEPT

    def count_same_values(self) -> int:
        return sum(
            any(now is not None and now.digest == item.digest for now in self._items_now(key))
            for key, item in self._agreed.items()
        )

    @property
    def was_replaced(self) -> bool:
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
        def has_ended(node: str, copy: Contents) -> bool:
            if copy.lifetime is None:
                return node in restarted
            return node not in self._new or self._new[node].lifetime != copy.lifetime

        return all(copy.is_volatile and has_ended(node, copy) for node, copy in self._old.items())

    def disagreements(self) -> Iterator[_Disagreement]:
        for key, item in self._agreed.items():
            items = self._items_now(key)
            if len(set(items)) > 1 and EXPIRING not in items:
                for node, own in zip(self._new, items, strict=True):
                    if own != item:
                        yield _Disagreement(node, (self._name, key), items, is_loss=own is None)

        for number, old in self._agreed_buckets.items():
            if len(set(buckets := self._buckets_now(number))) > 1:
                for node, now in zip(self._new, buckets, strict=True):
                    if now != old and now.size <= old.size:
                        yield _Disagreement(
                            node, (self._name, number), buckets, now.size < old.size
                        )

        old_sizes = {copy.size for copy in self._old.values()}
        sizes = tuple(copy.size for copy in self._new.values())
        if len(old_sizes) == 1 and None not in (*old_sizes, *sizes):
            for node, copy in self._new.items():
                if copy.size != _largest_size(self._new):
                    yield _Disagreement(node, self._name, sizes, is_loss=True)


def _agree_on_buckets(copies: _Copies) -> Buckets:
    first, *others = (copy.buckets or {} for copy in copies.values())
    return {
        number: bucket
        for number, bucket in first.items()
        if all(other.get(number) == bucket for other in others)
    }


def _fate_of_bucket(old: Bucket, new: Bucket) -> tuple[_Fate, int]:
    """Return what has happened to the items of a bucket that differs, and to at least how many."""
    if new.size != old.size:
        return _Fate.MISSING, max(0, old.size - new.size)
    if new.keys != old.keys:
        return _Fate.MISSING, 1
    return _fate_of(Item(old.values, old.versions), [Item(new.values, new.versions)]), 1


def _count_expired(copies: _Copies, after_s: float) -> int:
    return max(count_expired(copy.expiries, after_s) for copy in copies.values())


def _has_only_grown(old: Contents, new: Contents) -> bool:
    """A new item may push an old one out of a sample."""
    changed = [key for key, item in old.items.items() if new.items.get(key, item) != item]
    left = len(old.items.keys() - new.items.keys())
    pushed_out = max(0, _count(new) - _count(old)) if old.is_sample else 0
    return not changed and left <= pushed_out and _count(new) >= _count(old)


def _was_at_rest(old: Contents, new: Contents | None, may_be_changed: bool | None) -> bool:
    """An item that is the same twice may have been different in between. Its version tells."""
    if new is None:
        return False
    if may_be_changed is False:
        return True
    if all(item.version is not None for item in old.items.values()):
        return not old.is_sample or _has_only_grown(old, new)
    return may_be_changed is None and _has_only_grown(old, new)


def _resting(old: Contents, new: Contents | None) -> Contents:
    """Without a later copy, nothing is known to have changed.

    A queue may have been shorter in between, so a count holds only if the oldest items have stayed.
    """
    if new is None:
        return old
    items = {key: item for key, item in old.items.items() if new.items.get(key) == item}
    old = replace(old, buckets=_resting_buckets(old, new))
    if not old.is_sample and old.size is not None:
        return replace(old, items=items, size=len(_lasting(items)), other_writer="")
    left = len(old.items.keys() - new.items.keys())
    if left > max(0, _count(new) - _count(old)):
        return replace(old, items=items, size=None, min_size=0, other_writer="")
    smaller = min(old, new, key=_count)
    return replace(old, items=items, size=smaller.size, min_size=smaller.min_size, other_writer="")


def _resting_buckets(old: Contents, new: Contents) -> Buckets | None:
    if old.buckets is None or new.buckets is None:
        return None
    return {number: one for number, one in old.buckets.items() if new.buckets.get(number) == one}


def _lasting(items: Mapping[Hashable, Item]) -> list[Item]:
    return [item for item in items.values() if item != EXPIRING]


def _count(copy: Contents) -> int:
    return copy.min_size if copy.size is None else copy.size


def _count_known(copy: Contents) -> int:
    """Return the most items that a copy is known to have, also in a store that counts none."""
    summed = sum(bucket.size for bucket in (copy.buckets or {}).values())
    return max(_count(copy), summed, len(_lasting(copy.items)))


def _growth(old: _Copies, new: _Copies) -> int:
    """A count that has stopped at its limit still shows a loss."""
    old_size, new_size = _largest_size(old), _largest_size(new)
    if new_size is None:
        return 0
    if old_size is None:
        return min(0, new_size - max(map(_count, old.values())))
    return new_size - old_size


def _has_new_versions(old: Reading, new: Reading) -> bool | None:
    """Return None unless some node has shown versions both times."""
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


def _without_versions(reading: Reading) -> Reading:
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


def _fate_of(item: Item, copies: Collection[Item]) -> _Fate:
    if item in copies:
        return _Fate.KEPT
    if EXPIRING in copies:
        return _Fate.EXPIRED
    if not copies:
        return _Fate.MISSING
    if item.version is None:
        return _Fate.CHANGED
    is_unwritten = all(copy.version == item.version for copy in copies)
    return _Fate.CORRUPT if is_unwritten else _Fate.REWRITTEN


def _largest_size(copies: _Copies) -> int | None:
    sizes = [copy.size for copy in copies.values()]
    return None if None in sizes else max(size or 0 for size in sizes)


def _furthest_end(copies: _Copies) -> int | None:
    return max((copy.end for copy in copies.values() if copy.end is not None), default=None)


def _difference(old: int | None, new: int | None) -> int:
    return 0 if old is None or new is None else new - old
