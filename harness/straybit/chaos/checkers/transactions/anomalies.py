"""The anomalies of transaction isolation, and the cases that prove them."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, IntEnum
from typing import NamedTuple

from straybit.chaos.history.isolation import Guarantee
from straybit.chaos.history.operations import Operation


class Anomaly(Enum):
    """A kind of violation of transaction isolation, such as a dirty read or a lost update.

    Each has a usual name, a formal name, and the weakest guarantee that rules it out.
    """

    LOST_APPEND = "a lost write", "", Guarantee.NO_DIRTY_WRITES
    INVENTED_VALUE = "a value that nobody wrote", "", Guarantee.NO_DIRTY_WRITES
    DUPLICATED_APPEND = "a write that was applied twice", "", Guarantee.NO_DIRTY_WRITES
    OWN_WRITE_UNSEEN = "a read that contradicts its own transaction", "", Guarantee.NO_DIRTY_WRITES
    WRITE_CYCLE = "a dirty write", "G0", Guarantee.NO_DIRTY_WRITES
    ABORTED_READ = "a dirty read of an aborted write", "G1a", Guarantee.NO_DIRTY_READS
    INTERMEDIATE_READ = "a dirty read of an unfinished write", "G1b", Guarantee.NO_DIRTY_READS
    CIRCULAR_FLOW = "a circle of dirty reads", "G1c", Guarantee.NO_DIRTY_READS
    INCOMPATIBLE_ORDERS = "two histories of one list", "", Guarantee.NO_DIRTY_READS
    NONREPEATABLE_READ = "a non-repeatable read", "P2", Guarantee.REPEATABLE_READS
    LOST_UPDATE = "a lost update", "P4", Guarantee.SNAPSHOT_ISOLATION
    READ_SKEW = "read skew", "G-single", Guarantee.SNAPSHOT_ISOLATION
    LONG_FORK = "a long fork", "G-nonadjacent", Guarantee.SNAPSHOT_ISOLATION
    WRITE_SKEW = "write skew", "G2-item", Guarantee.SERIALIZABILITY

    def __init__(self, usual_name: str, formal_name: str, prevented_by: Guarantee) -> None:
        self.usual_name = usual_name
        self.formal_name = formal_name
        self.prevented_by = prevented_by

    def __str__(self) -> str:
        return f"{self.usual_name} ({self.formal_name})" if self.formal_name else self.usual_name


class Link(IntEnum):
    """The kind of dependency between two transactions, such as one reading the other's write.

    If two transactions have several kinds, the one with the lowest number counts.
    """

    WRITE_WRITE = 0
    """The later transaction appended to a list after the earlier one."""
    WRITE_READ = 1
    """The later transaction read the earlier one's value."""
    READ_WRITE = 2
    """The earlier transaction did not see the later one's value."""


class Dependency(NamedTuple):
    """A dependency that orders two transactions: its kind, and the key that both accessed."""

    link: Link
    key: int


@dataclass(frozen=True)
class Case:
    """An example of an isolation anomaly, with the database transactions that prove it.

    If they form a cycle, `cycle` has the dependency from each transaction to the next.
    Otherwise, the first transaction has read the list that is stored under `key`, and `value` is
    the element that shows the anomaly.
    """

    anomaly: Anomaly
    transactions: tuple[Operation, ...]
    cycle: tuple[Dependency, ...] = ()
    key: int = 0
    value: int = 0

    @property
    def size(self) -> tuple[int, int]:
        """The size of an anomaly's example: its numbers of transactions and of operations."""
        return len(self.transactions), sum(len(one.steps) for one in self.transactions)


class Cases:
    """A collection that keeps the smallest example of each transaction isolation anomaly."""

    def __init__(self) -> None:
        self.smallest: dict[Anomaly, Case] = {}

    def add(self, case: Case) -> None:
        """Keep an example of an isolation anomaly if it is the smallest of its kind so far."""
        known = self.smallest.get(case.anomaly)
        if known is None or case.size < known.size:
            self.smallest[case.anomaly] = case
