"""Read all values of an SQLite database."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.tables import (
    Column,
    Database,
    Table,
    TableRows,
    fetch_batches,
)

# A virtual table has no pages. Its content is in ordinary tables, beside those of its index.
_TABLES = """
SELECT name FROM sqlite_master t WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'
    AND NOT EXISTS (SELECT 1 FROM sqlite_master v WHERE v.type = 'table' AND v.rootpage = 0
        AND substr(t.name, 1, length(v.name) + 1) = v.name || '_'
        AND substr(t.name, length(v.name) + 2) IN ('data', 'idx', 'docsize', 'config', 'segments',
            'segdir', 'stat', 'node', 'parent', 'rowid'))
ORDER BY name
"""
_COLUMNS = """
SELECT name,
    upper(type) = 'INTEGER' AND pk AND (SELECT max(pk) FROM pragma_table_info(:table)) = 1,
    name IN (SELECT "from" FROM pragma_foreign_key_list(:table))
FROM pragma_table_info(:table)
"""


def add_sqlite(
    inventory: Inventory,
    database: Database,
    copy: Path,
    *,
    is_exempt: Callable[[str], bool],
    now_unix: float,
) -> None:
    """Add the tables of a database from a `copy` of its file, which SQLite may change.

    What cannot be read is noted in the inventory.
    """
    try:
        with closing(sqlite3.connect(copy)) as connection:
            connection.text_factory = lambda data: data.decode(errors="backslashreplace")
            connection.execute("PRAGMA writable_schema = 1")  # skip what needs a newer SQLite
            for (name,) in connection.execute(_TABLES).fetchall():
                if not is_exempt(database.name_table(name)):
                    _add_table(inventory, connection, Table(database, name), now_unix)
    except sqlite3.DatabaseError as error:
        inventory.unread[Table(database, "")] = str(error)


def _add_table(
    inventory: Inventory, connection: sqlite3.Connection, table: Table, now_unix: float
) -> None:
    try:
        columns = [
            Column(name, bool(is_rowid and not is_reference), bool(is_reference))
            for name, is_rowid, is_reference in connection.execute(_COLUMNS, {"table": table.name})
        ]
        names = ", ".join(_quote(column.name) for column in columns)
        cursor = connection.execute(f"SELECT {names} FROM {_quote(table.name)} NOT INDEXED")
        rows = TableRows(columns, fetch_batches(cursor.fetchmany))
        inventory.add_table(table, rows, now_unix=now_unix)
    except sqlite3.DatabaseError as error:
        inventory.unread[table] = str(error)


def _quote(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
