"""Stores objects durably in files.

A write creates a temporary file, syncs it, renames it,
and syncs the folder, before it is acknowledged. After a crash,
a key has either its old or its new version, complete.
Temporary files left by a crash are deleted when the store opens.
File names are hashes of keys, so no key can refer to a file outside of the store.
An index of all records is kept in memory and needs about 1 kB per object.
Delete markers are never removed.

A damaged file is moved to `quarantine` and never served.
Its key remains *damaged*, even after a restart,
until the same or a newer version replaces it.
If it were treated as absent, an acknowledged object could seem missing.
If its record is readable, the store still reports that version.

Tolerated: the process may end at any time. Detected: a stored bit changes (`Damaged`).
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import threading
from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from itertools import count, islice
from pathlib import Path
from typing import BinaryIO

import msgspec

from straybit_nodes.storage.host import StorageHost
from straybit_nodes.storage.listing import Batch, Summary
from straybit_nodes.storage.record import (
    BLOCK,
    FOOTER_MAX,
    Damaged,
    Record,
    block_crcs,
    crc,
    footer,
    parse_footer,
)


class ObjectStore:
    """One node's objects in the folder `root`. Safe to use from several threads of one process."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.host = StorageHost()
        self._numbers = count()
        self._lock = threading.Lock()
        self._records: dict[str, dict[str, Record]] = {}
        self._keys: dict[str, list[str]] = {}
        self._damaged: dict[Path, tuple[str, str] | None] = {}
        """The (bucket, key) of each file in quarantine,
        or None if its record is unreadable and so unknown.
        """
        self._replaced: dict[tuple[str, str], str] = {}

    def open(self) -> None:
        """Create the folders, delete temporary files, and read the index. Raises OSError.

        A file with a damaged record is moved to quarantine: its key is damaged, not absent.
        """
        for name in ("tmp", "buckets", "objects", "quarantine"):
            (self._root / name).mkdir(parents=True, exist_ok=True)
        for leftover in (self._root / "tmp").iterdir():
            leftover.unlink()
        for path in [*self._root.glob("buckets/*"), *self._root.glob("objects/*/*")]:
            try:
                self._index(_read_record(path))
            except Damaged:
                self._set_aside(path)
        for aside in [path for path in (self._root / "quarantine").rglob("*") if path.is_file()]:
            self._load_quarantined(aside)

    def buckets(self) -> tuple[Record, ...]:
        """Return every bucket's record, including delete markers."""
        with self._lock:
            return tuple(records[""] for records in self._records.values() if "" in records)

    def find(self, bucket: str, key: str) -> Record | None:
        """Return the newest record of a key from memory; it may be a delete marker. Raises Damaged.

        For a key in quarantine, this is its last known record; the data is missing.
        """
        record = self._known(bucket, key)
        if record is None and self._damaged and self._is_unreadable(self._path(bucket, key)):
            raise Damaged("the record could not be read when the store was opened")
        return record

    def replaced_stamp(self, bucket: str, key: str) -> str:
        """Return the stamp of the version that the newest one replaced here, or "" if none.

        After a restart, it is unknown, and the result is larger than any stamp.
        """
        return self._replaced.get((bucket, key), "~")

    def is_sound(self, bucket: str, key: str) -> bool:
        """Return whether the key's record is readable and its file is not in quarantine."""
        return not self._damaged or self._path(bucket, key) not in self._damaged

    def damaged(self) -> tuple[tuple[str, str], ...]:
        """Return (bucket, key) of every file in quarantine whose record is readable."""
        return tuple(filter(None, self._damaged.values()))

    @property
    def unnamed(self) -> int:
        """Return the number of files in quarantine with unreadable records."""
        return [*self._damaged.values()].count(None)

    def records(self) -> tuple[Record, ...]:
        """Return every record: buckets, objects, parts of uploads, and delete markers."""
        with self._lock:
            return tuple(
                record for records in self._records.values() for record in records.values()
            )

    def give_up(self) -> None:
        """Move files with unreadable records to `lost`, since no other node has their contents."""
        with self._lock:
            for path in filter(self._is_unreadable, [*self._damaged]):
                (self._root / "lost").mkdir(exist_ok=True)
                with contextlib.suppress(FileNotFoundError):
                    self._quarantine_path(path).replace(self._root / "lost" / path.name)
                del self._damaged[path]

    def list(
        self, bucket: str, prefix: str, after: str, limit: int, *, skip_unreadable: bool = False
    ) -> Batch:
        """Return up to `limit` records after `after` whose keys begin with `prefix`.

        Delete markers are included.
        Raises Damaged if a key may be missing from the list, because a record cannot be read.
        With `skip_unreadable`, the list is marked as `partial` instead.
        """
        folder = self._root / "objects" / bucket
        partial = any(
            path.parent == folder and self._is_unreadable(path) for path in [*self._damaged]
        )
        if partial and not skip_unreadable:
            raise Damaged("a record of this bucket could not be read when the store was opened")
        with self._lock:
            keys = islice(_keys_under(self._keys.get(bucket, []), prefix, after), limit + 1)
            records = [self._records[bucket][key] for key in keys]
        items = tuple(Summary(r.key, r.stamp, r.deleted, r.size, r.etag) for r in records[:limit])
        return Batch(items, more=len(records) > limit, partial=partial)

    def put(self, record: Record, data: bytes) -> bool:
        """Store a version durably.

        Return False without any change if the same or a newer version exists.
        `crc`, `blocks` and `size` of the record are computed from `data`.
        If this raises OSError, nothing was stored.
        """
        record = msgspec.structs.replace(
            record, size=len(data), crc=crc(data), blocks=block_crcs(data)
        )
        temporary = self._root.joinpath("tmp", str(next(self._numbers)))
        path = self._path(record.bucket, record.key)
        folder = path.parent
        try:
            self.host.write(len(data))
            _write(temporary, data, footer(record))
            if not folder.exists():
                folder.mkdir(exist_ok=True)
                _sync_folder(folder.parent)
            with self._lock:
                if not self._should_store(record, path):
                    return False
                temporary.replace(path)
                if not self._is_unreadable(path):
                    known = self._known(record.bucket, record.key)
                    self._replaced[record.bucket, record.key] = known.stamp if known else ""
                self._index(record)
                self._heal(path)
        finally:
            temporary.unlink(missing_ok=True)
        _sync_folder(folder)
        return True

    def drop(self, bucket: str, prefix: str, *, keep: str) -> None:
        """Remove all records under `prefix` except `keep`, with their files.

        They are the parts of a finished upload.
        """
        with self._lock:
            keys = self._keys.get(bucket, [])
            for key in [key for key in _keys_under(keys, prefix) if key != keep]:
                path = self._path(bucket, key)
                path.unlink(missing_ok=True)
                self._heal(path)
                del self._records[bucket][key]
                self._replaced.pop((bucket, key), None)
                keys.remove(key)

    def quarantine(self, bucket: str, key: str, stamp: str) -> bool:
        """Move the damaged file of the version `stamp` to quarantine.

        Return False if it is there or was replaced.
        """
        path = self._path(bucket, key)
        with self._lock:
            known = self._known(bucket, key)
            if known is None or known.stamp != stamp or path in self._damaged or not path.exists():
                return False
            self._set_aside(path)
            self._damaged[path] = (bucket, key)
        return True

    def read(
        self, bucket: str, key: str, *, verify: bool, span: range | None = None
    ) -> tuple[Record, bytes]:
        """Return the newest version and its data, or only the bytes in `span`, from the same file.

        With `verify`, the blocks that are read are compared with their checksums.
        Raises Damaged, also if the file is in quarantine, and OSError.
        """
        path = self._path(bucket, key)
        self.host.wait()
        if path in self._damaged:
            raise Damaged("its file is in quarantine")
        with path.open("rb") as file:
            record = _read_footer(file, verify=verify)
            if (record.bucket, record.key) != (bucket, key):
                raise Damaged("the record is another object's")
            first, end = (
                (span.start, min(span.stop, record.size)) if span is not None else (0, record.size)
            )
            begin, stop = first - first % BLOCK, min(end + -end % BLOCK, record.size)
            file.seek(begin)
            data = file.read(stop - begin)
        expected = record.blocks[begin // BLOCK : -(-stop // BLOCK)]
        if verify and (len(data) != stop - begin or block_crcs(data) != expected):
            raise Damaged("the data does not have its checksum")
        return record, data[first - begin : end - begin]

    def rot(
        self, bucket: str, key: str, offset: int, bit: int | None, *, control: bool = False
    ) -> tuple[int, int]:
        """Flip one bit of a stored object, for experiments; return the byte before and after.

        Without a `bit`, this flips the lowest one that is 0. With `control`, it flips none.
        Raises LookupError if the object or byte does not exist.
        """
        record = self.find(bucket, key)
        size = (
            record.size
            if record is not None and not record.deleted and self.is_sound(bucket, key)
            else 0
        )
        if not (0 <= offset < size and 0 <= (bit or 0) < 8):
            raise LookupError(f"there is no bit {bit} of byte {offset} of {bucket}/{key} here")
        with self._path(bucket, key).open("r+b") as file:
            file.seek(offset)
            before = file.read(1)[0]
            if bit is None:
                bit = next((bit for bit in range(8) if not before >> bit & 1), 0)
            after = before if control else before ^ (1 << bit)
            file.seek(offset)
            file.write(bytes([after]))
        return before, after

    def _path(self, bucket: str, key: str) -> Path:
        if not key:
            return self._root / "buckets" / bucket
        return self._root.joinpath("objects", bucket, hashlib.sha256(key.encode()).hexdigest())

    def _known(self, bucket: str, key: str) -> Record | None:
        return self._records.get(bucket, {}).get(key)

    def _is_unreadable(self, path: Path) -> bool:
        return self._damaged.get(path, ()) is None

    def _should_store(self, record: Record, path: Path) -> bool:
        """Return whether a version is newer than the stored one, or repairs it."""
        known = self._known(record.bucket, record.key)
        return (
            known is None
            or record.stamp > known.stamp
            or (record.stamp == known.stamp and path in self._damaged)
        )

    def _quarantine_path(self, path: Path) -> Path:
        return self._root / "quarantine" / path.relative_to(self._root)

    def _set_aside(self, path: Path) -> None:
        aside = self._quarantine_path(path)
        aside.parent.mkdir(parents=True, exist_ok=True)
        path.replace(aside)
        _sync_folder(aside.parent)
        _sync_folder(path.parent)

    def _load_quarantined(self, aside: Path) -> None:
        """Handle a file found in quarantine after a restart.

        Its key was either repaired or is still damaged.
        """
        path = self._root / aside.relative_to(self._root / "quarantine")
        if path.exists():
            aside.unlink()
            return
        try:
            record = _read_record(aside)
        except Damaged:
            self._damaged[path] = None
        else:
            self._damaged[path] = (record.bucket, record.key)
            self._index(record)

    def _heal(self, path: Path) -> None:
        """Delete the damaged file of a key that was repaired or removed."""
        if path in self._damaged:
            del self._damaged[path]
            self._quarantine_path(path).unlink(missing_ok=True)

    def _index(self, record: Record) -> None:
        records = self._records.setdefault(record.bucket, {})
        if record.key and record.key not in records:
            insort(self._keys.setdefault(record.bucket, []), record.key)
        records[record.key] = record


def _keys_under(keys: list[str], prefix: str, after: str = "") -> Iterator[str]:
    """Yield the keys that begin with `prefix` and come after `after`; `keys` must be sorted."""
    for at in range(max(bisect_right(keys, after), bisect_left(keys, prefix)), len(keys)):
        if not keys[at].startswith(prefix):
            return
        yield keys[at]


def _write(path: Path, *parts: bytes) -> None:
    with path.open("xb") as file:
        file.writelines(parts)
        file.flush()
        os.fsync(file.fileno())


def _sync_folder(path: Path) -> None:
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def _read_footer(file: BinaryIO, *, verify: bool = True) -> Record:
    size = file.seek(0, os.SEEK_END)
    file.seek(max(size - FOOTER_MAX, 0))
    return parse_footer(file.read(), verify=verify)


def _read_record(path: Path) -> Record:
    with path.open("rb") as file:
        return _read_footer(file)
