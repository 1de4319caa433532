"""Read a user's table in MySQL or MariaDB. For a comparison, the server sends only hashes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import (
    MAX_FOUND_TEXTS,
    MAX_TEXT_LENGTH,
    MAX_TEXT_ROWS,
    UNSHARDED,
    Contents,
    FoundText,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    number_duplicates,
)
from straybit.stores.sql import NoTableError

_LOCAL_ENGINES = frozenset({"INNODB", "MYISAM", "ARIA", "MEMORY", "ROCKSDB", "ARCHIVE", "CSV"})
"""With any other one, such as FEDERATED, a read may go to another server."""
# The client gives up first, so that a lock does not look like damage.
_SESSION = "SET SESSION lock_wait_timeout = 8, time_zone = '+00:00'"
_EVENTS = "SELECT 1 FROM information_schema.events WHERE status = 'ENABLED' LIMIT 1"
_HIDDEN_WRITERS = {
    "a foreign key": """referential_constraints WHERE constraint_schema = {schema}
        AND table_name = {table} AND concat(delete_rule, update_rule) REGEXP 'CASCADE|SET'""",
    "a trigger": "triggers WHERE trigger_schema = {schema}",
    "a procedure": "routines WHERE routine_schema = {schema}",
    "a view": "views WHERE table_schema = {schema}",
    "a scheduled event": "events WHERE status = 'ENABLED'",
}
_TEXT_TYPES = re.compile("char|text|json|uuid|varbinary")

_Records = Callable[[str], Sequence[Mapping[str, Any]]]


def read_table(records: _Records, dataset: Dataset, sample: Sample) -> Parts:
    """Read the first rows by primary key."""
    try:
        return {UNSHARDED: _read_rows(records, dataset, sample)}
    except NoTableError:
        raise MissingDatasetError from None


def read_texts(records: _Records, dataset: Dataset) -> Iterator[str]:
    """See `TableReader`."""
    names = _text_columns(records, dataset)
    columns = ", ".join(f"left({name}, {MAX_TEXT_LENGTH}) AS {name}" for name in names)
    if names:
        table = ".".join(map(_name, dataset.path))
        yield from _texts_in(records(f"SELECT {columns} FROM {table} LIMIT {MAX_TEXT_ROWS}"))


def find_texts(records: _Records, dataset: Dataset, marker: str) -> list[FoundText]:
    """See `TextFinder`."""
    if not (names := _text_columns(records, dataset)):
        return []
    table = ".".join(map(_name, dataset.path))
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
    stored = records(f"SHOW COLUMNS FROM {'.'.join(map(_name, dataset.path))}")
    return [_name(one["Field"]) for one in stored if _TEXT_TYPES.search(str(one["Type"]))]


def _texts_in(rows: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    for row in rows:
        for value in filter(None, row.values()):
            yield value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def find_hidden_writer(records: _Records, dataset: Dataset) -> str:
    """See `TableReader`."""
    schema, table = (f"x'{name.encode().hex()}'" for name in dataset.path)
    for writer, template in _HIDDEN_WRITERS.items():
        source = template.format(schema=schema, table=table)
        if records(f"SELECT 1 FROM information_schema.{source} LIMIT 1"):
            return writer
    return ""


def _read_rows(records: _Records, dataset: Dataset, sample: Sample) -> Contents:
    if (engine := dataset.settings["engine"]).upper() not in _LOCAL_ENGINES:
        raise OSError(f"straybit reads no table with the engine {engine}")
    records(_SESSION)
    table = ".".join(map(_name, dataset.path))
    indexed = records(f"SHOW INDEX FROM {table} WHERE Key_name = 'PRIMARY'")
    key = [f"t.{_name(column['Column_name'])}" for column in indexed]
    stored = records(f"SHOW COLUMNS FROM {table} WHERE Extra NOT LIKE '%VIRTUAL%'")
    columns = [f"t.{_name(column['Field'])}" for column in stored]

    hashes = f"{_hash(key or columns)} AS name, {_hash(columns)} AS value"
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
        other_writer="a scheduled event" if records(_EVENTS) else "",
    )


def _hash(columns: Sequence[str]) -> str:
    """MySQL 9.6 has dropped md5()."""
    hashes = (f"ifnull(sha2(cast({column} AS binary), 256), '')" for column in columns)
    return f"left(sha2(concat_ws(',', {', '.join(hashes)}), 256), 24)"


def _name(name: str) -> str:
    return f"`{name.replace('`', '``')}`"
