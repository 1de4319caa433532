"""Read a user's table in MySQL or MariaDB. For a comparison, the server sends only hashes."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.own_data.buckets import Bucket, Buckets
from straybit.stores.own_data.contents import (
    MANY,
    MAX_FOUND_TEXTS,
    MAX_TEXT_LENGTH,
    MAX_TEXT_ROWS,
    UNSHARDED,
    Contents,
    Edits,
    FoundText,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    number_duplicates,
)
from straybit.stores.own_data.expiry import Expiries, names_expiry, select_expiries
from straybit.stores.sql import NoTableError

_LOCAL_ENGINES = frozenset({"INNODB", "MYISAM", "ARIA", "MEMORY", "ROCKSDB", "ARCHIVE", "CSV"})
"""With any other one, such as FEDERATED, a read may go to another server."""
# The client gives up first, so that a lock does not look like damage.
_SESSION = "SET SESSION lock_wait_timeout = 8, time_zone = '+00:00'"
_SESSION += " /*!80003 , information_schema_stats_expiry = 0 */"  # MariaDB ignores that
_EVENT = """events WHERE status = 'ENABLED' AND event_schema = {schema}
    AND locate({table}, cast(event_definition AS binary))"""
_CASCADE = """referential_constraints WHERE constraint_schema = {schema}
    AND table_name = {table} AND concat(delete_rule, update_rule) REGEXP 'CASCADE|SET'"""
_HIDDEN_WRITERS = (
    _CASCADE,
    """triggers WHERE trigger_schema = {schema}
        AND locate({table}, cast(action_statement AS binary))""",
    """routines WHERE routine_schema = {schema}
        AND locate({table}, cast(routine_definition AS binary))""",
    "views WHERE table_schema = {schema} AND locate({table}, cast(view_definition AS binary))",
)
_TIMES = """
SELECT create_time AS created, unix_timestamp() - unix_timestamp(update_time) AS idle_s
FROM information_schema.tables WHERE table_schema = {schema} AND table_name = {table}
"""
_INNODB_VIEW = """
SELECT table_name AS name FROM information_schema.tables WHERE table_schema = 'information_schema'
    AND table_name IN ('INNODB_TABLES', 'INNODB_SYS_TABLES')
"""
_STATUS = """
SHOW GLOBAL STATUS WHERE variable_name
    REGEXP '^(Uptime|Handler_(delete|update)|Com_(delete|replace|drop|rename|alter).*)$'
"""
_DELETIONS = ("com_delete", "com_delete_multi", "com_replace", "com_replace_select")
_DROPS = ("com_drop_table", "com_drop_db", "com_rename_table")
_NUMBER_TYPES = re.compile("(big)?int|double|decimal")
_TIME_TYPES = re.compile("date|timestamp")
_TEXT_TYPES = re.compile("char|text|json|uuid|varbinary")

_Records = Callable[[str], Sequence[Mapping[str, Any]]]


class _Table(NamedTuple):
    sql_name: str
    key: Sequence[str]
    types: Mapping[str, str]
    """That of each stored column, by its name in SQL."""


def read_table(records: _Records, dataset: Dataset, sample: Sample) -> Parts:
    """Read the first rows by primary key."""
    try:
        return {UNSHARDED: _read_rows(records, dataset, sample)}
    except NoTableError:
        raise MissingDatasetError from None


def summarize_table(
    records: _Records, dataset: Dataset, *, count: int, timeout_s: float
) -> Buckets:
    """See `Summarizer`. Each flavour ignores the other's time limit."""
    limit_s = round(timeout_s + 3)
    try:
        table = _find_table(records, dataset)
        key, value = _checksum(table.key or [*table.types]), _checksum([*table.types])
        rows = records(f"""
            /*M! SET STATEMENT max_statement_time = {limit_s} FOR */
            SELECT /*+ MAX_EXECUTION_TIME({limit_s * 1000}) */ mod({key}, {count}) AS number,
                count(*) AS size, sum({key}) AS names, sum({value}) AS contents
            FROM {table.sql_name} t GROUP BY 1
        """)
    except NoTableError:
        raise MissingDatasetError from None
    return {
        int(row["number"]): Bucket(row["size"], int(row["names"]), int(row["contents"]))
        for row in rows
    }


def count_edits(records: _Records, dataset: Dataset) -> Edits:
    """See `EditCounter`. The server counts for all tables together, and no rows of a cascade.

    So its counts hold only for a table that has been written since its start.
    """
    records(_SESSION)
    status = Counter({row["Variable_name"].lower(): int(row["Value"]) for row in records(_STATUS)})
    alterations = status["com_alter_table"]
    edits = Edits(updated=alterations * MANY, drops=sum(status[name] for name in _DROPS))
    times = records(fill_in(_TIMES, dataset))
    if not times or times[0]["idle_s"] is None or times[0]["idle_s"] > status["uptime"]:
        return edits
    removed = status["handler_delete"] if any(status[name] for name in _DELETIONS) else 0
    scale = MANY if _exists(records, _CASCADE, dataset) else 1
    return edits.plus(Edits(removed=removed * scale, updated=status["handler_update"] * scale))


def read_texts(records: _Records, dataset: Dataset) -> Iterator[str]:
    """See `TableReader`."""
    names = _text_columns(records, dataset)
    columns = ", ".join(f"left({name}, {MAX_TEXT_LENGTH}) AS {name}" for name in names)
    if names:
        table = ".".join(map(quote_name, dataset.path))
        yield from _texts_in(records(f"SELECT {columns} FROM {table} LIMIT {MAX_TEXT_ROWS}"))


