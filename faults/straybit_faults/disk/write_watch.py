"""Find out how a program writes to a file, without tracing that program.

Theory of operation.
A file that is emptied and then written again may end up with the same bytes as one that is
appended to, and the kernel has no event for a truncation. But Linux discards the pages beyond the
new end from every mapping of the file, even the private copies that a process has changed.
So the watch changes a byte in a private mapping. If that change is gone, the file was emptied.
The mapping also keeps the inode in use, so a new file cannot get the same number.
"""

from __future__ import annotations

import hashlib
import io
import mmap
import os

from straybit_faults.disk.census_protocol import WriteStyle

MAX_COMPARED_BYTES = 16 * 10**6
"""At the start of a file."""


class WriteWatch:
    """Remembers an open file, which must not be empty. It never changes it. Raises OSError."""

    def __init__(self, descriptor: int) -> None:
        status = os.fstat(descriptor)
        self._inode = status.st_ino
        self._length = min(status.st_size, MAX_COMPARED_BYTES)
        self._digest = self._hash_old_part(descriptor)
        try:
            self._mapping = mmap.mmap(descriptor, 1, access=mmap.ACCESS_COPY)
        except ValueError:
            raise OSError("the file is empty") from None
        first_byte = os.pread(descriptor, 1, 0)
        self._marker = bytearray(byte ^ 0xFF for byte in first_byte)
        _copy_byte(self._marker, self._mapping)

    def classify(self, descriptor: int) -> WriteStyle:
        """Return what has happened to the file, given the one that is now at its path."""
        if os.fstat(descriptor).st_ino != self._inode:
            return WriteStyle.REPLACED
        if self._was_emptied():
            return WriteStyle.REWRITTEN
        if self._hash_old_part(descriptor) != self._digest:
            return WriteStyle.EDITED
        return WriteStyle.APPENDED

    def _hash_old_part(self, descriptor: int) -> bytes:
        return hashlib.sha256(os.pread(descriptor, self._length, 0)).digest()

    def _was_emptied(self) -> bool:
        mapped = bytearray(1)
        try:
            _copy_byte(self._mapping, mapped)
        except OSError:  # it is empty right now
            return True
        return mapped != self._marker


def _copy_byte(source: bytearray | mmap.mmap, target: bytearray | mmap.mmap) -> None:
    """Copy through a pipe. Raises OSError.

    Touching the mapping of an empty file would kill the process, whereas a system call only fails.
    """
    reader, writer = os.pipe()
    with io.FileIO(reader) as outlet:
        with io.FileIO(writer, "w") as inlet:
            inlet.write(source)
        outlet.readinto(target)
