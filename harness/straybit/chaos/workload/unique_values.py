"""The interface through which a fault that damages data finds a workload's values."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence

from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history.operations import Operation, StoreLayout, TrialStage
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt
from straybit.chaos.workload.pacer import WorkloadClock


class UniqueValues(ABC):
    """The values that a workload writes once each: a store's keys, or a broker's messages.

    Each value contains a text that `value_of` derives from its key.
    """

    store: Store
    layout: StoreLayout
    clock: WorkloadClock
    acknowledged: list[str]
    run: int
    """The id of the current series of writes, with which new keys begin."""
    checksum: str | None = None
    """The checksum that further uploads carry, if the store has a choice."""

    @abstractmethod
    def write(self, node: str, stage: TrialStage = TrialStage.FAULT) -> Attempt:
        """Write a new value to the store through a node, and return whether that worked."""

    @abstractmethod
    def operations(self) -> list[Operation]:
        """Return the workload's requests that were logged so far."""

    @abstractmethod
    def so_far(self) -> StoreLog:
        """Return the workload's writes and reads so far, as an object for finding lost writes."""

    @property
    @abstractmethod
    def shows_copies(self) -> bool:
        """Whether a read through a node returns the data in that node's own replica."""

    def has_whole_copy(self, node: str) -> bool:
        """Return whether a node is known to store all of the workload's values itself."""
        return self.shows_copies and node in self.layout.replicas

    @abstractmethod
    def kept_keys(self) -> set[str]:
        """Return the keys of the workload's writes that the store must keep."""

    @abstractmethod
    def lacked_by(self, node: str, keys: set[str]) -> set[str]:
        """Read through a node, and return those of the given keys that it does not have."""

    def keys_for_rot(self) -> list[str]:
        """Return the keys of the workload's values that bit rot may damage in a node's files.

        These values will be read again later, so the damage can show.
        """
        return list(self.acknowledged)

    @abstractmethod
    def probe(self, node: str, keys: Sequence[str]) -> tuple[Reading, Mapping[str, bytes]]:
        """Probe a node for some keys; return which are missing or wrong, and the values read.

        The values are only returned by a store that reads many keys at once. Raises any error.
        """
