"""Weigh the loss of a dataset against all that may explain it. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from straybit.chaos.history.own_data import DatasetChange
from straybit.stores.own_data.contents import Edits
from straybit.stores.own_data.habits import Habits
from straybit.stores.own_data.reading import Reading

MIN_LATER_INTERVALS = 2
"""After a fault, a single removal may be a late effect of that fault."""


class Explainer:
    """For one dataset in one trial. `habits` are from before the fault, which was after `began`."""

    def __init__(self, habits: Habits, began: float) -> None:
        self._habits = habits
        self._began = began
        self._later = Habits()
        self._last: Reading | None = None
        self._duration_s = 0.0

    def start_over(self) -> None:
        """Forget the last reading, since another fault may follow it."""
        self._last = None

    def add(self, reading: Reading) -> None:
        """Take a reading from after the recovery."""
        if self._last is not None:
            self._later.add(self._last, reading)
        self._last = reading
        self._duration_s = reading.at - self._began

    def explain(
        self, change: DatasetChange, *, requested: Edits, counted: Edits | None
    ) -> DatasetChange:
        """Add what the habits, the application's requests and the server's counts explain."""
        usual = self._habits.extrapolate(self._duration_s)
        if self._later.edited_intervals >= MIN_LATER_INTERVALS:
            usual = usual.plus(self._later.extrapolate(self._duration_s))
        consumed = usual.consumed + change.expired + (counted.consumed if counted else 0)
        routine = Edits(consumed=consumed, updated=usual.updated)
        known = (routine if change.is_emptied else usual.plus(routine)).plus(requested)
        return replace(
            change,
            only_grew=self._habits.only_grew,
            is_routine=_covers(routine, change),
            is_explained=_covers(known, change),
            is_counted=None if counted is None else _covers(known.plus(counted), change),
        )


def _covers(edits: Edits, change: DatasetChange) -> bool:
    """A removal also explains another value, since the key may have been written again."""
    if not change.has_loss:
        return False
    if change.is_gone:
        return edits.drops > 0
    removed = edits.removed + edits.consumed
    if change.size_after == change.size:  # an update may change a key
        removed += edits.updated
    return change.lost <= removed and change.changed <= edits.updated + removed


def count_during_trial(
    before: Mapping[str, Edits], after: Mapping[str, Edits], *, restarted: Collection[str]
) -> Edits:
    """Return what the nodes have counted between two questions.

    A restart takes the last counts with it. The node's whole earlier life stands in for those.
    """
    total = Edits()
    for node in before.keys() | after.keys():
        old, new = before.get(node, Edits()), after.get(node, Edits())
        if node in restarted or node not in after:
            total = total.plus(old._replace(wipes=0)).plus(new)
        else:
            total = total.plus(new.minus(old))
    return total
