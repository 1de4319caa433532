"""Read a user's table in PostgreSQL. For a comparison, the server sends only hashes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.buckets import Bucket, Buckets
from straybit.stores.own_data.contents import (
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
from straybit.stores.sql import NoTableError, SqlResult

# The client gives up first, so that a lock does not look like damage.
# With `row_security` off, a policy that would hide rows is an error.
_SESSION = """
SET default_transaction_read_only = on; SET statement_timeout = '8s'; SET row_security = off;
SET synchronize_seqscans = off; SET max_parallel_workers_per_gather = 0; SET jit = off;
SET TimeZone = 'UTC'; SET DateStyle = 'ISO'; SET IntervalStyle = 'iso_8601';
SET extra_float_digits = 3; SET bytea_output = 'hex'; SET lc_monetary = 'C'
"""
# A change of a column or of a type changes the text of a row, but not its xmin.
# The recovery from a crash resets the statistics together with the unlogged tables.
_TABLE = """
SELECT format('%I.%I', nspname, relname), relpersistence = 'u', pg_is_in_recovery(),
    (SELECT string_agg(format('t.%I', attname), ', '
            ORDER BY array_position(indkey::int2[], attnum))
        FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey)
        WHERE indrelid = c.oid AND indisprimary),
    (SELECT sum(xmin::text::bigint) FROM pg_attribute
        WHERE attrelid = ANY (c.oid || ARRAY(SELECT oid FROM pg_class WHERE relkind = 'c')))
        + (SELECT coalesce(sum(xmin::text::bigint), 0) FROM pg_enum),
    (SELECT stats_reset::text FROM pg_stat_bgwriter),
    c.relfilenode::text,
    ARRAY(SELECT format(CASE typcategory WHEN 'D' THEN 'extract(epoch FROM %I)' ELSE '%I' END,
            attname)
        FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
        WHERE attrelid = c.oid AND attnum > 0
            AND typname ~ '^(timestamp|timestamptz|date|int4|int8|float8|numeric)$')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE nspname = {schema}::name AND relname = {table}::name AND relkind = 'r'
"""
_NAMED = """
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE nspname = {schema}::name AND relname = {table}::name
"""
_TEXT_COLUMNS = f"""
SELECT format('%I.%I', nspname, relname),
    (SELECT string_agg(format('left(%I::text, {MAX_TEXT_LENGTH})', attname), ', ')
        FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
        WHERE attrelid = c.oid AND attnum > 0
            AND (typcategory IN ('S', 'A') OR typname IN ('uuid', 'json', 'jsonb')))
"""
_HIDDEN_WRITER = r"""
SELECT EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f'
        AND (confdeltype NOT IN ('a', 'r') OR confupdtype NOT IN ('a', 'r')))
    OR EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid)
    OR EXISTS (SELECT FROM pg_depend WHERE refobjid = c.oid
        AND classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass))
    OR EXISTS (SELECT FROM pg_proc WHERE oid >= 16384 AND strpos(lower(prosrc), lower(relname)) > 0
        AND prosrc ~* '\m(delete|truncate|update|merge)\M')
"""
# Each dropped table is a deleted row of pg_class.
_EDITS = """
SELECT current_setting('track_counts')::bool, pg_stat_get_tuples_deleted('pg_class'::regclass),
    coalesce(sum(pg_stat_get_tuples_deleted(c.oid)), 0),
    coalesce(sum(pg_stat_get_tuples_updated(c.oid)), 0)
