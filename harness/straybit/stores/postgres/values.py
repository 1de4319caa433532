"""Stream the rows of a user's table in PostgreSQL, for a comparison of its values."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.expiry import names_expiry
from straybit.stores.own_data.values.tables import Batch, Cell, Column, TableRows, fetch_batches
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
SELECT bundles.*
FROM generate_series(0, {pages}, {step}) AS straybit_range (straybit_page), LATERAL (
    SELECT {arrays} FROM ONLY {table}
    WHERE ctid >= format('(%s,0)', straybit_page)::tid AND ctid < format('(%s,0)',
        CASE WHEN straybit_page + {step} > {pages} THEN 4294967295 ELSE straybit_page + {step} END
    )::tid HAVING count(*) > 0
) AS bundles
"""
_DECLARE = "BEGIN; DECLARE straybit NO SCROLL CURSOR FOR"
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
    def declared(self) -> Column:
        return Column(self.name, self.is_generated, self.is_reference, self.category == _TIMES)

    def decode(self, cells: Sequence[Cell]) -> Sequence[Cell]:
        """Undo `as_text` for binary cells."""
        if self.type_name != "bytea":
            return cells
        return [bytes.fromhex(str(cell or "")) for cell in cells]

    @property
    def as_text(self) -> str:
        if self.category == _TIMES and not names_expiry(self.name):
            return f"CASE WHEN {self.sql_name} IS NOT NULL THEN '1' END"
        if self.category in _ARRAYS_AND_RECORDS:
            return f"to_json({self.sql_name})::text"
        return _AS_TEXT.get(self.type_name, "{}::text").format(self.sql_name)


def open_rows(ask: _Ask, dataset: Dataset) -> TableRows:
    """Return what reads a table in a transaction. The caller ends that."""
    table = find_sql_name(ask, dataset)
    columns = [_Column(*row) for row in ask(_COLUMNS.format(table=name_table(dataset))).rows]
    ((pages, can_bundle),) = ask(_STORAGE.format(table=name_table(dataset))).rows
    ask("SET statement_timeout = 0")  # the client has a time limit
    (writes,) = ask(f"SELECT count(*), sum(xmin::text::bigint) FROM ONLY {table}").rows

    if can_bundle:
        batches = _fetch_bundles(ask, table, columns, pages=pages)
    else:
        batches = _fetch_rows(ask, table, columns)
    return TableRows(
        columns=[column.declared for column in columns],
        batches=(list(map(_Column.decode, columns, batch)) for batch in batches),
        version=(*columns, *writes),
    )


def _fetch_bundles(
    ask: _Ask, table: str, columns: Sequence[_Column], *, pages: int
) -> Iterator[Batch]:
    arrays = ", ".join(f"to_json(array_agg({column.as_text}))::text" for column in columns)
    query = _BUNDLES.format(arrays=arrays, table=table, pages=pages, step=BUNDLE_PAGES)
    ask(f"{_DECLARE} {query}")
    while bundles := ask("FETCH 1 FROM straybit").rows:
        yield list(map(_DECODER.decode, bundles[0]))


def _fetch_rows(ask: _Ask, table: str, columns: Sequence[_Column]) -> Iterator[Batch]:
    cells = ", ".join(column.as_text for column in columns)
    ask(f"{_DECLARE} SELECT {cells} FROM ONLY {table}")
    return fetch_batches(lambda count: ask(f"FETCH {count} FROM straybit").rows)
