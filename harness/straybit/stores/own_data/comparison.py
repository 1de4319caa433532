"""Count how a dataset has changed between two readings. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

import msgspec

from straybit.chaos.history.own_data import DatasetChange, Divergence
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import Parts
from straybit.stores.own_data.expiry import count_expired
from straybit.stores.own_data.parts import Disagreement, Fate, Part, match_parts
from straybit.stores.own_data.reading import (
    Copies,
    Reading,
    count_known,
    largest_size,
)
from straybit.stores.own_data.resting import (
    has_new_versions,
    keep_resting,
    was_at_rest,
    without_versions,
)


class Turnover(NamedTuple):
    """How many items have gone or changed between two readings, and by how many it has grown."""

    removed: int
    changed: int
    growth: int


class Comparison:
    """Compares later readings with the one from `before` a trial."""

    def __init__(self, dataset: Dataset, before: Reading) -> None:
        self.dataset = dataset
        self.before = before
        self._answering: set[str] = set()
        self._lasting: set[Disagreement] = set()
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
            resting[node] = {
                name: keep_resting(copy, later.get(name)) for name, copy in parts.items()
            }
            self._was_at_rest &= all(
                was_at_rest(copy, later.get(name), may_be_changed) for name, copy in parts.items()
            )
        self.before = without_versions(replace(self.before, parts=resting))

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
        was_restored = has_new_versions(self._seeded, after) if self._seeded else None
        if self._ignores_versions:
            after = without_versions(after)
        old, new = before.by_part(), after.by_part()
        parts = match_parts(before, after)
        fates = Counter(fate for part in parts for fate in part.fates())
        harms: Counter[Fate] = Counter()
        for part in parts:
            harms += part.count_harms(is_restore=self._ignores_versions)
        is_gone = bool(old) and not new and before.holders <= after.lacking
        if is_gone:
            was_reset = bool(self.dataset.volatility) and before.holders.issubset(restarted)
        else:
            was_reset = any(part.was_reset(restarted) for part in parts)

        copies = [*before.copies, *after.copies]
        sizes = list(map(largest_size, old.values()))
        problems = before.errors | before.unreached | after.unreached
        why_unread = next((f"{node}: {error}" for node, error in problems.items()), "")
        errors = {node: error for node, error in after.errors.items() if node in before.parts}
        if len(parts) < len(old) and not (is_gone or errors):
            why_unread = why_unread or "no node showed a replica"
        if self._size_after is None and new:
            self._size_after = sum(max(map(count_known, one.values())) for one in new.values())
        return DatasetChange(
            dataset=self.dataset,
            nodes=tuple(sorted(after.holders if parts else ())),
            size=None if None in sizes else sum(filter(None, sizes)),
            sampled=fates.total() - fates[Fate.EXPIRED],
            summed=sum(part.count_summed() for part in parts),
            is_sample=any(part.is_sample for part in parts),
            kept=fates[Fate.KEPT],
            missing=harms[Fate.MISSING],
            changed=harms[Fate.CHANGED],
            corrupt=harms[Fate.CORRUPT],
            shrunk_by=sum(max(0, -part.growth) for part in parts),
            rewound_by=sum(max(0, -part.advance) for part in parts),
            is_gone=is_gone,
            divergence=self._follow_disagreements(parts, after),
            was_written=bool(fates[Fate.REWRITTEN]) or any(part.has_new_items for part in parts),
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

    def _follow_disagreements(self, parts: Collection[Part], after: Reading) -> Divergence | None:
        """The copies of busy data differ at every moment, but not in the same way for long."""
        current = {one for part in parts for one in part.disagreements()}
        for node in self.before.holders & after.lacking if parts else ():
            current.add(Disagreement(node, "existence", (), is_loss=True))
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
    parts = match_parts(earlier, later)
    fates = Counter(fate for part in parts for fate in part.fates())
    growth = sum(part.growth for part in parts)
    return Turnover(max(fates[Fate.MISSING], -growth), fates[Fate.CHANGED], growth)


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


def _count_expired(copies: Copies, after_s: float) -> int:
    return max(count_expired(copy.expiries, after_s) for copy in copies.values())
