"""What has become of each file of a container. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace

from straybit.chaos.history.own_data import FileFate
from straybit.targets.compose.own_data.census import Census
from straybit_faults.disk.census_protocol import FileStatus


@dataclass(frozen=True, kw_only=True)
class Aftermath:
    """The state of a container's files after a trial, for comparison with an earlier listing.

    The trial `began`, and the container last `started`, at these times. `discarded` are the mount
    points whose storage is gone.
    """

    files: Mapping[str, FileStatus | None]
    digests: Mapping[str, str | None]
    discarded: Collection[str]
    began: int
    started: int = 0
    had_crash: bool = False
    """Whether any container of the application was killed."""


class FileHistory:
    """Learns which files of a container change without a fault, from successive listings."""

    def __init__(self) -> None:
        self._last: Census | None = None
        self._restless: set[str] = set()
        self._weeded: set[str] = set()

    def add(self, census: Census) -> FilesBefore:
        """Add a listing to the history of a container's files; return it with the files at rest."""
        last, self._last = self._last or census, census
        changed = (path for path, now in census.files.items() if last.files.get(path, now) != now)
        self._restless.update(changed)
        if last.started == census.started:
            self._weeded |= last.find_weeded(census)
        return FilesBefore(
            census=census,
            resting=census.files.keys() - self._restless,
            new=census.files.keys() - last.files.keys(),
            weeded=frozenset(self._weeded),
        )


@dataclass(frozen=True, kw_only=True)
class FilesBefore:
    """The listing of a container's files before a trial, and which of them are at rest."""

    census: Census
    resting: Collection[str]
    new: Collection[str] = ()
    """The files that straybit's own traffic has made since the previous listing."""
    weeded: Collection[str] = ()
    """The folders from which the application has deleted some files without a fault."""
    is_restored: bool = False
    recent: Collection[str] = ()
    """The files that are new since the backup's test began; they only count if a row names them."""

    def until_disaster(self, now: Census) -> FilesBefore:
        """Return a container's file listing, limited to the files that a restore must bring back.

        Those are the files that are unchanged in `now`, a second listing from just before the test
        of a backup destroys them.
        """
        census = self.census
        resting = {path for path in self.resting if now.files.get(path) == census.files[path]}
        new = now.files.keys() - census.files.keys()
        recent = sorted(path for path in new if now.point_of(path) in census.storages)
        return replace(self, resting=resting, is_restored=True, recent=recent)

    def was_discarded(self, path: str, after: Aftermath) -> bool:
        """Return whether a trial has discarded the whole volume or container that held a file."""
        return self.is_restored or self.census.point_of(path) in after.discarded

    def find_fates(self, after: Aftermath) -> Iterator[tuple[str, FileFate]]:
        """Yield each file of a container that a trial has changed or lost, and what became of it.

        A file that the application has only written to is left out.
        """
        for path in self.census.files:
            is_owed = path in self.resting or self.census.point_of(path) in after.discarded
            if is_owed and (fate := self._fate_of(path, after)):
                yield path, fate

    def _fate_of(self, path: str, after: Aftermath) -> FileFate | None:
        old, new = self.census.files[path], after.files[path]
        if new is None:
            return FileFate.MISSING
        digests = self.census.digests.get(path), after.digests.get(path)
        is_same = old.size == new.size and (digests[0] == digests[1] or not all(digests))
        if old.written != new.written and self.was_discarded(path, after):
            return self._fate_of_successor(new, after, is_same=is_same)
        if not new.size:
            return FileFate.EMPTIED
        is_damaged = old.written == new.written and not is_same and self._is_old(path)
        return FileFate.CORRUPT if is_damaged else None

    def _fate_of_successor(
        self, new: FileStatus, after: Aftermath, *, is_same: bool
    ) -> FileFate | None:
        """Return whether a file was recreated unchanged or changed after its storage was discarded.

        If the application has not written it, it comes from a restored backup, or from the image.
        Return None if a restore has brought it back intact.
        """
        if self.is_restored:
            if is_same:
                return None
            return FileFate.REBUILT if new.written >= after.started else FileFate.CORRUPT
        if is_same:
            return FileFate.REPRODUCED
        return FileFate.REBUILT if new.written >= after.began else FileFate.MISSING

    def _is_old(self, path: str) -> bool:
        """Return whether a file was last written before its container started.

        A process may have memory-mapped any other file, and so may change its bytes without
        changing its time.
        """
        return self.census.files[path].written < self.census.started
