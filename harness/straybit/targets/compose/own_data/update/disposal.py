"""Decide what an update has done to the files of one container. This module does no I/O.

A file is kept if its bytes are anywhere. Unlike a restart, an update gets no benefit of the doubt
for deleting some files of a folder, and it may replace the files that its old image had brought.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from posixpath import basename

from straybit.chaos.history.own_data import FileFate, Place
from straybit.targets.compose.own_data.disposal import Disposal, Question, RestartTrace, Ruling
from straybit_faults.disk.conventions import log_of

_ADDED_BY_BUNDLER = re.compile(r"[.-][\da-f]{8,}(?=\.[^/]+$)|\.(gz|br)$")
"""The parts that a bundler adds to a file's name: a hash, or the ending of a compressed copy."""
_ASSET = re.compile(r"\.(m?js|css|map)$")
_MANIFEST = re.compile(r"staticfiles\.json|\.sprockets-manifest.*\.json|\.?manifest\.json")


@dataclass(frozen=True, kw_only=True)
class UpdateDisposal(Disposal):
    """The rules that decide whether it is harm that an application's new version changed files.

    `whereabouts` says for each content hash where such a file is stored after the update. Of
    several places, it has the most lasting one.
    """

    whereabouts: Mapping[str, Place]

    def find_fates(self) -> Iterator[tuple[str, FileFate]]:
        """Yield each file that an application's update changed or lost, and what became of it.

        A file counts as `MOVED` if its bytes are now somewhere else.
        """
        fates = dict.fromkeys(filter(self._was_rewritten, self.before.resting), FileFate.REWRITTEN)
        fates.update(super().find_fates())
        for path, fate in fates.items():
            is_elsewhere = fate is not FileFate.REPRODUCED and self._is_kept_elsewhere(path)
            yield path, FileFate.MOVED if is_elsewhere else fate

    def rule(self, path: str, fate: FileFate, trace: RestartTrace | None) -> Ruling | Question:
        """Decide whether it is harm that an application's new version lost or changed a file.

        If that depends on which files a restart of the container uses, and `trace` does not tell
        yet, return a `Question` that asks for such a restart.
        """
        if fate is FileFate.MOVED:
            return Ruling()
        if self._is_of_program(path) and not self.must_keep(path):
            return Ruling(disposable="it came with the old image")
        if fate is FileFate.REWRITTEN:
            return self._rule_on_rewritten(path, trace)
        ruling = super().rule(path, fate, trace)
        if isinstance(ruling, Ruling) and ruling.evidence and (place := self._find_place(path)):
            return Ruling(evidence=f"whose bytes are now only {place}")
        return ruling

    def _find_place(self, path: str) -> Place | None:
        return self.whereabouts.get(self.before.census.digests.get(path) or "")

    def _is_kept_elsewhere(self, path: str) -> bool:
        """Return whether the application's update has moved a file to equally durable storage.

        A file from a volume must be in one again. Without a content hash, only a file with the same
        name and size counts.
        """
        census = self.before.census
        if not census.digests.get(path):
            return (basename(path), census.files[path].size) in self._arrivals_by_name
        place = self._find_place(path)
        return place is Place.MOUNT or (bool(place) and census.place_of(path) is not Place.MOUNT)

    def _was_rewritten(self, path: str) -> bool:
        census, new = self.before.census, self.after.files[path]
        if new is None or new == census.files[path] or self.before.was_discarded(path, self.after):
            return False
        has_same_size = new.size == census.files[path].size
        return not has_same_size or census.digests.get(path) != self.after.digests.get(path)

    def _rule_on_rewritten(self, path: str, trace: RestartTrace | None) -> Ruling | Question:
        """Decide whether it is harm that an application's update has changed a file's content.

        A file that each start rewrites is disposable, unless it has shrunk to less than half.
        """
        old, new = self.before.census.files[path], self.after.files[path]
        is_disposable = log_of(path) or self._conventions.why_disposable(path)
        if is_disposable and not self.must_keep(path):
            return Ruling()
        if new is not None and 2 * new.size >= old.size:
            if trace is None:
                return Question([path])
            if path in trace.written:
                return Ruling(disposable="each start writes it")
        return Ruling(why_unread="straybit does not know its format")

    def _is_of_program(self, path: str) -> bool:
        """Return whether a file is part of the program, and so may be replaced by a new version.

        Such a file was copied from the old image, or is a bundled web asset.
        """
        shipped = self.before.census.shipped
        source = _ADDED_BY_BUNDLER.sub("", path)
        if path in shipped or source in shipped:
            return True
        if source != path and _ASSET.search(source) and source in self._new_sources:
            return True
        return bool(_MANIFEST.fullmatch(basename(path))) and self._is_above_shipped(path)

    def _is_above_shipped(self, path: str) -> bool:
        folder = path.removesuffix(basename(path))
        return any(other.startswith(folder) for other in self.before.census.shipped)

    @cached_property
    def _new_sources(self) -> set[str]:
        return {_ADDED_BY_BUNDLER.sub("", path) for path in self._changed}

    @cached_property
    def _arrivals_by_name(self) -> set[tuple[str, int]]:
        return {(basename(path), status.size) for path, status in self._changed.items()}

    def _was_renamed(self, path: str) -> bool:
        """Return whether the application's update has renamed a file whose content was not hashed.

        This goes by size and time, which many files may share, so a hash is better evidence.
        """
        return not self.before.census.digests.get(path) and super()._was_renamed(path)

    def _is_tidied_at_each_start(self, collection: str) -> bool:
        """Return False, as files lost in an application's update never count as routine cleanup.

        A migration has deleted them, unless another restart shows otherwise.
        """
        return False
