"""The tables of one PostgreSQL database, read in one snapshot.

Theory of operation.
If the server's snapshot is the same as last time, no transaction has ended, and nothing is read.
Otherwise, a chunk is a range of pages, and its fingerprint covers the `xmin` of its rows:
the transaction that wrote them. That finds any write, in whichever order transactions commit,
and the server need not look at a single column.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from pg8000.native import Connection

from straybit.engine.state.readers.cells import cells_of, key_of, parse_json
from straybit.engine.state.readers.mirror import RowMirror, TableChunk, TableScan
from straybit.engine.state.rows import StoredRow

CHUNK_PAGES = 16
TABLES_PER_STATEMENT = 200
_FIRST_WITH_RANGE_SCANS = 140_000

# The lock timeout is below `deadlock_timeout`, so the application never loses a deadlock to us.
# Without row security, a policy causes an error instead of hiding rows.
# All settings are local, since a pooler may lend the same session to the application next.
_BEGIN = """
BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
SET LOCAL lock_timeout = '300ms'; SET LOCAL statement_timeout = '50s'; SET LOCAL row_security = off;
SET LOCAL jit = off; SET LOCAL enable_seqscan = off; SET LOCAL max_parallel_workers_per_gather = 0;
SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex; SET LOCAL lc_monetary = 'C';
"""
_CATALOG_VERSION = """
SELECT sum(hashtext(xmin::text)) FROM (
    SELECT xmin FROM pg_class UNION ALL SELECT xmin FROM pg_namespace
    UNION ALL SELECT xmin FROM pg_attribute WHERE attrelid >= 16384 AND attnum > 0) entries
"""
# A partition is read by itself, and its rows get the name of the table at the top.
_TABLES = """
WITH RECURSIVE family (member, root) AS (
    SELECT oid, oid FROM pg_class WHERE relkind IN ('r', 'p') AND NOT relispartition
    UNION ALL
    SELECT inhrelid, root FROM family JOIN pg_inherits ON inhparent = member
    JOIN pg_class ON pg_class.oid = inhrelid AND relispartition)
SELECT concat(nullif(n.nspname, 'public') || '.', r.relname), c.oid, c.oid::regclass::text,
    concat(c.relfilenode, ' ', (
        SELECT sum(hashtext(xmin::text)) FROM pg_attribute WHERE attrelid = c.oid)),
    ARRAY(
        SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY((
            SELECT (indkey::int2[])[0 : indnkeyatts - 1] FROM pg_index
            WHERE indrelid = c.oid AND indisunique AND indpred IS NULL AND indexprs IS NULL
            ORDER BY indisprimary DESC, indexrelid LIMIT 1)::int2[])
        ORDER BY attnum),
    ARRAY(
        SELECT attname::text FROM pg_attribute
        WHERE attrelid = c.oid AND atttypid = 'bytea'::regtype),
    ARRAY(
        SELECT attname::text FROM pg_attribute
        WHERE attrelid = c.oid AND atttypid = 'money'::regtype)
FROM family JOIN pg_class c ON c.oid = member JOIN pg_class r ON r.oid = root
JOIN pg_namespace n ON n.oid = r.relnamespace
WHERE c.relkind = 'r' AND n.nspname !~ '^pg_|^information_schema$'
ORDER BY 1, 2
"""
# `age` is the only cheap way from a transaction id to a number. The subtraction makes it constant.
_FINGERPRINT = "count(*), sum(hashint8(age(xmin) - (SELECT age('3'::xid)::int8)))"
_BY_RANGE_SCANS = f"""
SELECT {{oid}}::int8, n, chunk.* FROM generate_series(
    0, pg_relation_size({{oid}}) / current_setting('block_size')::int / {CHUNK_PAGES}) series (n),
LATERAL (
    SELECT {_FINGERPRINT} FROM ONLY {{table}} t
    WHERE ctid >= format('(%s,0)', series.n * {CHUNK_PAGES})::tid
        AND ctid < format('(%s,0)', (series.n + 1) * {CHUNK_PAGES})::tid) chunk
WHERE chunk.count > 0
"""
_BY_GROUPING = f"""
SELECT {{oid}}::int8, (ctid::text::point)[0]::int8 / {CHUNK_PAGES}, {_FINGERPRINT}
FROM ONLY {{table}} GROUP BY 2
"""
_RECORDS = """
SELECT string_agg(row_to_json(t.*)::text, chr(30)) FROM ONLY {table} t
WHERE ctid >= '({start},0)' AND ctid < '({stop},0)'
"""
_IS_IN_THE_WAY = """
SELECT EXISTS (
    SELECT FROM pg_locks JOIN pg_database d ON objid = d.oid AND datname = current_database()
    WHERE classid = 'pg_database'::regclass AND mode IN ('ShareLock', 'AccessExclusiveLock'))