def find_texts(records: _Records, dataset: Dataset, marker: str) -> list[FoundText]:
    """See `TextFinder`."""
    if not (names := _text_columns(records, dataset)):
        return []
    table = ".".join(map(quote_name, dataset.path))
    columns = ", ".join(f"cast({name} AS binary)" for name in names)
    row = f"concat_ws(' ', {columns})"
    start = f"locate(x'{marker.encode().hex()}', {row})"
    selection = f"substring({row}, {start}, {MAX_TEXT_LENGTH}) AS found"
    rows = records(f"SELECT {selection} FROM {table} WHERE {start} LIMIT {MAX_FOUND_TEXTS}")
    return [FoundText(f"the table {dataset.name}", text) for text in _texts_in(rows)]


def _text_columns(records: _Records, dataset: Dataset) -> list[str]:
    if dataset.settings["engine"].upper() not in _LOCAL_ENGINES:
        return []
    records(_SESSION)
    stored = records(f"SHOW COLUMNS FROM {'.'.join(map(quote_name, dataset.path))}")
    return [quote_name(one["Field"]) for one in stored if _TEXT_TYPES.search(str(one["Type"]))]


def _texts_in(rows: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    for row in rows:
        for value in filter(None, row.values()):
            yield value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def has_hidden_writer(records: _Records, dataset: Dataset) -> bool:
    """See `TableReader`."""
    return any(_exists(records, source, dataset) for source in _HIDDEN_WRITERS)


def _exists(records: _Records, source: str, dataset: Dataset) -> bool:
    return bool(records(f"SELECT 1 FROM information_schema.{fill_in(source, dataset)} LIMIT 1"))


def fill_in(template: str, dataset: Dataset) -> str:
    """Return a query with the `schema` and the `table` of a dataset as literals."""
    schema, table = (f"x'{name.encode().hex()}'" for name in dataset.path)
    return template.format(schema=schema, table=table)


def begin_reading(records: _Records, dataset: Dataset) -> str:
    """Prepare the session for reading, and return a table's name as SQL needs it."""
    if (engine := dataset.settings["engine"]).upper() not in _LOCAL_ENGINES:
        raise OSError(f"straybit reads no table with the engine {engine}")
    records(_SESSION)
    return ".".join(map(quote_name, dataset.path))


def _find_table(records: _Records, dataset: Dataset) -> _Table:
    table = begin_reading(records, dataset)
    indexed = records(f"SHOW INDEX FROM {table} WHERE Key_name = 'PRIMARY'")
    stored = records(f"SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%VIRTUAL%'")
    return _Table(
        table,
        key=[f"t.{quote_name(column['Column_name'])}" for column in indexed],
        types={f"t.{quote_name(column['Field'])}": str(column["Type"]) for column in stored},
    )


def _read_rows(records: _Records, dataset: Dataset, sample: Sample) -> Contents:
    table, key, types = described = _find_table(records, dataset)
    hashes = f"{_hash(key or [*types])} AS name, {_hash([*types])} AS value"
    order = f"ORDER BY {', '.join(key)}" if key else ""
    rows = records(f"SELECT {hashes} FROM {table} t {order} LIMIT {sample.max_items}")
    size = len(rows)
    if is_sample := size == sample.max_items:
        first = f"SELECT 1 FROM {table} LIMIT {sample.max_count}"
        size = records(f"SELECT count(*) AS size FROM ({first}) r")[0]["size"]
    if is_sample and not key:  # each copy may have its own order
        rows = []
    return Contents(
        items=number_duplicates((row["name"], Item(row["value"])) for row in rows),
        is_sample=is_sample,
        size=size if size < sample.max_count else None,
        min_size=size,
        is_volatile=bool(dataset.volatility),
        identity=_find_identity(records, dataset),
        other_writer="a scheduled event" if _exists(records, _EVENT, dataset) else "",
        expiries=_read_expiries(records, described, sample),
        has_keys=bool(key),
    )


def _find_identity(records: _Records, dataset: Dataset) -> Hashable:
    """Return InnoDB's number of a table, which needs a privilege. TRUNCATE changes that, too."""
    name = f"x'{'/'.join(dataset.path).encode().hex()}'"
    for view in records(_INNODB_VIEW):
        source = f"information_schema.{view['name']}"
        with suppress(RefusedError):
            for row in records(f"SELECT table_id AS id FROM {source} WHERE name = {name}"):
                return int(row["id"])
    return tuple(row["created"] for row in records(fill_in(_TIMES, dataset)))


def _read_expiries(records: _Records, table: _Table, sample: Sample) -> Expiries:
    times = []
    for column in filter(names_expiry, table.types):
        if _TIME_TYPES.match(table.types[column]):
            times.append(f"unix_timestamp({column})")
        elif _NUMBER_TYPES.match(table.types[column]):
            times.append(f"cast({column} AS signed)")
    if not times:
        return {}
    source = f"{table.sql_name} t"
    rows = records(
        select_expiries(source, times, now="unix_timestamp()", max_rows=sample.max_count)
    )
    return {int(row["due"]): row["amount"] for row in rows}


def _checksum(columns: Sequence[str]) -> str:
    """Return a number that is much cheaper than `_hash`."""
    checksums = (f"ifnull(crc32(cast({column} AS binary)), '')" for column in columns)
    return f"crc32(concat_ws(',', {', '.join(checksums)}))"


def _hash(columns: Sequence[str]) -> str:
    """MySQL 9.6 has dropped md5()."""
    hashes = (f"ifnull(sha2(cast({column} AS binary), 256), '')" for column in columns)
    return f"left(sha2(concat_ws(',', {', '.join(hashes)}), 256), 24)"


def quote_name(name: str) -> str:
    """Return a name as SQL needs it."""
    return f"`{name.replace('`', '``')}`"
