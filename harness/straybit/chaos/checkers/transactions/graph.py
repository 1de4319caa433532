"""Which transaction must come before which, according to the orders of the lists."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Mapping

from straybit.chaos.checkers.transactions.anomalies import Anomaly, Case, Cases, Dependency, Link
from straybit.chaos.checkers.transactions.lists import Lists, Values
from straybit.chaos.history.operations import Operation

Graph = dict[int, dict[int, Dependency]]
"""For each transaction, the ones that must follow it. Its id is its first event's number."""


class GraphBuilder:
    """Builds the graph of which transactions must come before which.

    A lost update is added to the anomalies in `cases` instead, since it needs no search for cycles.
    """

    def __init__(self, lists: Lists, orders: Mapping[int, Values], cases: Cases) -> None:
        self.graph: Graph = defaultdict(dict)
        self._lists = lists
        self._orders = orders
        self._cases = cases
        lacking = itertools.chain.from_iterable(lists.lacking.values())
        self._lost = {lists.writers[key][value].invoked for key, value in lacking}
        self._unread: dict[int, list[Operation]] = {}
        """For each list, the committed writers whose values no read has shown."""

    def build(self) -> Graph:
        """Build and return the graph of which transactions must come before which."""
        for key in tuple(self._lists.writers):
            self._add_writes(key)
        for transaction in self._lists.transactions:
            if transaction.lists and not transaction.is_from_replica:
                self._add_reads(transaction)
        return self.graph

    def _link(self, earlier: Operation, later: Operation, link: Link, key: int) -> None:
        """Add an edge to the dependency graph, saying that one transaction precedes another.

        Do nothing if the store has lost either transaction.
        That loss is reported as an anomaly of its own,
        and the transaction has no place in any order.
        """
        if earlier is later or earlier.invoked in self._lost or later.invoked in self._lost:
            return
        successors = self.graph[earlier.invoked]
        if later.invoked not in successors or link < successors[later.invoked].link:
            successors[later.invoked] = Dependency(link, key)

    def _add_writes(self, key: int) -> None:
        writers, order = self._lists.writers[key], self._orders.get(key, ())
        for first, second in itertools.pairwise(order):
            self._link(writers[first], writers[second], Link.WRITE_WRITE, key)
        absent = (writers[value] for value in sorted(writers.keys() - order))
        self._unread[key] = [writer for writer in absent if writer.is_ok]
        for writer in self._unread[key] if order else ():
            self._link(writers[order[-1]], writer, Link.WRITE_WRITE, key)

    def _add_reads(self, transaction: Operation) -> None:
        """Add edges to the dependency graph for the values that one transaction has read.

        A read of a list to which the transaction has already appended is skipped, since it only
        repeats the order of the writes.
        """
        results = iter(transaction.lists)
        first_appends: dict[int, int] = {}
        latest: dict[int, Values] = {}
        for key, value in transaction.steps:
            if value is not None:
                first_appends.setdefault(key, value)
                continue
            values = next(results)
            if key not in first_appends and self._is_version(key, values):
                latest[key] = values
                if values:
                    self._link(
                        self._lists.writers[key][values[-1]], transaction, Link.WRITE_READ, key
                    )
        for key, values in latest.items():
            self._add_unseen(transaction, key, len(values), first_appends.get(key))

    def _is_version(self, key: int, values: Values) -> bool:
        """Return whether the values that a transaction read are a committed version of a list.

        The list is the one that is stored under `key`.
        Any other read is reported as an anomaly of that list.
        """
        is_in_order = self._orders.get(key, ())[: len(values)] == values
        return is_in_order and not self._lists.is_intermediate(key, values)

    def _add_unseen(self, reader: Operation, key: int, count: int, own_value: int | None) -> None:
        """Record that a transaction must precede those whose appends to a list it did not see.

        `count` is how many values it read from that list, and `own_value` what it then appended.
        """
        order = self._orders.get(key, ())
        if count == len(order):
            for writer in self._unread.get(key, ()):
                self._link(reader, writer, Link.READ_WRITE, key)
            return
        writer = self._lists.writers[key][order[count]]
        if writer is not reader and own_value in order[count:]:
            cycle = Dependency(Link.READ_WRITE, key), Dependency(Link.WRITE_WRITE, key)
            self._cases.add(Case(Anomaly.LOST_UPDATE, (reader, writer), cycle, key=key))
        else:
            self._link(reader, writer, Link.READ_WRITE, key)
