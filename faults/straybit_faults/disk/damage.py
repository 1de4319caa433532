"""Choose a place in a node's files, and damage it."""

from __future__ import annotations

import heapq
import os
from collections.abc import Sequence
from dataclasses import dataclass

from straybit_faults.disk.files import MAX_COPIES, NodeFile
from straybit_faults.disk.protocol import DamageFile, DiskError, FileChange, Needle

MAX_FILES_SHOWN = 5
MAX_BYTES_SHOWN = 16


@dataclass(frozen=True)
class DamageSite:
    """The bytes to damage. They are all in one file, whose check could hide that of another."""

    file: NodeFile
    offsets: Sequence[int]
    needle: Needle | None = None


def choose_site(files: Sequence[NodeFile], request: DamageFile) -> DamageSite:
    """Return the place that a request aims at. Raises DiskError, which lists the largest files."""
    matching = [file for file in files if file.matches(request.pattern)]
    if request.needles:
        site = _find_first_needle(matching, request.needles)
        wanted = "holds the data, which may be compressed, encrypted or only in memory"
    else:
        long_enough = (file for file in matching if file.status.st_size > request.offset)
        site = next((DamageSite(file, [request.offset]) for file in long_enough), None)
        wanted = f"has a byte at offset {request.offset}"
    if site is not None:
        return site

    if request.pattern == "*":
        problem = f"no file in its volumes {wanted}"
    elif matching:
        problem = f"no file that matches {request.pattern!r} {wanted}"
    else:
        problem = f"no file in its volumes matches {request.pattern!r}"
    largest = heapq.nlargest(MAX_FILES_SHOWN, files, key=lambda file: file.status.st_size)
    listing = ", ".join(f"{file.path} ({file.status.st_size:,} bytes)" for file in largest)
    raise DiskError(f"{problem}. Aim with path= and offset=. Largest files: {listing or 'none'}")


def _find_first_needle(files: Sequence[NodeFile], needles: Sequence[Needle]) -> DamageSite | None:
    site = None
    for file in files:
        starts = file.search([needle.data for needle in needles])
        for rank, needle in enumerate(needles):
            if needle.data in starts:
                offsets = [start + needle.index for start in starts[needle.data]]
                site = DamageSite(file, offsets, needle)
                needles = needles[:rank]  # only these would be better
                break
        if not needles:
            break
    if site is not None and len(site.offsets) > MAX_COPIES:
        raise DiskError(f"{site.file.path} has over {MAX_COPIES} copies. Aim at a rarer value")
    return site


def flip(data: bytes, index: int, bit: int | None) -> bytes:
    """Return the data with one bit flipped; by default, the lowest one of that byte that is 0."""
    if bit is None:
        bit = next((bit for bit in range(8) if not data[index] >> bit & 1), 0)
    flipped = bytearray(data)
    flipped[index] ^= 1 << bit
    return bytes(flipped)


def damage(site: DamageSite, request: DamageFile) -> tuple[FileChange, ...]:
    """Change a file, but not its inode or its times. Raises DiskError if nothing changes."""
    with site.file.opened(os.O_RDWR) as fd:
        status = os.fstat(fd)
        if request.kind == "truncate":
            changes = [_truncate(fd, site.offsets[0])]
        elif request.kind == "zero":
            starts = {offset - offset % request.block_bytes for offset in site.offsets}
            changes = [_zero(fd, start, request.block_bytes) for start in sorted(starts)]
        else:
            changes = [_flip_byte(fd, offset, request) for offset in site.offsets]
        os.utime(fd, ns=(status.st_atime_ns, status.st_mtime_ns))
        os.fsync(fd)
    return tuple(changes)


def _flip_byte(fd: int, offset: int, request: DamageFile) -> FileChange:
    before = os.pread(fd, 1, offset)
    os.pwrite(fd, before if request.kind == "control" else flip(before, 0, request.bit), offset)
    return FileChange(offset, before, os.pread(fd, 1, offset))


def _zero(fd: int, start: int, size: int) -> FileChange:
    block = os.pread(fd, size, start)
    changed = block.lstrip(b"\0")
    if not changed:
        raise DiskError(f"the block at offset {start} has only zeros already")
    os.pwrite(fd, bytes(len(block)), start)
    offset = start + len(block) - len(changed)
    before = changed[:MAX_BYTES_SHOWN]
    return FileChange(offset, before, os.pread(fd, len(before), offset))


def _truncate(fd: int, offset: int) -> FileChange:
    before = os.pread(fd, MAX_BYTES_SHOWN, offset)
    os.ftruncate(fd, offset)
    return FileChange(offset, before, b"")
