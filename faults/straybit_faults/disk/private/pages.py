"""What the pages of a file held before a power failure, and how many of them are lost.

The kernel's count of dirty pages cannot tell: one byte dirties a whole folio, up to 2 MB.
"""

from __future__ import annotations

import os
import random
import zlib
from array import array

from straybit_faults.disk.files import NodeFile, read_chunks
from straybit_faults.disk.private import kernel
from straybit_faults.disk.private.loop import BLOCK_BYTES
from straybit_faults.disk.private.protocol import FileLoss

SURVIVING_SHARE = 0.5


class FilePages:
    """A checksum of each page of a file, which takes a thousandth of its size."""

    def __init__(self, file: NodeFile) -> None:
        self._file = file
        with file.opened() as fd:
            self._chunks = [(offset, _checksums(data)) for offset, data in read_chunks(fd)]

    def write_some_back(self, dice: random.Random) -> None:
        """Let some pages reach the disk, as the kernel may at any time."""
        with self._file.opened() as fd:
            for offset, checksums in self._chunks:
                for page in range(len(checksums)):
                    if dice.random() < SURVIVING_SHARE:
                        kernel.write_back(fd, offset + page * BLOCK_BYTES, BLOCK_BYTES)

    def loss_in(self, survivor: NodeFile | None) -> FileLoss | None:
        """Return how the file of the same path differs, or None if it does not."""
        path, size = self._file.path, self._file.status.st_size
        if survivor is None:
            pages = sum(len(checksums) - checksums.count(0) for _, checksums in self._chunks)
            return FileLoss(path, min(size, pages * BLOCK_BYTES), is_gone=True)
        left = survivor.status.st_size
        lost = 0
        with survivor.opened() as fd:
            for offset, checksums in self._chunks:
                length = len(checksums) * BLOCK_BYTES
                after = _checksums(os.pread(fd, length, offset).ljust(length, b"\0"))
                for page, checksum in enumerate(checksums):
                    if after[page] != checksum:
                        lost += _lost_of_page(offset + page * BLOCK_BYTES, size=size, left=left)
        return FileLoss(path, lost, is_empty=not left) if lost or left != size else None


def _lost_of_page(start: int, *, size: int, left: int) -> int:
    end = min(size, start + BLOCK_BYTES)
    return end - left if start < left < end else end - start


def _checksums(data: bytes) -> array[int]:
    """A page of zeros has the checksum 0."""
    pages = (data[start : start + BLOCK_BYTES] for start in range(0, len(data), BLOCK_BYTES))
    return array("I", (zlib.crc32(page.rstrip(b"\0")) for page in pages))
