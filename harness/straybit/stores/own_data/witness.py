"""What is known about the application beside a store, during one trial."""

from __future__ import annotations

from typing import Protocol

from straybit.chaos.history.own_data import ApplicationActivity, Wipe
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import Edits
from straybit.stores.own_data.reading import Reading


class Witness(Protocol):
    """The other methods answer as of the last call of `look`."""

    def look(self) -> ApplicationActivity:
        """Return what the application has done since the trial began."""

    def find_wipe(self, dataset: Dataset) -> Wipe | None:
        """See `DatasetChange.wipe`."""

    def is_wiped_routinely(self, dataset: Dataset) -> bool:
        """Return whether the application does that without any start."""

    def may_change(self, dataset: Dataset) -> bool:
        """Return whether any request that deletes or updates has named a table."""

    def find_edits(self, dataset: Dataset) -> Edits:
        """Return what the requests that have named a table may have done to it."""

    def find_any_edits(self) -> Edits:
        """Return what the requests of this trial may have done to a table that they don't name."""

    def read_original(self, dataset: Dataset) -> Reading:
        """Read a few items in the user's own application. Without that, no node has any."""
