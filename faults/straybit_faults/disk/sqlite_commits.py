"""Count the commits to an SQLite database from its files, without taking any lock.

The formats are those of https://www.sqlite.org/fileformat2.html.
With a rollback journal, each commit raises a counter in the header of the database.
With a write-ahead log, each commit appends a frame that is marked as the last of its transaction.
"""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

MAGIC = b"SQLite format 3\0"

_HEADER = struct.Struct(">18xB5xI12xI16xI")
_WITH_LOG = 2
"""The version of the file format in WAL mode."""
_LOG_HEADER = struct.Struct(">I4xI4x8s8x")
_FRAME_HEADER = struct.Struct(">II8s8s")
_CHECKSUM_BYTES = 8
_WORD_MASK = 0xFFFF_FFFF


class _Header(NamedTuple):
    format: int
    changes: int
    schema_cookie: int
    user_version: int

    @property
    def schema(self) -> tuple[int, int]:
        return self.schema_cookie, self.user_version


class CommitCounter:
    """Counts from its creation. Call `update` after each write: a log may be deleted or reused."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.count = 0
        self.since_schema_change = 0
        """Counts from the first commit that has changed the schema or `user_version`."""
        self._header = self._read_header() or _Header(0, 0, 0, 0)
        self._schema = self._header.schema
        self._salts = b""
        self._log_offset = 0
        """Where the frames after the last commit begin."""
        self._read_log()
        self.count = self.since_schema_change = 0

    @property
    def has_log(self) -> bool:
        """Whether the database is in WAL mode."""
        return self._header.format == _WITH_LOG

    def update(self) -> None:
        """Count the latest commits."""
        self._read_log()
        earlier, header = self._header, self._read_header()
        if header is None:
            return
        self._header = header
        if not self.has_log:
            self._add(max(0, header.changes - earlier.changes), header.schema)
        elif header.schema != earlier.schema and header.schema > self._schema:
            self._add(1, header.schema)  # its log was gone before it could be read

    def _add(self, commits: int, schema: tuple[int, int]) -> None:
        self.count += commits
        if self.since_schema_change or schema != self._schema:
            self.since_schema_change += commits
        self._schema = schema

    def _read_header(self) -> _Header | None:
        with suppress(FileNotFoundError, struct.error), self.path.open("rb", buffering=0) as file:
            return _Header(*_HEADER.unpack(file.read(_HEADER.size)))
        return None

    def _read_log(self) -> None:
        log = Path(f"{self.path}-wal")
        with suppress(FileNotFoundError, struct.error), log.open("rb", buffering=0) as file:
            self._read_frames(file.fileno())

    def _read_frames(self, fd: int) -> None:
        """Raises struct.error at the end of the file."""
        magic, page_bytes, salts = _LOG_HEADER.unpack(os.pread(fd, _LOG_HEADER.size, 0))
        if salts != self._salts:
            self._salts, self._log_offset = salts, _LOG_HEADER.size
        offset, schema = self._log_offset, self._schema
        while True:
            head = os.pread(fd, _FRAME_HEADER.size, offset)
            page, pages_after_commit, own_salts, _ = _FRAME_HEADER.unpack(head)
            if own_salts != salts:
                return
            if page == 1:
                content = _read_page(fd, offset, page_bytes, is_big_endian=bool(magic & 1))
                if content is None:
                    return
                schema = _Header(*_HEADER.unpack_from(content)).schema
            offset += _FRAME_HEADER.size + page_bytes
            if pages_after_commit:
                self._log_offset = offset
                self._add(1, schema)


def _read_page(fd: int, offset: int, page_bytes: int, *, is_big_endian: bool) -> bytes | None:
    """Return the page of the frame at an offset, or None if it is still being written."""
    head = os.pread(fd, _FRAME_HEADER.size, offset)
    content = os.pread(fd, page_bytes, offset + _FRAME_HEADER.size)
    if len(content) < page_bytes:
        return None
    is_first = offset == _LOG_HEADER.size
    earlier_end = offset if is_first else offset - page_bytes
    first, second = struct.unpack(
        ">II", os.pread(fd, _CHECKSUM_BYTES, earlier_end - _CHECKSUM_BYTES)
    )
    pairs = struct.iter_unpack(">II" if is_big_endian else "<II", head[:8] + content)
    for one, other in pairs:
        first = (first + one + second) & _WORD_MASK
        second = (second + other + first) & _WORD_MASK
    return content if struct.pack(">II", first, second) == head[-_CHECKSUM_BYTES:] else None
