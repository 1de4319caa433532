"""The digests of all values of an application at one moment, by their places."""

from __future__ import annotations

import re
import statistics
from array import array
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import filterfalse
from typing import NamedTuple

from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN
from straybit.stores.own_data.expiry import HORIZON_S, is_due, names_expiry
from straybit.stores.own_data.values.bags import Bag, BagWriter, Spool
from straybit.stores.own_data.values.cells import (
    PLAIN,
    digest_file,
    digest_value,
    digest_values,
    find_values,
    is_json,
    is_time,
    list_texts,
)
from straybit.stores.own_data.values.roles import (
    Role,
    are_numbers,
    choose_role,
    find_setting_names,
    is_record_of_framework,
    names_own_time,
    names_version,
)
from straybit.stores.own_data.values.tables import Batch, Column, Database, Row, Table, TableRows

SAMPLE_VALUES = 200
"""How many values of a column decide its role."""
DISTINCTIVE_LENGTH = 8
"""Shorter values are in many columns by chance."""
MAX_JSON_KEYS = 100
"""Of one column. More are probably data, and not names, so their values are kept together."""
MAX_CUT_LENGTH = 1_024
"""A cut to a greater length shows as a loss, but is not called a cut."""
NEW_FILES = Table(Database("", ""), "")
"""Stands for the files that an update has written."""

_OTHER_KEYS = "*"
_find_workload = re.compile(KEY_OR_VALUE_PATTERN).search


class Address(NamedTuple):
    """A column, or the values that have one `key` in its JSON."""

    table: Table
    column: str
    key: str = PLAIN


@dataclass(frozen=True, kw_only=True)
class Values:
    """The values at one address."""

    bag: Bag = field(default_factory=Bag)
    role: Role = Role.VALUE
    are_numbers: bool = False
    are_distinctive: bool = False
    """Whether most are too long to be anywhere else by chance."""
    max_length: int = 0
    beginnings: Sequence[int] = ()
    """The digest of each beginning of the longest value, by its length."""

    @property
    def is_owed(self) -> bool:
        """Whether they are the user's data."""
        return self.role in (Role.VALUE, Role.LINK)


class TableFacts(NamedTuple):
    """The number of a table's `rows`, and how many of those are about to expire."""

    rows: int
    expiring: int
    filled: Mapping[str, int]
    """How many cells of each column are not empty."""
    times: Sequence[str]
    """The columns with times that the user may have entered."""
    version: Hashable = None

    @property
    def columns(self) -> frozenset[str]:
        """The names of its columns."""
        return frozenset(self.filled)


@dataclass(frozen=True)
class Inventory:
    """The tables that have been added so far, without the rows of straybit's workloads."""

    tables: dict[Table, TableFacts] = field(default_factory=dict)
    values: dict[Address, Values] = field(default_factory=dict)
    unread: dict[Table, str] = field(default_factory=dict)
    """The error for each table that could not be read. An empty name stands for all."""
    spool: Spool = field(default_factory=Spool, repr=False)
    earlier: Inventory | None = field(default=None, repr=False)
    """One of the same servers, whose tables need not be read again if they are unchanged."""

    def add_table(self, table: Table, rows: TableRows, *, now_unix: float) -> None:
        """Read a table to its end. If that raises OSError, nothing is added."""
        if self.earlier is not None and self.earlier._has_version(table, rows.version):
            values = self.earlier.values.items()
            self.values.update((at, one) for at, one in values if at.table == table)
            self.tables[table] = self.earlier.tables[table]
            return
        reading = _TableReading(table, rows.columns, self.spool, now_unix)
        for batch in rows.batches:
            reading.add(batch)
        self.values.update(reading.finish())
        self.tables[table] = reading.summarize()._replace(version=rows.version)

    def _has_version(self, table: Table, version: Hashable) -> bool:
        return (
            version is not None and table in self.tables and self.tables[table].version == version
        )

    def add_files(self, sha1s: Iterable[str]) -> None:
        """Add the files that an update has written, since it may have put values there."""
        writer = BagWriter(self.spool)
        writer.add(map(digest_file, sha1s))
        self.values[Address(NEW_FILES, "")] = Values(bag=writer.finish(), role=Role.BOOKKEEPING)

    def bag_at(self, address: Address) -> Bag:
        """Return the digests at an address, which need not exist."""
        return self.values[address].bag if address in self.values else Bag()

    def has_column(self, address: Address) -> bool:
        """Return whether the column of an address exists, even without any value."""
        return address.table in self.tables and address.column in self.tables[address.table].filled

    def tables_in(self, database: Database) -> dict[str, TableFacts]:
        """Return the tables of one database by name."""
        return {table.name: one for table, one in self.tables.items() if table.database == database}

    @property
    def databases(self) -> list[Database]:
        """The databases that have any table."""
        return list(dict.fromkeys(table.database for table in self.tables))

    def why_unread(self, table: Table) -> str:
        """Return why a table, its database or its store could not be read, or an empty string."""
        whole_store = Table(Database(table.database.owner, ""), "")
        scopes = [table, Table(table.database, ""), *[whole_store] * (not table.database.is_file)]
        errors = (self.unread[scope] for scope in scopes if scope in self.unread)
        return "" if table in self.tables else next(errors, "")

    def without(self, databases: Iterable[Database]) -> Inventory:
        """Return a view that lacks some databases."""
        hidden = set(databases)
        tables = {table: one for table, one in self.tables.items() if table.database not in hidden}
        values = {at: one for at, one in self.values.items() if at.table.database not in hidden}
        return replace(self, tables=tables, values=values)

    def with_successor(self, old: Database, new: Database) -> Inventory:
        """Return a view in which a `new` database stands in the place of an `old` one."""
        view = self.without([old, new])
        old_names = {table.short_name: table.name for table in self.tables if table.database == old}
        renamed = {}
        for table, facts in self.tables.items():
            if table.database == new:
                is_known = Table(old, table.name) in self.tables
                name = table.name if is_known else old_names.get(table.short_name, table.name)
                renamed[table] = Table(old, name)
                view.tables[renamed[table]] = facts
        for address, values in self.values.items():
            if address.table in renamed:
                view.values[address._replace(table=renamed[address.table])] = values
        return view


