"""What a fault of data needs to know about values that are each written once."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence

from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history.operations import Operation, StoreLayout, TrialStage
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt
from straybit.chaos.workload.pacer import WorkloadClock


class UniqueValues(ABC):
    """The write-once values of a workload: a store's keys, or a broker's messages.

    Each has the `value_of` its key in it.
    """

    store: Store
    layout: StoreLayout
    clock: WorkloadClock
    acknowledged: list[str]
    run: int
    """The number of this run, with which new keys begin."""
    checksum: str | None = None
    """The checksum that further uploads carry, if the store has a choice."""

    @abstractmethod
    def write(self, node: str, stage: TrialStage = TrialStage.FAULT) -> Attempt:
        """Write a new value through a node."""

    @abstractmethod
    def operations(self) -> list[Operation]:
        """Return the operations that were logged so far."""

    @abstractmethod
    def so_far(self) -> StoreLog:
        """Return the log so far, as checkers read it."""

    @property
    @abstractmethod
    def shows_copies(self) -> bool:
        """Whether a read through a node shows that node's own copy."""

    def has_whole_copy(self, node: str) -> bool:
        """Return whether a node is known to store all of these values itself."""
        return self.shows_copies and node in self.layout.replicas

    @abstractmethod
    def kept_keys(self) -> set[str]:
        """Return the keys that the store must keep."""

    @abstractmethod
    def lacked_by(self, node: str, keys: set[str]) -> set[str]:
        """Read through a node, and return the given keys that it does not show."""

    def keys_for_rot(self) -> list[str]:
        """Return the keys that bit rot may aim at, because a later read would meet the damage."""
        return list(self.acknowledged)

    @abstractmethod
    def probe(self, node: str, keys: Sequence[str]) -> tuple[Reading, Mapping[str, bytes]]:
        """Read some keys for a probe, and also return all that was listed. Raises any error."""
