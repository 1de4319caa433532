"""Stream the rows of a user's table in PostgreSQL, for a comparison of its values."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.expiry import names_expiry
from straybit.stores.own_data.values.tables import Cell, Column, Row, TableRows, fetch_batches
from straybit.stores.postgres.contents import find_sql_name, name_table
from straybit.stores.sql import SqlResult

BUNDLE_PAGES = 128

_COLUMNS = """
SELECT attname, quote_ident(attname), base.typname, base.typcategory::text,
    attidentity <> ''
        OR coalesce(pg_get_expr(adbin, adrelid) ~ '^(nextval|[\\w.]*uuid\\w*)\\(', false),
    EXISTS (SELECT FROM pg_constraint
        WHERE conrelid = attrelid AND contype = 'f' AND attnum = ANY (conkey))
FROM pg_attribute JOIN pg_type own ON own.oid = atttypid
    JOIN pg_type base ON base.oid = coalesce(nullif(own.typbasetype, 0), own.oid)
    LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
WHERE attnum > 0 AND NOT attisdropped AND attrelid = (SELECT c.oid {table})
ORDER BY attnum
"""
# The client takes longer for each row of a reply than for its cells, so one has a range of pages.
# Only since version 14 can the server scan such a range. Large cells are outside those pages.
_STORAGE = """
SELECT pg_relation_size(c.oid) / current_setting('block_size')::int,
    current_setting('server_version_num')::int >= 140000
        AND coalesce(pg_relation_size(nullif(reltoastrelid, 0)), 0) < 10000000
{table}
"""
# The last range has no end, since the table may have grown.
_BUNDLES = """
SELECT bundle FROM generate_series(0, {pages}, {step}) AS straybit_range (straybit_page), LATERAL (
    SELECT string_agg({cells}, ',') AS bundle FROM ONLY {table}
    WHERE ctid >= format('(%s,0)', straybit_page)::tid AND ctid < format('(%s,0)',
        CASE WHEN straybit_page + {step} > {pages} THEN 4294967295 ELSE straybit_page + {step} END
    )::tid
) AS bundles WHERE bundle IS NOT NULL
"""
_AS_TEXT = {
    "bool": "{}::int::text",
    "bytea": "encode({}, 'hex')",
    "money": "{}::numeric::text",
    "tsvector": "NULL::text",  # an index of other values
}
_TIMES = "D"
_ARRAYS_AND_RECORDS = ("A", "C")
_DECODER = msgspec.json.Decoder()

_Ask = Callable[[str], SqlResult]


class _Column(NamedTuple):
    name: str
    sql_name: str
    type_name: str
    category: str
    is_generated: bool
    is_reference: bool

    @property
    def as_text(self) -> str:
        if self.category == _TIMES and not names_expiry(self.name):
            return f"CASE WHEN {self.sql_name} IS NOT NULL THEN '1' END"
        if self.category in _ARRAYS_AND_RECORDS:
            return f"to_json({self.sql_name})::text"
        return _AS_TEXT.get(self.type_name, "{}::text").format(self.sql_name)


def open_rows(ask: _Ask, dataset: Dataset) -> TableRows:
    """Begin a transaction that reads a table. The caller ends it."""
    table = find_sql_name(ask, dataset)
    columns = [_Column(*row) for row in ask(_COLUMNS.format(table=name_table(dataset))).rows]
    binary = [index for index, column in enumerate(columns) if column.type_name == "bytea"]
    # The client parses one JSON array several times as fast as the same cells.
    cells = f"to_json(ARRAY[{', '.join(column.as_text for column in columns)}]::text[])::text"
    ((pages, can_bundle),) = ask(_STORAGE.format(table=name_table(dataset))).rows
    query = f"SELECT {cells} FROM ONLY {table}"
    if can_bundle:
        query = _BUNDLES.format(cells=cells, table=table, pages=pages, step=BUNDLE_PAGES)
    ask("SET statement_timeout = 0")  # the client has a time limit
    (writes,) = ask(f"SELECT count(*), sum(xmin::text::bigint) FROM ONLY {table}").rows
    ask(f"BEGIN; DECLARE straybit NO SCROLL CURSOR FOR {query}")

    def fetch(count: int) -> Sequence[Row]:
        fetched = ask(f"FETCH {1 if can_bundle else count} FROM straybit").rows
        arrays = ",".join(array for (array,) in fetched)
        rows: list[list[Cell]] = _DECODER.decode(f"[{arrays}]")
        for index in binary:
            for row in rows:
                row[index] = bytes.fromhex(str(row[index] or ""))
        return rows

    declared = [
        Column(one.name, one.is_generated, one.is_reference, one.category == _TIMES)
        for one in columns
    ]
    return TableRows(declared, fetch_batches(fetch), version=(*columns, *writes))
