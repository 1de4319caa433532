"""The interface for trying out a store before any trial, as a target and `init` do.

`catalog.py` chooses the class.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from typing import NamedTuple

from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.pacer import WorkloadClock


class ShownValues(NamedTuple):
    """The value that each node returned after a test write to a store, or else an error."""

    by_node: Mapping[str, bytes]
    problem: str = ""


class Rehearsal(ABC):
    """Tries out a store before any trial, with a few writes that no trial checks later."""

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self._store = store
        self._clock = clock

    @abstractmethod
    def survey(self) -> None:
        """Find out which of a store's nodes are replicas, and which hold shards.

        Raises TargetError if the store does not work.
        """

    @abstractmethod
    def show_values(self, timeout_s: float) -> ShownValues:
        """Write to a store until each node returns a new value, and return those values.

        Followers may refuse the writes.
        """

    @abstractmethod
    def is_erased_by(self, action: Callable[[], None], timeout_s: float) -> bool:
        """Return whether an action, such as a reset, erases data that was just written to a store.

        Raises TargetError.
        """
