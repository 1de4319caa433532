"""Decide whether a change of the user's own data is harm.

Theory of operation.
straybit does not see the application's writes, so a difference alone proves nothing.
Each rule names a difference that no client can have caused. The last rule takes any other one,
which is harm only if a node has restarted, and nobody else could write.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.history.own_data import DatasetChange, OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset

MIN_DIVERGENCE_S = 2.0
"""Copies that differ for a shorter time may only lag."""
MIN_RESTING_ITEMS = 20
"""An application that was changing a dataset may replace fewer than these just after a restore."""


@dataclass(frozen=True)
class DatasetHarm:
    """`predicate` follows the name of the dataset. With an `excuse`, it is not proven."""

    store: str
    dataset: Dataset
    risk: Risk
    predicate: str
    excuse: str = ""
    may_pass: bool = True
    """Whether a later read may have another result."""

    def __str__(self) -> str:
        return f"your {self.dataset.kind} {self.dataset.name} {self.predicate}"


def judge_own_data(check: OwnDataCheck, history: TrialHistory) -> Iterator[DatasetHarm]:
    """Yield the first proven harm of each dataset, or else the first that is possible."""
    for change in check.changes:
        rules = _Rules(change, check, history).in_order()
        if harms := list(filter(None, (rule() for rule in rules))):
            yield min(harms, key=lambda harm: bool(harm.excuse))


@dataclass(frozen=True)
class _Rules:
    change: DatasetChange
    check: OwnDataCheck
    history: TrialHistory

    def in_order(self) -> list[Callable[[], DatasetHarm | None]]:
        return [
            self._unrestored,
            self._emptied,
            self._rewound,
            self._corrupt,
            self._unserved,
            self._diverged,
            self._changed,
        ]

    def _harm(
        self, risk: Risk, predicate: str, *, excuse: str = "", may_pass: bool | None = None
    ) -> DatasetHarm:
        may_pass = not excuse if may_pass is None else may_pass
        return DatasetHarm(self.check.store, self.change.dataset, risk, predicate, excuse, may_pass)

    def _items(self, count: int) -> str:
        return count_of(count, self.check.item)

    def _describe_loss(self) -> str:
        change = self.change
        if change.is_gone:
            return f"is gone, with {self._items(change.size)}" if change.size else "is gone"
        if change.size and change.shrunk_by >= change.missing:
            return f"has lost {change.shrunk_by:,} of {self._items(change.size)}"
        return f"has lost {change.missing:,} of the {self._items(change.sampled)} compared"

    @property
    def _why_incomplete(self) -> str:
        return f"{self.check.away[0]} was away" if self.check.away else ""

    @property
    def _why_no_fault(self) -> str:
        """Only a restart makes a node read old data from its disk again."""
        return "" if self.check.has_restarted else "a client may have done that"

    def _unrestored(self) -> DatasetHarm | None:
        """After a restore, only the items count that nobody had changed until the disaster."""
        change = self.change
        stores = self.history.workloads
        if not any(one.backup and one.name == self.check.store for one in stores):
            return None
        is_emptied = change.sampled >= MIN_RESTING_ITEMS and not change.kept
        if not (change.is_gone or is_emptied or (change.was_at_rest and change.has_loss)):
            return None
        if change.is_gone or change.missing or change.shrunk_by:
            risk, predicate = Risk.LOST_OLD_DATA, self._describe_loss()
        else:
            risk, predicate = Risk.WRONG_DATA, f"has other values in {self._items(change.changed)}"
        may_pass = bool(change.why_unread)  # a node that works has loaded all that it ever will
        return self._harm(risk, f"{predicate} after the restore", may_pass=may_pass)

    def _emptied(self) -> DatasetHarm | None:
        """The application may have filled it again, or may yet declare an empty one again."""
        change = self.change
        if not change.was_reset:
            return None
        if change.sampled and not change.kept:
            held = self._items(change.size) if change.size else f"{self.check.item}s"
            return self._harm(Risk.LOST_OLD_DATA, f"has lost the {held} it had", may_pass=False)
        has_dropped = change.shrunk_by and not (change.sampled or change.other_writer)
        if change.is_gone or has_dropped:
            return self._harm(Risk.LOST_OLD_DATA, self._describe_loss(), may_pass=change.size == 0)
        return None

    def _rewound(self) -> DatasetHarm | None:
        if not self.change.rewound_by:
            return None
        predicate = f"has lost {self._items(self.change.rewound_by)} from the end of its log"
        excuse = self._why_incomplete or self._why_no_fault
        return self._harm(Risk.LOST_OLD_DATA, predicate, excuse=excuse)

    def _corrupt(self) -> DatasetHarm | None:
        if not self.change.corrupt:
            return None
        predicate = f"has other values in {self._items(self.change.corrupt)} that nobody updated"
        return self._harm(Risk.WRONG_DATA, predicate, excuse=self._why_no_fault, may_pass=False)

    def _unserved(self) -> DatasetHarm | None:
        if not self.change.errors:
            return None
        node, error = min(self.change.errors.items())
        excuse = "a node may refuse a damaged file" if self.history.rot else self._why_incomplete
        return self._harm(Risk.NO_RECOVERY, f"cannot be read on {node}: {error}", excuse=excuse)

    def _diverged(self) -> DatasetHarm | None:
        if (divergence := self.change.divergence) is None:
            return None
        nodes = ", ".join(divergence.nodes)
        risk, predicate = Risk.WRONG_DATA, f"has changed on {nodes}, and its copies differ"
        if divergence.is_loss:
            risk, predicate = Risk.LOST_OLD_DATA, f"lacks data on {nodes} that another copy has"
        if excuse := self._why_copies_may_differ():
            return self._harm(risk, predicate, excuse=excuse)
        excuse = "a copy may only lag" if divergence.lasted_s < MIN_DIVERGENCE_S else ""
        return self._harm(risk, predicate, excuse=excuse, may_pass=True)

    def _why_copies_may_differ(self) -> str:
        surveys = (one for one in self.history.surveys if one.name == self.check.store)
        if any(node.filters for survey in surveys for node in survey.nodes.values()):
            return "the replication has a filter"
        if not self.check.has_recovered:
            return "the cluster had not recovered"
        return self._why_incomplete

    def _changed(self) -> DatasetHarm | None:
        change, check = self.change, self.check
        if change.is_gone or change.missing or change.shrunk_by:
            risk, predicate = Risk.LOST_OLD_DATA, self._describe_loss()
        elif change.changed:
            risk, predicate = Risk.WRONG_DATA, f"has other values in {self._items(change.changed)}"
        else:
            return None
        writer = check.other_writer or change.other_writer
        if not writer and any(other.was_written for other in check.changes):
            writer = "a client that wrote during the trial"
        if writer:
            return self._harm(risk, predicate, excuse=f"{writer} may have done that")
        return self._harm(risk, predicate, excuse=self._why_no_fault or self._why_incomplete)
