"""Find the queues that are kept in tables, whose bookkeeping is no result of the test.

A queue is the table from which a worker claims its jobs. If the jobs store their results elsewhere,
that table and its event logs are not compared. But a table of orders may be its own queue.
Then only the columns that the claim alone uses are left out, such as a counter of attempts.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence

from straybit.apps.disrupt.claims import find_claims, writes_after
from straybit.apps.disrupt.observer import table_of
from straybit.apps.disrupt.sites import CallSite
from straybit.engine.state.effects import Column, net_changes
from straybit.engine.state.rows import Cells, RowChange
from straybit_faults.operation import OperationKind

MIN_SHARED_COLUMNS = 2
"""A function's result comes from a table with this many of its columns. Any table has an id."""


def find_bookkeeping(calls: Sequence[CallSite], changes: Iterable[RowChange]) -> set[Column]:
    """Return the tables and columns of queues, given the calls and the changes of one run."""
    run = _RunTables(calls, changes)
    claims = (claim for claim in find_claims(calls) if claim.messages[0].protocol.has_tables)
    return {column for claim in claims for column in run.bookkeeping_for(claim)}


class _RunTables:
    """The tables that one run has written, each with the rows that it has left there."""

    def __init__(self, calls: Sequence[CallSite], changes: Iterable[RowChange]) -> None:
        self._calls = calls
        self._rows: dict[Column, list[Cells]] = defaultdict(list)
        for change in net_changes(changes):
            self._rows[Column(change.store, change.table)].append(change.after or {})
        self._changed = set(self._rows)
        for call in calls:  # a queue may delete each job before the stores are read
            name = table_of(call.messages[0])
            if name and not any(table.is_in(name) for table in self._rows):
                self._rows[Column(call.key.callee, name)] = []

    def bookkeeping_for(self, claim: CallSite) -> set[Column]:
        queue = self._source_of(claim)
        if queue is None:
            return set()
        tables = {queue, *self._logs_of(queue, claim)}
        if self._has_result_elsewhere(claim, tables) and not self._is_edited(queue, claim):
            return tables
        return set(self._claim_columns(queue, claim))

    def _source_of(self, claim: CallSite) -> Column | None:
        returned = _returned_columns(claim)

        def count_shared(table: Column) -> int:
            return len(returned & self._columns_of(table))

        tables = [table for table in self._rows if table.store == claim.key.callee]
        main_name = _plain(claim.operation.resource.rpartition(".")[2])
        main = [table for table in tables if _name_of(table) == main_name]
        named = [table for table in tables if _names(claim, table)]
        hidden = (table for table in tables if not self._writes_to(table))
        similar = [table for table in hidden if count_shared(table) >= MIN_SHARED_COLUMNS]
        return max(main or named or similar, key=count_shared, default=None)

    def _logs_of(self, queue: Column, claim: CallSite) -> Iterator[Column]:
        """Yield the tables in which the claim, or else triggers, record the events of each job."""
        for table, rows in self._rows.items():
            for column in self._columns_of(table):
                if table.store != queue.store or not _refers_to(column, queue):
                    continue
                rows_per_job = Counter(row.get(column) for row in rows)
                is_automatic = not self._writes_to(table) and min(rows_per_job.values()) > 1
                if is_automatic or self._is_written_with(claim, table):
                    yield table

    def _is_written_with(self, claim: CallSite, table: Column) -> bool:
        """Return whether a table is written by a claim, or in its transaction before the job."""
        if claim.operation.kind.may_write and _names(claim, table):
            return True
        writes = writes_after(claim, self._calls)
        committed_at = claim.commit.at if claim.commit else claim.claimed_at
        has_later_work = any(write.at > committed_at for write in writes)
        return has_later_work and any(_names(one, table) for one in writes if one.at < committed_at)

    def _has_result_elsewhere(self, claim: CallSite, tables: set[Column]) -> bool:
        if self._changed <= tables:
            return False
        if not any(map(self._writes_to, tables)):  # only the queue's own functions write them
            return True
        for write in writes_after(claim, self._calls):
            is_work = write.is_likely_write and write.operation.kind is not OperationKind.COMMIT
            if is_work and not any(_names(write, table) for table in tables):
                return True
        return False

    def _is_edited(self, queue: Column, claim: CallSite) -> bool:
        """Return whether a service other than the worker updates the table."""
        updates = (write for write in self._writes_to(queue) if write.operation.replaces)
        return any(update.key.caller != claim.key.caller for update in updates)

    def _claim_columns(self, queue: Column, claim: CallSite) -> Iterator[Column]:
        if not claim.operation.kind.may_write:
            return
        names = _words_of(claim) - set(map(_plain, _returned_columns(claim)))
        others = [write for write in self._writes_to(queue) if write.words != claim.words]
        if not any(write.key.caller == claim.key.caller for write in others):
            return  # the claim itself is the work
        names = names.difference(*map(_words_of, others))
        for column in self._columns_of(queue):
            if _plain(column) in names:
                yield queue._replace(name=column)

    def _columns_of(self, table: Column) -> set[str]:
        return {column for row in self._rows[table] for column in row}

    def _writes_to(self, table: Column) -> list[CallSite]:
        return [call for call in self._calls if call.is_write and _names(call, table)]


def _plain(name: str) -> str:
    """Return a name without quotes, underscores and capitals."""
    return re.sub(r"[\W_]", "", name).casefold()


def _name_of(table: Column) -> str:
    return _plain(table.table.rpartition(".")[2])


def _words_of(call: CallSite) -> set[str]:
    words = (word.decode(errors="replace") for word in call.words)
    return set(map(_plain, [*words, call.operation.resource.rpartition(".")[2]])) - {""}


def _names(call: CallSite, table: Column) -> bool:
    return call.key.callee == table.store and _name_of(table) in _words_of(call)


def _returned_columns(claim: CallSite) -> set[str]:
    fields = (field.name for reply in claim.replies for field in reply.fields)
    return {name.removeprefix("column.") for name in fields if name.startswith("column.")}


def _refers_to(column: str, table: Column) -> bool:
    """Return whether a column is named like a foreign key, as `job_id` is for `queue_jobs`."""
    stem = _plain(column).removesuffix("id")
    return stem not in ("", _plain(column)) and stem in _name_of(table)
