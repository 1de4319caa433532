"""The content of an SQLite database, from copies of its files.

Opening the file itself would take locks, which can make the application's writes fail,
and a container need not have a program for it. See https://www.sqlite.org/fileformat.html.
"""

from __future__ import annotations

import struct
from collections.abc import Callable

ReadFile = Callable[[str], bytearray]
"""Returns the content of a file; nothing if it is missing. Raises OSError."""

_MAGIC = b"SQLite format 3\0"
_JOURNAL_MAGIC = bytes.fromhex("d9d505f920a163d7")
_FORMATS = slice(18, 20)
_WITH_JOURNAL = b"\1\1"
_LOG_HEADER = struct.Struct(">8xI4x8s8x")  # page size, salt
_FRAME_HEADER = struct.Struct(">II8s8x")  # page, pages after a commit, salt
_CHECKSUM = struct.Struct(">II")  # the end of both headers
_WORD_MASK = 0xFFFF_FFFF


class UnsettledError(OSError):
    """The files were copied in the middle of a write."""


class NoDatabaseError(OSError):
    """The file has no header of SQLite."""


def read_image(path: str, read_file: ReadFile, *, may_be_torn: bool = False) -> bytearray:
    """Return a database with all committed transactions. Raises OSError.

    It can be trusted only if the next call returns the same.
    If its log `may_be_torn` by a power failure, the checksums are verified, which is slow.
    """
    image = read_file(path)
    if not image:
        return image
    if not image.startswith(_MAGIC):
        raise NoDatabaseError("it is not an SQLite database, or it is encrypted")
    if image[_FORMATS] != _WITH_JOURNAL:
        log = read_file(f"{path}-wal")
        _apply_log(image, _without_torn_end(log) if may_be_torn else log)
        image[_FORMATS] = _WITH_JOURNAL  # a database in memory cannot have a log
    elif read_file(f"{path}-journal").startswith(_JOURNAL_MAGIC):
        raise UnsettledError("a transaction is half written")
    return image


def has_newer_log(main_file: bytearray, log: bytearray) -> bool:
    """Return whether a write-ahead log has commits that no checkpoint has copied yet."""
    image = main_file.copy()
    _apply_log(image, log)
    return image != main_file


def _apply_log(image: bytearray, log: bytearray) -> None:
    """Copy the pages of committed transactions from the write-ahead log."""
    if len(log) < _LOG_HEADER.size:
        return
    page_bytes, salt = _LOG_HEADER.unpack_from(log)
    frame_bytes = _FRAME_HEADER.size + page_bytes
    pages = {}
    for start in range(_LOG_HEADER.size, len(log) - frame_bytes + 1, frame_bytes):
        page, page_count, frame_salt = _FRAME_HEADER.unpack_from(log, start)
        if frame_salt != salt:
            return  # left over from before the last checkpoint
        pages[page] = log[start + _FRAME_HEADER.size : start + frame_bytes]
        if page_count:
            image.extend(bytes(max(0, page_count * page_bytes - len(image))))
            for number, content in pages.items():
                image[(number - 1) * page_bytes : number * page_bytes] = content
            del image[page_count * page_bytes :]
            pages.clear()


def _without_torn_end(log: bytearray) -> bytearray:
    """Return a log up to the first frame with a wrong checksum, where SQLite stops, too."""
    if len(log) < _LOG_HEADER.size:
        return log
    page_bytes, _ = _LOG_HEADER.unpack_from(log)
    frame_bytes = _FRAME_HEADER.size + page_bytes
    words = struct.Struct(">II" if log[3] & 1 else "<II")
    first, second = _CHECKSUM.unpack_from(log, _LOG_HEADER.size - _CHECKSUM.size)
    for start in range(_LOG_HEADER.size, len(log) - frame_bytes + 1, frame_bytes):
        page_start = start + _FRAME_HEADER.size
        covered = log[start : start + words.size] + log[page_start : start + frame_bytes]
        for even, odd in words.iter_unpack(covered[: len(covered) // words.size * words.size]):
            first = (first + even + second) & _WORD_MASK
            second = (second + odd + first) & _WORD_MASK
        if (first, second) != _CHECKSUM.unpack_from(log, page_start - _CHECKSUM.size):
            return log[:start]
    return log
