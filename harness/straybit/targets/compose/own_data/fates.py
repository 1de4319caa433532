"""Decide what has become of each file that was at rest. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace

from straybit.chaos.history.own_data import FileFate, FolderChange, Place
from straybit.targets.compose.own_data.census import Census
from straybit_faults.disk.census_protocol import FileStatus

MAX_FOLDERS = 50


@dataclass(frozen=True, kw_only=True)
class Aftermath:
    """The same paths after a trial that `began` then. `discarded` are mount points.

    `started` is when the container last did.
    """

    files: Mapping[str, FileStatus | None]
    digests: Mapping[str, str | None]
    discarded: Collection[str]
    began: int
    started: int = 0


class FileHistory:
    """Learns which files of a container change by themselves, from one census to the next."""

    def __init__(self) -> None:
        self._last: Mapping[str, FileStatus] = {}
        self._restless: set[str] = set()

    def add(self, census: Census) -> RestingFiles:
        """Return those that are at rest."""
        earlier, self._last = self._last, census.files
        files = census.files.items()
        self._restless.update(path for path, now in files if earlier.get(path, now) != now)
        paths = [path for path in census.files if path not in self._restless]
        return RestingFiles(census, paths, earlier)


@dataclass(frozen=True)
class RestingFiles:
    """Some `paths` of a census. Those that are not in the `earlier` one may be temporary."""

    census: Census
    paths: Collection[str]
    earlier: Collection[str]
    is_restored: bool = False
    recent: Collection[str] = ()
    """The files that have appeared around a backup, which need only be back if a row names them."""

    def until_disaster(self, now: Census) -> RestingFiles:
        """Return those that are still the same, and that a restore will write anew."""
        census = self.census
        paths = [path for path in self.paths if now.files.get(path) == census.files[path]]
        new = now.files.keys() - census.files.keys()
        recent = sorted(path for path in new if now.point_of(path) in census.storages)
        return replace(self, paths=paths, earlier=set(paths), is_restored=True, recent=recent)

    def find_fates(self, after: Aftermath) -> dict[str, FileFate]:
        """Return those that are not as they were, unless the application has written them."""
        fates = ((path, self._fate_of(path, after)) for path in self.paths)
        missing = {path: FileFate.MISSING for path in self.recent if after.files[path] is None}
        return {path: fate for path, fate in fates if fate} | missing

    def _fate_of(self, path: str, after: Aftermath) -> FileFate | None:
        old, new = self.census.files[path], after.files[path]
        digests = self.census.digests.get(path), after.digests.get(path)
        if old == new:
            return FileFate.CORRUPT if all(digests) and digests[0] != digests[1] else None
        if self.census.point_of(path) in after.discarded:
            if new is not None and new.written >= after.began:
                return FileFate.REBUILT if self._is_old(path) else None
            is_in_image = all(digests) and digests[0] == digests[1]
            return None if is_in_image else FileFate.MISSING
        if new is None:
            return FileFate.MISSING
        if not new.size:
            return FileFate.EMPTIED
        return self._fate_of_other(path, new, after)

    def _fate_of_other(self, path: str, new: FileStatus, after: Aftermath) -> FileFate | None:
        """For a file with another size or time. A restore may give each one a new time."""
        old = self.census.files[path]
        if not self.is_restored:
            return FileFate.CORRUPT if new.written == old.written else None
        digests = self.census.digests.get(path), after.digests.get(path)
        if new.size == old.size and (digests[0] == digests[1] or not all(digests)):
            return None
        return FileFate.REBUILT if new.written >= after.started else FileFate.CORRUPT

    def _is_old(self, path: str) -> bool:
        """A start of its container has left it alone."""
        return self.census.files[path].written < self.census.started

    def prove_alone(self, fates: Mapping[str, FileFate], after: Aftermath) -> dict[str, str]:
        """Return the evidence for each file whose fate is harm, whatever the file is."""
        if self.is_restored:
            return self._prove_by_empty_volumes(fates, after)
        evidence = {}
        for path, fate in fates.items():
            is_in_volume = self.census.place_of(path) in (Place.MOUNT, Place.ANONYMOUS)
            if fate is FileFate.CORRUPT and self._is_old(path):  # a mapped file keeps its time
                evidence[path] = "which nobody has written"
            elif fate is FileFate.EMPTIED and is_in_volume and self._is_old(path):
                evidence[path] = "which was at rest"
        return evidence

    def _prove_by_empty_volumes(
        self, fates: Mapping[str, FileFate], after: Aftermath
    ) -> dict[str, str]:
        """A start fills a volume of logs, caches or code again."""
        census = self.census
        filled = {census.point_of(path) for path, status in after.files.items() if status}
        return {
            path: "and nothing else of that volume is back"
            for path in fates
            if path in census.files and census.point_of(path) not in filled
            if census.place_of(path) in (Place.MOUNT, Place.ANONYMOUS) and self._is_old(path)
        }

    def group(
        self,
        fates: Mapping[str, FileFate],
        evidence: Mapping[str, str],
        is_new: Callable[[str], bool],
    ) -> tuple[FolderChange, ...]:
        """Return a change for each folder and fate: those with evidence first, then the largest."""
        census = self.census
        groups = defaultdict(list)
        for path, fate in fates.items():
            was_deleted = fate is FileFate.MISSING and census.place_of(path) is Place.MOUNT
            is_passing = path not in census.files or (was_deleted and path not in self.earlier)
            if path in evidence or not is_passing:
                groups[census.folder_of(path, is_new), fate].append(path)
        changes = []
        for (folder, fate), paths in groups.items():
            example = min(
                paths, key=lambda one: (one not in evidence, one not in census.files, one)
            )
            changes.append(
                FolderChange(
                    folder=folder,
                    place=census.place_of(example),
                    fate=fate,
                    count=len(paths),
                    example=example,
                    evidence=evidence.get(example, ""),
                    is_recent=example not in census.files,
                )
            )
        changes.sort(key=lambda one: (not one.evidence, -one.count, one.folder))
        return tuple(changes[:MAX_FOLDERS])
