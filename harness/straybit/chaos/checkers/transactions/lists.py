"""The order of the values in each list, and the anomalies that need no other list."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from straybit.chaos.checkers.transactions.anomalies import Anomaly, Case, Cases
from straybit.chaos.history.operations import Operation, Status, TrialStage

Values = tuple[int, ...]


class ListRead(NamedTuple):
    """The values that one transaction has read from one list in the store."""

    reader: Operation
    values: Values


class Lists:
    """The recorded history of the lists that test transactions read and append to in a store.

    The reads that verify those lists after the recovery are called the *last* reads, and do not
    count as transactions.
    """

    def __init__(self, log: Sequence[Operation]) -> None:
        self.transactions = [one for one in log if one.stage is not TrialStage.RECOVERY]
        self.writers: dict[int, dict[int, Operation]] = defaultdict(dict)
        """For each list, the transaction that has tried to append each value."""
        for transaction in self.transactions:
            for key, value in transaction.steps:
                if value is not None:
                    self.writers[key][value] = transaction
        self.last_reads: dict[int, dict[str, ListRead]] = defaultdict(dict)
        """For each list, the audit's latest read through each node."""
        for audit in log:
            if audit.stage is TrialStage.RECOVERY:
                for key, values in reads_of(audit):
                    self.last_reads[key][audit.node] = ListRead(audit, values)

    @cached_property
    def lacking(self) -> dict[str, list[tuple[int, int]]]:
        """The values that committed transactions appended to lists, but a node lacked in the end.

        Each node maps to pairs of a list's key and a missing value.
        """
        shown_at: dict[int, int] = {}
        for key, by_node in self.last_reads.items():
            for audit, values in by_node.values():
                for writer in filter(None, map(self.writers[key].get, values)):
                    if writer.status is Status.UNKNOWN:
                        earliest = shown_at.get(writer.invoked, audit.invoked)
                        shown_at[writer.invoked] = min(earliest, audit.invoked)

        def is_owed(writer: Operation, audit: Operation) -> bool:
            committed_at = writer.completed if writer.is_ok else shown_at.get(writer.invoked)
            return committed_at is not None and committed_at <= audit.invoked

        lacking: dict[str, list[tuple[int, int]]] = defaultdict(list)
        for key, by_node in self.last_reads.items():
            writers = self.writers[key]
            for node, (audit, values) in by_node.items():
                absent = sorted(writers.keys() - values)
                lacking[node] += [(key, one) for one in absent if is_owed(writers[one], audit)]
        return {node: pairs for node, pairs in lacking.items() if pairs}

    def check(self, cases: Cases) -> dict[int, Values]:
        """Check each stored list for isolation anomalies, and return the order of its values.

        The anomalies are added to `cases`. All values in the result were committed.
        """
        for node, pairs in self.lacking.items():
            for key, value in pairs:
                transactions = self.last_reads[key][node].reader, self.writers[key][value]
                cases.add(Case(Anomaly.LOST_APPEND, transactions, key=key, value=value))
        reads: dict[int, list[ListRead]] = defaultdict(list)
        for key, read in self._all_reads():
            if case := self._find_impossible_value(key, read):
                cases.add(case)
            elif not read.reader.is_from_replica:
                reads[key].append(read)
        for transaction in self.transactions:
            for case in self._check_within(transaction):
                cases.add(case)
        return {key: _find_order(key, own, cases) for key, own in reads.items()}

    def _all_reads(self) -> Iterator[tuple[int, ListRead]]:
        for transaction in self.transactions:
            for key, values in reads_of(transaction):
                yield key, ListRead(transaction, values)
        for key, by_node in self.last_reads.items():
            yield from ((key, read) for read in by_node.values())

    def _find_impossible_value(self, key: int, read: ListRead) -> Case | None:
        writers, (reader, values) = self.writers[key], read
        for value in values:
            if (writer := writers.get(value)) is None:
                return Case(Anomaly.INVENTED_VALUE, (reader,), key=key, value=value)
            if writer.status is Status.REFUSED:
                return Case(Anomaly.ABORTED_READ, (reader, writer), key=key, value=value)
        if len(set(values)) < len(values):
            value = max(values, key=values.count)
            return Case(Anomaly.DUPLICATED_APPEND, (reader, writers[value]), key=key, value=value)
        return None

    def _check_within(self, transaction: Operation) -> Iterator[Case]:
        """Yield the isolation anomalies in a single transaction's reads.

        Each read is compared with that transaction's earlier operations, and with those of the
        transaction that wrote the value.
        """
        appended: dict[int, Values] = defaultdict(tuple)
        previous: dict[int, Values] = {}
        results = iter(transaction.lists)
        for key, value in transaction.steps if transaction.lists else ():
            if value is not None:
                appended[key] += (value,)
                previous.pop(key, None)
                continue
            values, writers = next(results), self.writers[key]
            own = tuple(one for one in values if writers.get(one) is transaction)
            if own != appended[key] or values[len(values) - len(own) :] != own:
                yield Case(Anomaly.OWN_WRITE_UNSEEN, (transaction,), key=key)
            elif previous.setdefault(key, values) != values and not transaction.is_from_replica:
                yield Case(Anomaly.NONREPEATABLE_READ, (transaction,), key=key)
            if not own and self.is_intermediate(key, values):
                readers = transaction, writers[values[-1]]
                yield Case(Anomaly.INTERMEDIATE_READ, readers, key=key, value=values[-1])

    def is_intermediate(self, key: int, values: Values) -> bool:
        """Return whether a read of a stored list saw only some of one transaction's appends."""
        writer = self.writers[key].get(values[-1]) if values else None
        if writer is None:
            return False
        appends = [value for other, value in writer.steps if other == key and value is not None]
        return appends[-1] != values[-1]


def reads_of(transaction: Operation) -> Iterator[tuple[int, Values]]:
    """Yield the list key and the result of each read in a transaction, if it has committed."""
    keys = (key for key, value in transaction.steps if value is None)
    return zip(keys, transaction.lists, strict=False)


def _find_order(key: int, reads: Sequence[ListRead], cases: Cases) -> Values:
    """Work out in which order transactions appended their values to one stored list.

    Each read that disagrees with that order is added to `cases` as an anomaly.

    The final read after the recovery decides the order.
    Only a transaction that ended after that read began can have seen more values.
    """
    last = [read for read in reads if read.reader.stage is TrialStage.RECOVERY]
    best = max(last or reads, key=lambda read: len(read.values))
    since = best.reader.invoked
    for read in reads if last else ():
        if read.reader.completed > since and _begins_with(read.values, best.values):
            best = read
    for read in reads:
        if not _begins_with(best.values, read.values):
            cases.add(Case(Anomaly.INCOMPATIBLE_ORDERS, (read.reader, best.reader), key=key))
    return best.values


def _begins_with(values: Values, beginning: Values) -> bool:
    return values[: len(beginning)] == beginning
