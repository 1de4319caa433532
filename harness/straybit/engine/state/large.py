"""Content that is too large for memory, such as a dump. It stays on disk, and is read as a stream.

Two contents are compared in *pieces*: the lines of a text, or the blocks of binary data.
Only pieces that differ are ever cut out.
"""

from __future__ import annotations

import hashlib
import os
import re
import weakref
from collections.abc import Iterable, Iterator
from functools import cached_property
from tempfile import TemporaryFile
from typing import NamedTuple

LARGE_BYTES = 1_048_576
"""Content of more than this size is large."""

CHUNK_BYTES = 262_144
"""Number of bytes that are read at a time."""

BLOCK_BYTES = 65_536
"""Size of a piece of binary data, of the longest piece of a text, and of a block with a digest."""

DIGEST_FACT = re.compile("SHA-256 [0-9a-f]{16}")
"""Matches the value of a fact that stands for a whole block."""


class LargeContent:
    """Bytes in a temporary file, which is removed together with this object.

    `head_bytes` is how much of it may be held in memory if it cannot be compared as a stream.
    """

    def __init__(self, descriptor: int, *, is_text: bool, head_bytes: int) -> None:
        """Use the file behind `descriptor`, which nobody may change any more."""
        self._descriptor = os.dup(descriptor)
        weakref.finalize(self, os.close, self._descriptor)
        self._size = os.fstat(descriptor).st_size
        self.is_text = is_text
        self.head_bytes = head_bytes

    @classmethod
    def of(cls, chunks: Iterable[bytes], *, is_text: bool, head_bytes: int) -> LargeContent:
        """Write the chunks to a new temporary file."""
        with TemporaryFile() as file:
            file.writelines(chunks)
            file.flush()
            return cls(file.fileno(), is_text=is_text, head_bytes=head_bytes)

    def __len__(self) -> int:
        """Return the size in bytes."""
        return self._size

    def read(self, offset: int, size: int) -> bytes:
        """Return up to `size` bytes from `offset` on."""
        return os.pread(self._descriptor, size, offset)

    def decode(self, data: bytes) -> str | bytes:
        """Return a part of the content as the value of a fact."""
        return data.decode("utf-8", "backslashreplace") if self.is_text else data

    def head(self, size: int) -> str | bytes:
        """Return the first `size` bytes as the value of a fact."""
        return self.decode(self.read(0, size))

    def whole_lines(self, size: int = CHUNK_BYTES) -> Iterator[bytes]:
        """Yield the content in chunks of up to `size` bytes. Only a longer line is cut."""
        offset = 0
        while chunk := self.read(offset, size):
            if len(chunk) == size:
                chunk = chunk[: chunk.rfind(b"\n") + 1] or chunk
            offset += len(chunk)
            yield chunk

    def as_facts(self, name: str) -> Iterator[tuple[str, str | bytes]]:
        """Yield the head of the content, and the digests of the blocks after it."""
        if self.head_bytes:
            yield name, self.head(self.head_bytes)
        for offset in range(self.head_bytes, len(self), BLOCK_BYTES):
            yield digest_fact(name, offset, self.read(offset, BLOCK_BYTES))

    def line_number(self, offset: int) -> int:
        """Return the number of the line at `offset`, from 1."""
        whole_chunks, rest = divmod(offset, CHUNK_BYTES)
        in_last_chunk = self.read(offset - rest, rest).count(b"\n")
        return 1 + sum(self._lines_per_chunk[:whole_chunks]) + in_last_chunk

    @cached_property
    def _lines_per_chunk(self) -> list[int]:
        offsets = range(0, len(self), CHUNK_BYTES)
        return [self.read(offset, CHUNK_BYTES).count(b"\n") for offset in offsets]


def digest_fact(name: str, offset: int, block: bytes) -> tuple[str, str]:
    """Return the fact that stands for a block of a file."""
    return f"{name} after byte {offset}", f"SHA-256 {hashlib.sha256(block).hexdigest()[:16]}"


class DifferentPiece(NamedTuple):
    """The piece at `offset` of the first content, and its counterpart in the other one.

    A piece is empty if its content has ended. `is_cut` means that it is only a part of a line.
    """

    offset: int
    first: bytes
    other: bytes
    is_cut: bool


def different_pieces(first: LargeContent, other: LargeContent) -> Iterator[DifferentPiece]:
    """Yield the pieces that differ. Lines are matched by their numbers, whatever their lengths."""
    offset = other_offset = 0
    while (equal_bytes := _equal_length(first, offset, other, other_offset)) is not None:
        start, is_cut = _piece_start(first, offset, offset + equal_bytes)
        other_start = other_offset + start - offset
        piece = first.read(start, BLOCK_BYTES)
        other_piece = other.read(other_start, BLOCK_BYTES)
        if first.is_text:
            piece, other_piece = _first_line(piece), _first_line(other_piece)
            is_cut = is_cut or BLOCK_BYTES in (len(piece), len(other_piece))
        yield DifferentPiece(start, piece, other_piece, is_cut)
        offset, other_offset = start + len(piece), other_start + len(other_piece)


def _equal_length(
    first: LargeContent, offset: int, other: LargeContent, other_offset: int
) -> int | None:
    """Return the number of equal bytes from these offsets on; None if all are equal."""
    length = 0
    while True:
        chunk = first.read(offset + length, CHUNK_BYTES)
        other_chunk = other.read(other_offset + length, CHUNK_BYTES)
        if chunk != other_chunk:
            return length + prefix_length(chunk, other_chunk)
        if not chunk:
            return None
        length += len(chunk)


def _piece_start(content: LargeContent, earliest: int, offset: int) -> tuple[int, bool]:
    """Return where the piece around `offset` begins, and whether that is within a line."""
    if not content.is_text:
        return max(earliest, offset - offset % BLOCK_BYTES), False
    start = max(earliest, offset - BLOCK_BYTES // 2)
    line_end = content.read(start, offset - start).rfind(b"\n")
    if line_end >= 0:
        return start + line_end + 1, False
    return start, start > earliest


def _first_line(data: bytes) -> bytes:
    return data[: data.find(b"\n") + 1] or data


def prefix_length(first: str | bytes, second: str | bytes) -> int:
    """Return the length of the common prefix. A binary search lets C compare the characters."""
    low, high = 0, min(len(first), len(second))
    while low < high:
        middle = (low + high + 1) // 2
        if first[low:middle] == second[low:middle]:
            low = middle
        else:
            high = middle - 1
    return low
