"""The longest time in a test without a successful write."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.journal.records import Trial
from straybit.journal.storms import StormRecord


def longest_outage_s(trials: Iterable[Trial], storms: Iterable[StormRecord]) -> float | None:
    """Return the longest of any trial or round; None if none had a workload."""
    outages = [trial.longest_outage_s for trial in trials]
    outages += [round_.longest_outage_s for storm in storms for round_ in storm.rounds]
    return max((outage_s for outage_s in outages if outage_s is not None), default=None)
