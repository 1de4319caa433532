"""Read the tables of an SQLite database from its image in memory."""

from __future__ import annotations

import itertools
import math
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from enum import Enum

from straybit.backends.clock import LIVE
from straybit.stores.own_data.buckets import MIN_BUCKETS, add_up
from straybit.stores.own_data.contents import (
    MAX_FOUND_TEXTS,
    MAX_TEXT_LENGTH,
    MAX_TEXT_ROWS,
    Contents,
    Item,
    digest_of,
    number_duplicates,
)
from straybit.stores.own_data.expiry import Expiries, names_expiry, select_expiries

MAX_TABLES = 200
MAX_ROWS = 5_000
MAX_ROWS_OF_DATABASE = 20_000

# A virtual table has no pages. Its content is in ordinary tables.
_TABLES = """
SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'
ORDER BY name
"""
# Full-text search merges the rows of its index whenever it is written.
_IS_INDEX = """
SELECT 1 FROM sqlite_master WHERE type = 'table' AND rootpage = 0
    AND substr(:table, 1, length(name) + 1) = name || '_'
    AND substr(:table, length(name) + 2) IN ('data', 'idx', 'segments', 'segdir', 'node', 'parent')
"""


class Check(Enum):
    """How much of a database our SQLite can verify. The value says what it leaves out.

    The application's SQLite may be newer, or have other functions and collations.
    """

    ALL = ""
    PAGES = "its indexes were not checked, since they need the application's own SQLite"
    NOTHING = "its integrity was not checked, since its schema needs a newer SQLite"


@dataclass(frozen=True)
class SqliteContents:
    """`damage` is what its integrity check has found."""

    tables: dict[str, Contents] = field(default_factory=dict)
    damage: str = ""
    max_rows: int = MAX_ROWS
    """The size of each table's sample."""
    unread: frozenset[str] = frozenset()
    """The tables beyond the limit, and those that need a function of the application."""
    check: Check = Check.ALL
    at: float = field(default_factory=LIVE.now, compare=False)
    """When the reading ended."""


def read_database(
    image: bytearray, *, is_exempt: Callable[[str], bool], like: SqliteContents | None = None
) -> SqliteContents:
    """Read each table, or the same ones as in `like`.

    With `like`, the database must also pass the check that it has passed then.
    """
    if not image:
        return SqliteContents()
    try:
        check = like.check if like else _choose_check(image)
        with closing(_open(image, is_lenient=check is Check.NOTHING)) as database:
            damage = _find_damage(database, check)
            names = [name for name in _list_tables(database) if not is_exempt(name)]
            chosen = [name for name in names if name in like.tables] if like else names[:MAX_TABLES]
            share = MAX_ROWS_OF_DATABASE // max(1, len(chosen))
            max_rows = like.max_rows if like else min(MAX_ROWS, share)
            tables = {}
            for name in chosen:
                was_large = like is not None and like.tables[name].is_sample
                with suppress(sqlite3.OperationalError):
                    tables[name] = _read_table(database, name, max_rows, was_large=was_large)
            unread = frozenset(names).difference(tables)
            return SqliteContents(tables, damage, max_rows, unread, check)
    except sqlite3.DatabaseError as error:
        return SqliteContents(damage=str(error))


def read_texts(image: bytearray) -> Iterator[str]:
    """See `TableReader`. A table that cannot be read has none."""
    if not image:
        return
    with suppress(sqlite3.DatabaseError), closing(_open(image, is_lenient=True)) as database:
        for table in _list_tables(database)[:MAX_TABLES]:
            with suppress(sqlite3.DatabaseError):
                for row in database.execute(f"SELECT * FROM {_quote(table)} LIMIT {MAX_TEXT_ROWS}"):
                    yield from (one[:MAX_TEXT_LENGTH] for one in row if isinstance(one, str))


def find_texts(image: bytearray, marker: str) -> Iterator[tuple[str, str]]:
    """Yield the texts that have a word, each after its table."""
    if marker.encode() not in image:
        return
    with suppress(sqlite3.DatabaseError), closing(_open(image, is_lenient=True)) as database:
        for table in _list_tables(database)[:MAX_TABLES]:
            with suppress(sqlite3.DatabaseError):
                rows = database.execute(f"SELECT * FROM {_quote(table)}")
                texts = (text for text in map(str, rows) if marker in text)
                yield from ((table, text) for text in itertools.islice(texts, MAX_FOUND_TEXTS))


