"""Learn what a dataset loses without any fault. This module does no I/O."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.stores.own_data.comparison import measure_turnover
from straybit.stores.own_data.contents import Edits
from straybit.stores.own_data.reading import Reading

REST_S = 0.5
"""The time between the two readings before a trial."""
MARGIN = 10
"""A trial may lose this many times what was seen without a fault, since work comes in bursts."""
TELLING_GROWTHS = 2
"""A queue, too, may be longer at one reading than at the last."""


@dataclass
class Habits:
    """The sums of the differences between pairs of readings, which have no fault between them."""

    watched_s: float = 0.0
    removed: int = 0
    changed: int = 0
    drained: int = 0
    """By how many items it has shrunk."""
    largest_removal: int = 0
    edited_intervals: int = 0
    growths: int = 0

    def add(self, earlier: Reading, later: Reading) -> None:
        """Take two readings."""
        turnover = measure_turnover(earlier, later)
        self.watched_s += later.at - earlier.at
        self.removed += turnover.removed
        self.changed += turnover.changed
        self.drained += max(0, -turnover.growth)
        self.largest_removal = max(self.largest_removal, turnover.removed)
        self.edited_intervals += bool(turnover.removed or turnover.changed)
        self.growths += turnover.growth > 0

    @property
    def only_grew(self) -> bool:
        """See `DatasetChange.only_grew`."""
        return self.growths >= TELLING_GROWTHS and not self.removed

    def extrapolate(self, duration_s: float) -> Edits:
        """Return what may happen in some time. Only a dataset that shrinks can run empty."""
        if not self.watched_s:
            return Edits()
        factor = MARGIN * max(1.0, duration_s / self.watched_s)
        return Edits(
            removed=round(self.removed * factor),
            updated=round(self.changed * factor),
            consumed=max(self.largest_removal * MARGIN, round(self.drained * factor)),
        )
