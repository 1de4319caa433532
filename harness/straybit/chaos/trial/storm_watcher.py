"""The callbacks through which a storm reports its progress."""

from __future__ import annotations

from straybit.chaos.trial.trial import Trial
from straybit.journal.storms import StormRecord


class StormWatcher:
    """Callbacks that are told about a storm's progress. This base class ignores them all.

    The storm's record is the same object throughout, and grows.
    """

    def storm_began(self, storm: StormRecord) -> None:
        """Handle the start of a storm, before its first round."""

    def round_began(self, storm: StormRecord, plan: str) -> None:
        """Handle the start of a storm's round, which is not in the storm's record yet."""

    def round_ended(self, storm: StormRecord, trial: Trial) -> None:
        """Handle the end of a storm's round, which is now in the storm's record.

        Its `trial` has no record if it could not begin.
        """

    def storm_ended(self, storm: StormRecord) -> None:
        """Handle the end of a storm, for whatever reason. No fault is active any more."""
