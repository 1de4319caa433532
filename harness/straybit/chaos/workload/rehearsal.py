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
    """A new value that each node's copy has shown, if any, and what went wrong."""

    by_node: Mapping[str, bytes]
    problem: str = ""


class Rehearsal(ABC):
    """Writes a little of a workload's data without any fault. No checker judges it."""

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self._store = store
        self._clock = clock

    @abstractmethod
    def survey(self) -> None:
        """Find out which nodes get which writes. Raises TargetError if the store does not work."""

    @abstractmethod
    def show_values(self, timeout_s: float) -> ShownValues:
        """Write until each node shows a new value, and return those values.

        Followers may refuse the writes.
        """

    @abstractmethod
    def is_erased_by(self, action: Callable[[], None], timeout_s: float) -> bool:
        """Write some data, and return whether it is gone after an action. Raises TargetError."""
