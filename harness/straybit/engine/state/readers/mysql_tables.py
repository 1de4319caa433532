"""The tables of MySQL or MariaDB, read in one snapshot.

Theory of operation.
A chunk has the rows whose keys have the same hash, and the server sums up their checksums.
That reads every column, so a large table is skipped while its UPDATE_TIME stays the same.
This time is in seconds, and MariaDB takes it from the start of the writing transaction.
So it is trusted only once it is older than the present and than every open transaction.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple, Protocol
from zlib import crc32

from pymysql import MySQLError

from straybit.engine.state.readers.cells import cells_of, key_of
from straybit.engine.state.readers.mirror import RowMirror, TableChunk, TableScan, join_records
from straybit.engine.state.readers.mysql_program import unescape
from straybit.engine.state.rows import StoredRow

CHUNK_ROWS = 1_000
MIN_CHUNKS = 4
LARGE_ROWS = 10_000
"""A table with more rows is skipped if the server says that it has not been written."""
TABLES_PER_STATEMENT = 50
MAX_VALUE_BYTES = 262_144
"""Of a longer value, only a digest is read."""

_SETTINGS = (
    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY",
    "SET sql_mode = '', lock_wait_timeout = 1, sql_select_limit = 18446744073709551615",
)
_TABLES = """
SELECT table_name FROM information_schema.tables
WHERE table_schema = {database} AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
"""
_COLUMNS = """
SELECT table_name, column_name, column_type
FROM information_schema.columns WHERE table_schema = {database} ORDER BY ordinal_position
"""
_UNIQUE_INDEXES = """
SELECT table_name, index_name, ifnull(column_name, '') FROM information_schema.statistics
WHERE table_schema = {database} AND non_unique = 0
ORDER BY index_name <> 'PRIMARY', index_name, seq_in_index
"""
_UPDATE_TIME = """
SELECT concat_ws(' ', create_time, update_time), engine = 'InnoDB' AND ifnull(
    update_time + INTERVAL 2 SECOND
        < (SELECT ifnull(min(trx_started), now()) FROM information_schema.innodb_trx), 1)
FROM information_schema.tables WHERE table_schema = {database} AND table_name = {table}
"""
_DEFINITIONS = """
SHOW GLOBAL STATUS WHERE variable_name IN (
    'Com_alter_table', 'Com_create_index', 'Com_create_table', 'Com_drop_db', 'Com_drop_index',
    'Com_drop_table', 'Com_rename_table', 'Com_truncate', 'Threads_running')
