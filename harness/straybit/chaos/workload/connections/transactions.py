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
    """Raised if a transaction had begun, and was rolled back, as after a conflict."""


class ReadOnlyError(RefusedError):
    """Raised if a transaction could not begin, because the node is a replica."""


class Committed(NamedTuple):
    """What a committed transaction has read: one list of numbers for each of its reads.

    The workload's transactions append numbers to lists in the store, and read those lists.
    A list that does not exist is read as empty.
    """

    lists: Sequence[Sequence[int]]
    is_from_replica: bool = False


class Transactor(Connection):
    """A connection that can run transactions."""

    @abstractmethod
    def isolation(self) -> Isolation:
        """Return the isolation level that the application gets, and what each level guarantees."""

    @abstractmethod
    def transact(self, steps: Sequence[ListStep], level: str) -> Committed:
        """Run and commit one transaction of list reads and appends, at an isolation level."""

    @abstractmethod
    def read_lists(self, names: Sequence[str]) -> Committed:
        """Read the lists of numbers that transactions have appended to, as committed on this node.

        The result comes from the node's own replica.
        """
