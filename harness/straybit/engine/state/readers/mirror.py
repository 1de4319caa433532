"""A compressed copy of a store's rows, from which changes are computed. This module does no I/O.

Theory of operation.
No store tells a mere reader what a row was before an update, so the reader needs a copy.
It divides each table into *chunks*, each with a *fingerprint* that changes with its content.
Where the server can compute fingerprints, only chunks that have changed are transferred.
A chunk consists of *records*: rows in whatever encoding is cheapest for the store.
Records that are in both the old and the new chunks cancel out, and only the rest is decoded.
The copy has secrets in it, so it stays in memory.
"""

from __future__ import annotations

import hashlib
import zlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec

from straybit.engine.state.readers.cells import frozen
from straybit.engine.state.rows import RowChange, StoredRow, StoreError

MAX_MIRROR_BYTES = 512 * 1024 * 1024
MAX_CHANGED_RECORDS = 200_000
"""Maximum number of old and new records of one table that are decoded in one read."""

join_records = msgspec.msgpack.encode
split_records = msgspec.msgpack.Decoder(list[bytes]).decode


class TableChunk(NamedTuple):
    """A part of a table. `data` may be None if the mirror has this fingerprint already."""

    number: int
    fingerprint: str
    data: bytes | None = None


class TableScan(NamedTuple):
    """All chunks of a table, with the functions that split them and decode their records."""

    name: str
    chunks: Iterable[TableChunk]
    decode: Callable[[bytes], Iterable[StoredRow]]
    split: Callable[[bytes], Iterable[bytes]] = split_records


class _Copy(NamedTuple):
    scan: TableScan
    fingerprints: dict[int, str]
    compressed: dict[int, bytes]

    def records(self, number: int) -> Iterable[bytes]:
        if number not in self.compressed:
            return ()
        return self.scan.split(zlib.decompress(self.compressed[number]))

    def size(self) -> int:
        return sum(map(len, self.compressed.values()))


_NO_TABLE = _Copy(TableScan("", (), lambda _: ()), {}, {})


def chunk_of(number: int, data: bytes) -> TableChunk:
    """Return a chunk whose fingerprint is a digest of its data."""
    return TableChunk(number, hashlib.sha256(data).hexdigest(), data)


class RowMirror:
    """The rows of the store called `store`, as of the last `update`."""

    def __init__(self, store: str) -> None:
        self._store = store
        self._tables: dict[str, _Copy] = {}
        self.is_loaded = False

    def fingerprints(self, table: str) -> Mapping[int, str]:
        """Return the fingerprint of each chunk of a table."""
        return self._tables.get(table, _NO_TABLE).fingerprints

    def records(self, table: str, number: int) -> Iterable[bytes]:
        """Return the records in a chunk."""
        return self._tables.get(table, _NO_TABLE).records(number)

    def unchanged(self, table: str) -> TableScan:
        """Return the scan of a table that is known not to have changed."""
        return self._tables[table].scan

    def update(self, scans: Iterable[TableScan]) -> list[RowChange]:
        """Replace all tables, and return the changes; none the first time. Raises StoreError.

        If a scan raises an exception, the mirror stays as it was.
        If too many rows have changed, the error takes the place of all those changes.
        """
        tables = {}
        bytes_left = MAX_MIRROR_BYTES
        for scan in scans:
            tables[scan.name] = self._copy(scan, bytes_left)
            bytes_left -= tables[scan.name].size()
        previous, self._tables = self._tables, tables
        if not self.is_loaded:
            self.is_loaded = True
            return []

        changes = []
        for name in previous | tables:
            old, new = previous.get(name, _NO_TABLE), tables.get(name, _NO_TABLE)
            if old.fingerprints != new.fingerprints:
                changes += self._compare(name, old, new)
        return changes

    def _copy(self, scan: TableScan, bytes_left: int) -> _Copy:
        old = self._tables.get(scan.name, _NO_TABLE)
        if scan is old.scan:
            return old
        new = _Copy(scan._replace(chunks=()), {}, {})
        for number, fingerprint, data in scan.chunks:
            new.fingerprints[number] = fingerprint
            if data is None or old.fingerprints.get(number) == fingerprint:
                new.compressed[number] = old.compressed[number]
            else:
                new.compressed[number] = zlib.compress(data, level=1)
            bytes_left -= len(new.compressed[number])
            if bytes_left < 0:
                raise self._too_much(
                    f"a mirror of it needs over {MAX_MIRROR_BYTES >> 20} MB", scan.name
                )
        return new

    def _compare(self, name: str, old: _Copy, new: _Copy) -> list[RowChange]:
        surplus: Counter[bytes] = Counter()
        for number in sorted(old.fingerprints | new.fingerprints):
            if old.fingerprints.get(number) == new.fingerprints.get(number):
                continue
            before, after = Counter(old.records(number)), Counter(new.records(number))
            for record in {record for record, _ in before.items() ^ after.items()}:
                surplus[record] += after[record] - before[record]
                if not surplus[record]:  # it has only moved
                    del surplus[record]
            if len(surplus) > MAX_CHANGED_RECORDS:
                raise self._too_much("too many rows have changed at once", name)
        return pair_rows(self._store, _decode(old, -surplus), _decode(new, +surplus))

    def _too_much(self, reason: str, table: str) -> StoreError:
        return StoreError(
            f"{self._store} cannot be read: {reason}, at {table}. "
            f"Leave out large tables with --exclude {self._store}=TABLE."
        )


def _decode(table: _Copy, records: Counter[bytes]) -> Iterator[StoredRow]:
    for record in sorted(records.elements()):
        yield from table.scan.decode(record)


def without_common(
    before: Iterable[StoredRow], after: Iterable[StoredRow]
) -> tuple[list[StoredRow], list[StoredRow]]:
    """Return the rows that were removed, and those that were added. Equal rows count singly."""
    old = defaultdict(list)
    for row in before:
        old[row.table, row.key, frozen(row.cells)].append(row)
    added = []
    for row in after:
        if equal_rows := old.get((row.table, row.key, frozen(row.cells))):
            equal_rows.pop()
        else:
            added.append(row)
    return [row for rows in old.values() for row in rows], added


def pair_rows(
    store: str, before: Iterable[StoredRow], after: Iterable[StoredRow]
) -> list[RowChange]:
    """Return the changes between two sets of rows. Rows with the same key are one update."""
    removed, added = without_common(before, after)
    old_cells = defaultdict(list)
    for row in removed:
        old_cells[row.table, row.key].append(row.cells)
    changes = []
    for table, key, cells in added:
        candidates = old_cells.get((table, key))
        previous = candidates.pop() if key and candidates else None
        changes.append(RowChange(store, table, key, previous, cells))
    for (table, key), unpaired in old_cells.items():
        changes += [RowChange(store, table, key, cells, None) for cells in unpaired]
    return changes
