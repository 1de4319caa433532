"""One damaged file: whether anybody has read it, and whether the right data is back."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from zlib import crc32

from straybit_faults.disk.damage import DamageSite, damage
from straybit_faults.disk.files import CHUNK_BYTES, NodeFile
from straybit_faults.disk.protocol import DamageFile, FileStatus
from straybit_faults.disk.read_watch import ReadWatch

CONTEXT_BYTES = 16
"""Without a needle, this many bytes must be as before. One could be so by chance."""


class RottenFile:
    """Damages a site, and watches it until `close`. `files` are all those of its node."""

    def __init__(self, site: DamageSite, request: DamageFile, files: Sequence[NodeFile]) -> None:
        self.mounts = request.mounts
        self.inode = site.file.inode
        self._site = site
        self._span = _span_of(site, request)
        self._checksum = self._checksum_in(site.file)
        others = [file for file in files if file.inode != self.inode]
        self.other_copies = [file for file in others if self._has_needle(file)]
        self.changes = damage(site, request)
        self._is_repaired_in_place = False
        self._has_damage = True

        # After a cut, a reader meets the damage at the new end of the file.
        offsets = [max(0, site.offsets[0] - 1)] if request.kind == "truncate" else site.offsets
        with site.file.opened() as fd:
            self._watch = ReadWatch(fd, offsets)

    def inspect(self, files: Sequence[NodeFile]) -> FileStatus:
        """Return the status, given the files that the node has now."""
        self._watch.poll()
        is_repaired = False
        with suppress(FileNotFoundError):  # the node is replacing the file right now
            is_repaired = self._is_repaired(files)
        return FileStatus(
            is_untouched=self._watch.is_untouched,
            file_was_read=self._watch.file_was_read,
            page_was_read=self._watch.page_was_read,
            is_repaired=is_repaired,
        )

    def close(self) -> None:
        """Stop watching."""
        self._watch.close()

    def _is_repaired(self, files: Sequence[NodeFile]) -> bool:
        current = next((file for file in files if file.path == self._site.file.path), None)
        if current is None:
            return self._has_new_copy(files)
        if current.inode != self.inode:
            return self._has_right_data(current) or self._has_new_copy(files)
        if self._has_damage and self._watch.was_written:
            with self._watch.suspended():
                self._is_repaired_in_place = self._has_right_data(current)
                self._has_damage = self._still_has_damage(current)
            if not self._has_damage:
                self._watch.stop()  # later reads do not meet the damage
        if self._has_damage:
            return self._is_repaired_in_place
        return self._has_right_data(current) or self._has_new_copy(files)

    def _has_new_copy(self, files: Sequence[NodeFile]) -> bool:
        old_inodes = {self.inode, *(file.inode for file in self.other_copies)}
        old_paths = {file.path for file in self.other_copies}
        new = (file for file in files if file.inode not in old_inodes)
        return any(self._has_needle(file) for file in new if file.path not in old_paths)

    def _has_right_data(self, file: NodeFile) -> bool:
        return self._has_needle(file) or self._checksum_in(file) == self._checksum

    def _has_needle(self, file: NodeFile) -> bool:
        needle = self._site.needle
        return needle is not None and bool(file.search([needle.data]))

    def _still_has_damage(self, file: NodeFile) -> bool:
        with file.opened() as fd:
            return any(
                os.pread(fd, len(change.before), change.offset) == change.after
                for change in self.changes
            )

    def _checksum_in(self, file: NodeFile) -> int:
        checksum = 0
        with file.opened() as fd:
            for offset in self._span[::CHUNK_BYTES]:
                size = min(CHUNK_BYTES, self._span.stop - offset)
                checksum = crc32(os.pread(fd, size, offset), checksum)
        return checksum


def _span_of(site: DamageSite, request: DamageFile) -> range:
    """Return the offsets that the first change affects."""
    start = site.offsets[0]
    size = site.file.status.st_size
    if request.kind == "truncate":
        return range(start, size)
    if request.kind == "zero":
        start -= start % request.block_bytes
    return range(start, min(size, start + max(request.block_bytes, CONTEXT_BYTES)))
