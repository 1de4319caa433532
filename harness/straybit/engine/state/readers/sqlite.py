"""The rows of an SQLite database. A chunk is a batch of consecutive rows."""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial

import msgspec
from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_exponential

from straybit.engine.state.readers.access import RETRY_S
from straybit.engine.state.readers.cells import cells_of, key_of
from straybit.engine.state.readers.mirror import RowMirror, TableScan, chunk_of
from straybit.engine.state.readers.sqlite_image import ReadFile, UnsettledError, read_image
from straybit.engine.state.rows import RowChange, StoredRow, StoreError

CHUNK_ROWS = 1_000

# A virtual table has no pages. Its content is in ordinary tables.
_TABLES = """
SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0 AND name NOT GLOB 'sqlite_*'
"""
_UNIQUE_COLUMNS = """
SELECT name FROM pragma_index_info((
    SELECT list.name FROM pragma_index_list(?) list WHERE "unique" AND NOT partial
        AND NOT EXISTS (SELECT 1 FROM pragma_index_info(list.name) WHERE cid < 0)))
"""
_RECORDS = msgspec.msgpack.Decoder(list[msgspec.Raw])


class SqliteReader:
    """A RowReader for the file at `path`. Raises StoreError."""

    def __init__(
        self,
        store: str,
        path: str,
        *,
        read_file: ReadFile,
        is_excluded: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._store = store
        self._path = path
        self._read_file = read_file
        self._is_excluded = is_excluded
        self._mirror = RowMirror(store)
        self._mirrored_digest = b""
        self._last_digest = b""
        self.changes()

    def changes(self) -> list[RowChange]:
        """See RowReader."""
        retrying = Retrying(
            retry=retry_if_exception_type(UnsettledError),
            stop=stop_after_delay(RETRY_S),
            wait=wait_exponential(multiplier=0.001, max=0.1),
            reraise=True,
        )
        try:
            return retrying(self._read)
        except (OSError, sqlite3.Error) as error:
            raise StoreError(
                f"{self._store} cannot be read: {self._path}: {error}. "
                f"Correct --sqlite {self._store}=PATH, "
                f"or print its data with --state {self._store}=COMMAND."
            ) from None

    def close(self) -> None:
        """See RowReader."""

    def _read(self) -> list[RowChange]:
        image = read_image(self._path, self._read_file)
        if not image and not self._mirror.is_loaded:
            raise OSError("the file is missing or empty")
        previous, self._last_digest = self._last_digest, hashlib.sha256(image).digest()
        if self._last_digest != previous:
            image.clear()
            raise UnsettledError("it keeps changing")
        if self._last_digest == self._mirrored_digest:
            return []
        with closing(sqlite3.connect(":memory:")) as database:
            if image:  # a `reset` may remove the file
                database.deserialize(image)
                image.clear()
            database.text_factory = bytes
            changes = self._mirror.update(self._scan(database))
        self._mirrored_digest = self._last_digest
        return changes

    def _scan(self, database: sqlite3.Connection) -> Iterator[TableScan]:
        for (name,) in database.execute(_TABLES).fetchall():
            if not self._is_excluded(name.decode()):
                yield _scan_table(database, name.decode())


def _scan_table(database: sqlite3.Connection, table: str) -> TableScan:
    columns = database.execute(
        "SELECT name, type, pk FROM pragma_table_info(?)", [table]
    ).fetchall()
    types = {name.decode(): kind.upper() for name, kind, _ in columns}
    key = [name.decode() for name, _, is_in_key in columns if is_in_key]
    key = key or [name.decode() for (name,) in database.execute(_UNIQUE_COLUMNS, [table])]

    rows = database.execute(f"SELECT {', '.join(map(_quote, types))} FROM {_quote(table)}")
    batches = map(msgspec.msgpack.encode, iter(partial(rows.fetchmany, CHUNK_ROWS), []))
    chunks = (chunk_of(number, batch) for number, batch in enumerate(batches))
    return TableScan(table, chunks, partial(_decode, table, types, key), _split)


def _split(chunk: bytes) -> Iterator[bytes]:
    return map(bytes, _RECORDS.decode(chunk))


def _decode(
    table: str, types: Mapping[str, bytes], key: Sequence[str], record: bytes
) -> Iterator[StoredRow]:
    values = dict(zip(types, msgspec.msgpack.decode(record), strict=True))
    for column, kind in types.items():
        if kind.startswith(b"BOOL") and values[column] in (0, 1):
            values[column] = bool(values[column])
    yield StoredRow(table, key_of(values, key), cells_of(values))


def _quote(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
