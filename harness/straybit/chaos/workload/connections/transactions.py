"""The capability for transactions that read lists of numbers, and append to them."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import NamedTuple

from straybit.chaos.history.isolation import Isolation
from straybit.chaos.workload.connections.connection import Connection, RefusedError

ListStep = tuple[str, int | None]
"""The name of a list, and the value to append to it, or None for a read."""


class AbortedError(RefusedError):
    """The transaction had begun, and was rolled back, as after a conflict."""


class ReadOnlyError(RefusedError):
    """The node is a replica, so the transaction has not begun."""


class Committed(NamedTuple):
    """The result of each read. A list that does not exist is empty."""

    lists: Sequence[Sequence[int]]
    is_from_replica: bool = False


class Transactor(Connection):
    """The capability for `Kind.TRANSACTION`."""

    @abstractmethod
    def isolation(self) -> Isolation:
        """Return the level that the application has, and what the store promises."""

    @abstractmethod
    def transact(self, steps: Sequence[ListStep], level: str) -> Committed:
        """Run the steps in their order as one transaction at that level, and commit it."""

    @abstractmethod
    def read_lists(self, names: Sequence[str]) -> Committed:
        """Read many lists from the node's own replica. Each has only committed values."""