def _open(image: bytearray, *, is_lenient: bool) -> sqlite3.Connection:
    """A lenient connection skips the parts of the schema that it cannot parse."""
    database = sqlite3.connect(":memory:")
    database.deserialize(image)
    database.text_factory = lambda data: data.decode(errors="backslashreplace")
    database.execute(f"PRAGMA writable_schema = {int(is_lenient)}")
    database.execute("PRAGMA ignore_check_constraints = 1")  # their functions may differ, too
    return database


def _list_tables(database: sqlite3.Connection) -> list[str]:
    return [name for (name,) in database.execute(_TABLES)]


def _choose_check(image: bytearray) -> Check:
    """Return the most that a database passes before any fault. Raises sqlite3.DatabaseError."""
    with closing(_open(image, is_lenient=False)) as database:
        try:
            _list_tables(database)
        except sqlite3.DatabaseError:
            return Check.NOTHING
        with suppress(sqlite3.OperationalError):  # it lacks a function or a collation
            if not _run_check(database, "integrity_check"):
                return Check.ALL
        return Check.PAGES


def _find_damage(database: sqlite3.Connection, check: Check) -> str:
    pragmas = {Check.ALL: ["integrity_check", "quick_check"], Check.PAGES: ["quick_check"]}
    for pragma in pragmas.get(check, ()):
        with suppress(sqlite3.OperationalError):  # a new index may need a function
            return _run_check(database, pragma)
    return ""


def _run_check(database: sqlite3.Connection, pragma: str) -> str:
    ((result,),) = database.execute(f"PRAGMA {pragma}(1)").fetchall()
    return "" if result == "ok" else str(result.splitlines()[-1])


def _read_table(
    database: sqlite3.Connection, table: str, max_rows: int, *, was_large: bool
) -> Contents:
    """A VACUUM may change the rowid, so a row without a primary key is its own key.

    The sample of a large table has its oldest rows and its newest.
    """
    columns = database.execute("SELECT name, pk FROM pragma_table_info(?)", [table]).fetchall()
    key = [index for index, (_, is_in_key) in enumerate(columns) if is_in_key]
    source = f"{_quote(table)} NOT INDEXED"
    selection = f"SELECT {', '.join(_quote(name) for name, _ in columns)} FROM {source}"
    ((size,),) = database.execute(f"SELECT count(1) FROM {source}")
    ((schema_version,),) = database.execute("PRAGMA schema_version")

    def encode(row: Sequence[object]) -> tuple[bytes, bytes]:
        return ascii([row[index] for index in key] or row).encode(), ascii(row).encode()

    half = max_rows // 2
    rows = database.execute(f"{selection} LIMIT {half}").fetchall()
    rows += database.execute(f"{selection} LIMIT -1 OFFSET {max(half, size - half)}")
    pairs = ((digest_of(name), Item(digest_of(value))) for name, value in map(encode, rows))
    buckets = None
    if was_large or size > len(rows):
        all_rows = map(encode, database.execute(selection))
        buckets = add_up(all_rows, count=max(MIN_BUCKETS, max_rows), timeout_s=math.inf)
    is_index = database.execute(_IS_INDEX, {"table": table}).fetchall()
    return Contents(
        items=number_duplicates(pairs),
        is_sample=size > len(rows),
        size=size,
        identity=schema_version,
        other_writer="its virtual table" if is_index else "",
        expiries=_read_expiries(database, source, [name for name, _ in columns]),
        has_keys=bool(key),
        is_ordered=_has_rowid(database, table),
        buckets=buckets,
    )


def _has_rowid(database: sqlite3.Connection, table: str) -> bool:
    try:
        database.execute(f"SELECT _rowid_ FROM {_quote(table)} NOT INDEXED LIMIT 0")
    except sqlite3.OperationalError:
        return False
    return True


def _read_expiries(database: sqlite3.Connection, source: str, columns: Sequence[str]) -> Expiries:
    """A time is a number or a text, whatever the type of its column."""
    times = [
        f"coalesce(CASE WHEN {name} GLOB '????-*' THEN strftime('%s', {name}) END, {name}) + 0"
        for name in map(_quote, filter(names_expiry, columns))
    ]
    if not times:
        return {}
    enclosed = (f"({time})" for time in times)
    query = select_expiries(source, enclosed, now="strftime('%s', 'now')", max_rows=-1)
    return {int(due): amount for due, amount in database.execute(query)}


def _quote(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