"""


class _Relation(NamedTuple):
    """A table or a partition. `version` changes with its columns, and when it is rewritten."""

    table: str
    oid: int
    quoted: str
    version: str
    key: list[str]
    binary_columns: list[str]
    money_columns: list[str]

    def decode(self, record: bytes) -> Iterator[StoredRow]:
        values = parse_json(record.decode())
        if not isinstance(values, dict):  # it is nested too deeply for Python
            values = {"row": values}
        for column in filter(values.get, self.binary_columns):
            values[column] = bytes.fromhex(str(values[column]).removeprefix("\\x"))
        for column in filter(values.get, self.money_columns):
            values[column] = str(values[column]).replace("$", "").replace(",", "")
        yield StoredRow(self.table, key_of(values, self.key), cells_of(values))


class PostgresTables:
    """Scans a database for `mirror`. After any error, it must be replaced with its connection."""

    def __init__(
        self,
        connection: Connection,
        mirror: RowMirror,
        *,
        prefix: str,
        is_excluded: Callable[[str], bool],
    ) -> None:
        self.connection = connection
        self._mirror = mirror
        self._prefix = prefix
        self._is_excluded = is_excluded
        self._snapshot = ""
        self._catalog_version = ""
        self._relations: dict[str, _Relation] = {}
        self._statements: list[str] = []

    def scan(self) -> Iterator[TableScan]:
        """Yield all tables. The chunks of each must be consumed before the next one."""
        if self._value("SELECT txid_current_snapshot()::text") == self._snapshot:
            yield from map(self._mirror.unchanged, self._relations)
            return

        [[self._snapshot, catalog_version]] = self.connection.run(
            f"{_BEGIN} SELECT txid_current_snapshot()::text, ({_CATALOG_VERSION})::text"
        )
        if catalog_version != self._catalog_version:
            self._catalog_version = catalog_version
            self._list_relations()
            self._prepare_statements()
        sums: dict[int, dict[int, str]] = defaultdict(dict)
        for statement in self._statements:
            for oid, number, count, total in self.connection.run(statement):
                sums[oid][number] = f"{count} {total}"
        for name, relation in self._relations.items():
            yield TableScan(name, self._chunks(name, sums[relation.oid]), relation.decode, _split)
        self.connection.run("ROLLBACK")

    def is_in_the_way(self) -> bool:
        """Return whether another session waits for all connections to the database to end."""
        return self._value(_IS_IN_THE_WAY) == "True"

    def _list_relations(self) -> None:
        self._relations = {}
        for table, *details in self.connection.run(_TABLES):
            relation = _Relation(self._prefix + table, *details)
            if not self._is_excluded(relation.table):
                self._relations[self._prefix + relation.quoted] = relation

    def _prepare_statements(self) -> None:
        """Plan the queries for fingerprints once, which takes longer than running them."""
        has_range_scans = int(self._value("SHOW server_version_num")) >= _FIRST_WITH_RANGE_SCANS
        template = _BY_RANGE_SCANS if has_range_scans else _BY_GROUPING
        queries = [
            template.format(oid=relation.oid, table=relation.quoted)
            for relation in self._relations.values()
        ]
        may_prepare = self._has_own_session()
        if may_prepare:
            self.connection.run("DEALLOCATE ALL")
        self._statements = []
        for start in range(0, len(queries), TABLES_PER_STATEMENT):
            union = "UNION ALL".join(queries[start : start + TABLES_PER_STATEMENT])
            if may_prepare:
                self.connection.run(f"PREPARE straybit_{start} AS {union}")
            self._statements.append(f"EXECUTE straybit_{start}" if may_prepare else union)

    def _has_own_session(self) -> bool:
        """Return False behind a pooler, which makes up the process id that a client is told."""
        key_data = getattr(self.connection, "_backend_key_data", None) or b""
        return int.from_bytes(key_data[:4]) == int(self._value("SELECT pg_backend_pid()"))

    def _chunks(self, name: str, sums: Mapping[int, str]) -> Iterator[TableChunk]:
        relation = self._relations[name]
        known = self._mirror.fingerprints(name)
        for number, total in sums.items():
            fingerprint = f"{relation.version} {total}"
            if known.get(number) == fingerprint:
                yield TableChunk(number, fingerprint)
                continue
            start = number * CHUNK_PAGES
            query = _RECORDS.format(table=relation.quoted, start=start, stop=start + CHUNK_PAGES)
            yield TableChunk(number, fingerprint, self._value(query).encode())

    def _value(self, query: str) -> str:
        [[value]] = self.connection.run(query)
        return str(value)


def _split(chunk: bytes) -> list[bytes]:
    """Split at the record separator, which JSON never has unescaped."""
    return chunk.split(b"\x1e")