"""
_RUNNING = "SELECT id FROM information_schema.processlist WHERE command IN ('Query', 'Execute')"
_VALUE = re.compile(rb"NULL|'([^'\\]*(?:\\.[^'\\]*)*)'", re.DOTALL)


class MysqlSession(Protocol):
    """A connection. Its methods raise MySQLError and OSError."""

    def query(self, statement: str) -> Iterator[tuple[bytes, ...]]:
        """Return the rows of a result without NULL. They must be consumed before the next query."""

    def close(self) -> None:
        """End the connection."""


class _Table(NamedTuple):
    """A table that is called `label` in rows. `types` has the type of each column."""

    label: str
    database: str
    name: str
    types: Mapping[str, str]
    key: Sequence[str]

    @property
    def quoted(self) -> str:
        return f"{_quote(self.database)}.{_quote(self.name)}"

    def record(self, columns: Collection[str] = ()) -> str:
        """Return an expression that encodes these columns, or else all."""
        values = [_value(column, self.types[column]) for column in columns or self.types]
        return f"concat({', '.join(values)})"

    def decode(self, record: bytes) -> Iterator[StoredRow]:
        values: dict[str, object] = {}
        for (column, kind), match in zip(self.types.items(), _VALUE.finditer(record), strict=True):
            if match[1] is None:
                continue
            if kind in ("tinyint(1)", "bit(1)") and match[1] in (b"0", b"1"):
                values[column] = match[1] == b"1"
            elif kind.startswith(("float", "double")):
                values[column] = float(match[1])
            else:
                values[column] = unescape(match[1])
        yield StoredRow(self.label, key_of(values, self.key), cells_of(values))


class MysqlTables:
    """Scans `databases` for `mirror`. Call `use` first, and again after any error."""

    def __init__(
        self, databases: Sequence[str], mirror: RowMirror, is_excluded: Callable[[str], bool]
    ) -> None:
        self._databases = databases
        self._mirror = mirror
        self._is_excluded = is_excluded
        self._tables: list[_Table] = []
        self._first_sizes: dict[str, int] = {}
        self._update_times: dict[str, bytes] = {}
        self._definitions: dict[bytes, bytes] | None = None

    def use(self, session: MysqlSession) -> None:
        """Go on with a new connection."""
        self._session = session
        self._definitions = None
        for statement in _SETTINGS:
            self._run(statement)
        if self._run("SHOW VARIABLES LIKE 'information_schema_stats_expiry'"):
            self._run("SET information_schema_stats_expiry = 0")  # MySQL would cache for a day

    def scan(self) -> Iterator[TableScan]:
        """Yield all tables. The chunks of each must be consumed before the next one."""
        self._follow_definitions()
        suspects = []
        for table in self._tables:
            if self._is_untouched(table):
                yield self._mirror.unchanged(table.label)
            else:
                suspects.append(table)

        self._run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        for start in range(0, len(suspects), TABLES_PER_STATEMENT):
            batch = suspects[start : start + TABLES_PER_STATEMENT]
            for table, fingerprints in zip(batch, self._fingerprints(batch), strict=True):
                yield TableScan(table.label, self._chunks(table, fingerprints), table.decode)
        self._run("ROLLBACK")

    def _follow_definitions(self) -> None:
        """List the tables again if the server has counted a statement that may change them."""
        counters = {name: count for name, count in self._run(_DEFINITIONS)}  # noqa: C416 - typing
        running = int(counters.pop(b"Threads_running"))
        if counters == self._definitions:
            return
        # A statement is counted when it starts, so it may not have had its effect yet.
        is_settled = running <= 1 or len(self._run(_RUNNING)) <= 1
        self._definitions = counters if is_settled else None
        self._update_times = {}
        tables = [table for database in self._databases for table in self._tables_in(database)]
        self._tables = [table for table in tables if not self._is_excluded(table.label)]
        for table in self._tables:
            if table.label not in self._first_sizes:
                [(count,)] = self._run(f"SELECT count(*) FROM {table.quoted}")
                self._first_sizes[table.label] = int(count)

    def _tables_in(self, database: str) -> Iterator[_Table]:
        def ask(query: str) -> list[list[str]]:
            rows = self._run(query.format(database=_literal(database)))
            return [[cell.decode() for cell in row] for row in rows]

        types: dict[str, dict[str, str]] = defaultdict(dict)
        for name, column, kind in ask(_COLUMNS):
            types[name][column] = kind
        indexes: dict[str, dict[str, list[str]]] = defaultdict(dict)
        for name, index, column in ask(_UNIQUE_INDEXES):
            indexes[name].setdefault(index, []).append(column)
        for (name,) in sorted(ask(_TABLES)):
            keys = [key for key in indexes[name].values() if types[name].keys() >= set(key)]
            label = f"{database}.{name}" if len(self._databases) > 1 else name
            yield _Table(label, database, name, types[name], keys[0] if keys else ())

    def _is_untouched(self, table: _Table) -> bool:
        if self._first_sizes[table.label] <= LARGE_ROWS:
            return False
        previous = self._update_times.pop(table.label, None)
        query = _UPDATE_TIME.format(database=_literal(table.database), table=_literal(table.name))
        with suppress(MySQLError):  # only a user with the privilege PROCESS sees transactions
            for time, is_trusted in self._run(query):
                if is_trusted == b"1":
                    self._update_times[table.label] = time
                return time == previous
        return False

    def _chunk_number(self, table: _Table) -> str:
        count = max(MIN_CHUNKS, self._first_sizes[table.label] // CHUNK_ROWS)
        return f"crc32({table.record(table.key)}) % {count}"

    def _fingerprints(self, tables: Sequence[_Table]) -> list[dict[int, str]]:
        # A CRC is linear, so that a transfer between two rows could cancel out in a plain sum.
        queries = [
            f"SELECT {index}, {self._chunk_number(table)}, count(*), "
            f"sum(crc32(crc32({table.record()}))) FROM {table.quoted} GROUP BY 2"
            for index, table in enumerate(tables)
        ]
        fingerprints: list[dict[int, str]] = [{} for _ in tables]
        for index, number, count, total in self._run(" UNION ALL ".join(queries)):
            fingerprints[int(index)][int(number)] = f"{int(count)} {int(total)}"
        return fingerprints

    def _chunks(self, table: _Table, fingerprints: Mapping[int, str]) -> Iterator[TableChunk]:
        known = self._mirror.fingerprints(table.label)
        changed = []
        for number, fingerprint in fingerprints.items():
            if known.get(number) == fingerprint:
                yield TableChunk(number, fingerprint)
            else:
                changed.append(str(number))
        if not changed:
            return
        chunk = self._chunk_number(table)
        rows = self._session.query(
            f"SELECT {chunk}, {table.record()} FROM {table.quoted} "
            f"WHERE {chunk} IN ({', '.join(changed)}) ORDER BY 1"
        )
        for text, group in groupby(rows, itemgetter(0)):
            records = [record for _, record in group]
            # Without transactions, as in MyISAM, the rows may be newer than the server's sum.
            total = sum(crc32(b"%d" % crc32(record)) for record in records)
            yield TableChunk(int(text), f"{len(records)} {total}", join_records(records))

    def _run(self, statement: str) -> list[tuple[bytes, ...]]:
        return list(self._session.query(statement))


def _value(column: str, kind: str) -> str:
    """Return an expression for the bytes of a column in quotes, or for the word NULL."""
    value = _quote(column)
    if kind.startswith(("bit", "float")):
        value += " + 0" if kind.startswith("bit") else " + 0e0"  # a FLOAT prints only six digits
    value = f"cast({value} AS binary)"
    if kind.startswith(("mediumtext", "mediumblob", "long", "json")):
        value = f"if(length({value}) > {MAX_VALUE_BYTES}, sha2({value}, 256), {value})"
    return f"quote({value})"


def _quote(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def _literal(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "''") + "'"