"""

_Ask = Callable[[str], SqlResult]


class _Table(NamedTuple):
    sql_name: str
    is_unlogged: bool
    is_on_standby: bool
    key_columns: str | None
    layout: int
    last_reset: str | None
    file_number: str
    times: Sequence[str]
    """An expression for each column that may have a time."""


def read_table(ask: _Ask, dataset: Dataset, sample: Sample) -> Parts:
    """Read the first rows by primary key. A standby has no copy of an unlogged table."""
    table = _find_table(ask, dataset, sample)
    if table.is_unlogged and table.is_on_standby:
        return {}
    try:
        return {UNSHARDED: _read_rows(ask, table, sample)}
    except NoTableError:
        raise MissingDatasetError from None


def summarize_table(
    ask: _Ask, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
) -> Buckets:
    """See `Summarizer`."""
    table = _find_table(ask, dataset, sample)
    ask(f"SET statement_timeout = '{timeout_s + 3:.0f}s'")
    key = _hash(table.key_columns or "t.*")
    columns = f"{key} AS key, {_hash('t.*')} AS value, t.xmin::text::bigint AS version"
    try:
        rows, _ = ask(f"""
            SELECT abs(mod(key, {count})), count(*), sum(key), sum(value), sum(version)
            FROM (SELECT {columns} FROM ONLY {table.sql_name} t OFFSET 0) r GROUP BY 1
        """)
    except NoTableError:
        raise MissingDatasetError from None
    return {
        number: Bucket(size, int(keys), int(values), (int(versions), table.layout))
        for number, size, keys, values, versions in rows
    }


def count_edits(ask: _Ask, dataset: Dataset) -> Edits:
    """See `EditCounter`. A clean restart keeps the counts."""
    ((is_counting, drops, deleted, updated),) = ask(_EDITS + name_table(dataset)).rows
    if not is_counting:
        raise OSError("`track_counts` is off")
    return Edits(removed=int(deleted), updated=int(updated), drops=drops)


def _find_table(ask: _Ask, dataset: Dataset, sample: Sample) -> _Table:
    _, schema, name = dataset.path
    ask(_SESSION)
    rows, _ = ask(_TABLE.format(schema=_text(schema), table=_text(name)))
    if not rows:
        raise MissingDatasetError
    table = _Table(*rows[0])
    (first_key,) = sample.keys.setdefault(UNSHARDED, [table.key_columns])
    return table._replace(key_columns=table.key_columns or first_key)  # a restore may lack it


def read_texts(ask: _Ask, dataset: Dataset) -> list[str]:
    """See `TableReader`."""
    table, columns = _ask_about(ask, dataset, _TEXT_COLUMNS)
    rows = ask(f"SELECT {columns} FROM ONLY {table} LIMIT {MAX_TEXT_ROWS}").rows if columns else ()
    return [text for row in rows for text in row if text]


def find_texts(ask: _Ask, dataset: Dataset, marker: str) -> list[FoundText]:
    """See `TextFinder`."""
    table, _ = _ask_about(ask, dataset, _TEXT_COLUMNS)
    words = f"regexp_matches(r::text, {_text(marker + '[[:alnum:]]*')}, 'g')"
    source = f"ONLY {table} r WHERE strpos(r::text, {_text(marker)}) > 0"
    rows, _ = ask(f"SELECT ({words})[1] FROM {source} LIMIT {MAX_FOUND_TEXTS}")
    return [FoundText(f"the table {dataset.name}", text) for (text,) in rows]


def has_hidden_writer(ask: _Ask, dataset: Dataset) -> bool:
    """See `TableReader`."""
    return bool(_ask_about(ask, dataset, _HIDDEN_WRITER)[0])


def find_sql_name(ask: _Ask, dataset: Dataset) -> str:
    """Prepare the session for reading, and return a table's name as SQL needs it."""
    return _ask_about(ask, dataset, "SELECT format('%I.%I', nspname, relname)")[0]


def name_table(dataset: Dataset) -> str:
    """Return the end of a query in which `c` is a table's row of `pg_class`."""
    _, schema, name = dataset.path
    return _NAMED.format(schema=_text(schema), table=_text(name))


def _ask_about(ask: _Ask, dataset: Dataset, selection: str) -> Sequence[str]:
    ask(_SESSION)
    rows, _ = ask(selection + name_table(dataset))
    if not rows:
        raise MissingDatasetError
    return rows[0]


def _read_rows(ask: _Ask, table: _Table, sample: Sample) -> Contents:
    source = f"FROM ONLY {table.sql_name} t"
    order = f"ORDER BY {table.key_columns}" if table.key_columns else ""
    columns = f"{_hash(table.key_columns or 't.*')}, {_hash('t.*')}, t.xmin::text"
    rows, _ = ask(f"SELECT {columns} {source} {order} LIMIT {sample.max_items}")
    size = len(rows)
    if is_sample := size == sample.max_items:
        ((size,),) = ask(f"SELECT count(*) FROM (SELECT {source} LIMIT {sample.max_count}) r").rows
    return Contents(
        items=number_duplicates((key, Item(row, (xmin, table.layout))) for key, row, xmin in rows),
        is_sample=is_sample,
        size=size if size < sample.max_count else None,
        min_size=size,
        is_volatile=table.is_unlogged,
        survives_clean_stop=True,
        lifetime=table.last_reset,
        identity=table.file_number,
        expiries=_read_expiries(ask, table, sample),
        has_keys=bool(table.key_columns),
    )


def _read_expiries(ask: _Ask, table: _Table, sample: Sample) -> Expiries:
    if not (times := list(filter(names_expiry, table.times))):
        return {}
    source, now = f"ONLY {table.sql_name}", "extract(epoch FROM now())"
    rows, _ = ask(select_expiries(source, times, now=now, max_rows=sample.max_count))
    return {int(due): amount for due, amount in rows}


def _hash(columns: str) -> str:
    return f'hashtextextended(ROW({columns})::text COLLATE "C", 0)'


def _text(value: str) -> str:
    return f"convert_from(decode('{value.encode().hex()}', 'hex'), 'UTF8')"