class _TableReading:
    def __init__(
        self, table: Table, columns: Sequence[Column], spool: Spool, now_unix: float
    ) -> None:
        self._rows = 0
        self._expiring = 0
        self._table = table
        self._is_record = is_record_of_framework(table.short_name)
        self._columns = [_ColumnReading(column, spool) for column in columns]
        self._setting_names = find_setting_names(table.short_name, columns)
        self._expiries = [index for index, one in enumerate(columns) if names_expiry(one.name)]
        self._horizon = datetime.fromtimestamp(now_unix + HORIZON_S, UTC)

    def add(self, batch: Batch) -> None:
        if self._setting_names:
            batch = _without_rows(batch, self._is_version)
        texts = list(map(list_texts, batch))
        has_workload = any(_find_workload("".join(column)) for column in texts)
        if has_workload:
            batch = _without_rows(batch, _is_of_workload)
            texts = list(map(list_texts, batch))
        self._rows += len(batch[0]) if batch else 0
        if self._expiries:
            self._expiring += sum(map(self._is_expiring, zip(*batch, strict=True)))
        for column, own in zip(self._columns, texts, strict=bool(batch)):
            column.add(own, has_workload=has_workload)

    def _is_version(self, row: Row) -> bool:
        return any(map(names_version, list_texts(row[index] for index in self._setting_names)))

    def _is_expiring(self, row: Row) -> bool:
        times = list_texts(row[index] for index in self._expiries)
        return any(is_due(time, self._horizon) for time in times)

    def summarize(self) -> TableFacts:
        filled = {reading.column.name: reading.filled for reading in self._columns}
        times = [reading.column.name for reading in self._columns if reading.has_times]
        entered = [] if self._is_record else list(filterfalse(names_own_time, times))
        return TableFacts(self._rows, self._expiring, filled, entered)

    def finish(self) -> dict[Address, Values]:
        by_address = {}
        for reading in self._columns:
            for key, values in reading.finish().items():
                address = Address(self._table, reading.column.name, key)
                by_address[address] = (
                    replace(values, role=Role.BOOKKEEPING) if self._is_record else values
                )
        return by_address


def _without_rows(batch: Batch, is_unwanted: Callable[[Row], bool]) -> Batch:
    rows = filterfalse(is_unwanted, zip(*batch, strict=True))
    return list(zip(*rows, strict=True))


def _is_of_workload(row: Row) -> bool:
    """One JSON document may have the user's data beside the workload's, so its row stays."""
    return any(_find_workload(text) and not is_json(text) for text in list_texts(row))


class _ColumnReading:
    def __init__(self, column: Column, spool: Spool) -> None:
        self.column = column
        self.filled = 0
        self.has_times = column.is_time
        self._spool = spool
        self._by_key: dict[str, _ValueReading] = {}

    def add(self, texts: Sequence[str], *, has_workload: bool) -> None:
        if texts and not self.filled:
            self.has_times |= all(map(is_time, texts))
        self.filled += len(texts)
        if self.column.is_time:
            return
        for key, found in find_values(texts).items():
            values = list(filterfalse(_find_workload, found)) if has_workload else found
            if values:
                self._reading_of(key).add(values)

    def _reading_of(self, key: str) -> _ValueReading:
        if key not in self._by_key and key != PLAIN and len(self._by_key) >= MAX_JSON_KEYS:
            key = _OTHER_KEYS
        if key not in self._by_key:
            self._by_key[key] = _ValueReading(self._spool)
        return self._by_key[key]

    def finish(self) -> dict[str, Values]:
        return {
            key: reading.finish(self.column if key == PLAIN else Column(key))
            for key, reading in self._by_key.items()
        }


class _ValueReading:
    def __init__(self, spool: Spool) -> None:
        self._writer = BagWriter(spool)
        self._sample: list[str] = []
        self._longest = ""

    def add(self, values: Sequence[str]) -> None:
        longest = max(values, key=len)
        self._writer.add(digest_values(values, max_length=len(longest)))
        wanted = values[: SAMPLE_VALUES - len(self._sample)]
        self._sample += (value[:MAX_CUT_LENGTH] for value in wanted)
        self._longest = max(self._longest, longest, key=len)

    def finish(self, column: Column) -> Values:
        lengths = range(min(len(self._longest), MAX_CUT_LENGTH + 1))
        return Values(
            bag=self._writer.finish(),
            role=choose_role(column, self._sample),
            are_numbers=are_numbers(self._sample),
            are_distinctive=statistics.median(map(len, self._sample)) >= DISTINCTIVE_LENGTH,
            max_length=len(self._longest),
            beginnings=array("q", (digest_value(self._longest[:length]) for length in lengths)),
        )
