"""Decide whether the loss of a file is harm. This module does no I/O.

Theory of operation.
A file must survive unless there is evidence that it is disposable.
Some evidence is in its path, and some in the files after the trial.
The rest takes an experiment: one more orderly restart shows what the application reads back,
and what it deletes without a crash. A rule that needs this asks for it, and is then applied again.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby, islice

from straybit.chaos.history.own_data import FileFate, FolderChange, Place
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.fates import Aftermath, FilesBefore
from straybit_faults.disk.census_protocol import FileStatus
from straybit_faults.disk.conventions import Conventions, log_of

MAX_FOLDERS = 20
"""How many folders with the same ruling a trial's history lists at most."""
SAME_BYTES = "a new container makes the same bytes again"


@dataclass(frozen=True, kw_only=True)
class Ruling:
    """The decision whether a file that was lost in a trial was data or disposable, with the reason.

    At most one of the fields has a reason: `evidence` for data, `disposable`, or `why_unread` if
    that is unknown. Without any, nothing was lost.
    """

    evidence: str = ""
    disposable: str = ""
    why_unread: str = ""


NOT_MADE_AGAIN = Ruling(evidence="which nothing makes again")


@dataclass(frozen=True, kw_only=True)
class RestartTrace:
    """Which of some watched files a container has read and written during a clean restart."""

    unread: Collection[str] = ()
    written: Collection[str] = ()
    read_after_write: Collection[str] = ()
    weeded: Collection[str] = ()
    """The folders that have lost some files, and still have others."""
    why_blind: str = ""
    """Why the restart could not show which files were read."""


@dataclass(frozen=True)
class Question:
    """A request to restart a container, in order to see what it does with the `watched` files."""

    watched: Collection[str] = ()


@dataclass(frozen=True, kw_only=True)
class Disposal:
    """The rules that decide whether the files that a container has lost in a trial are harm.

    `list_now` lists its files after the trial.
    """

    before: FilesBefore
    after: Aftermath
    list_now: Callable[[], Census]
    must_keep: Callable[[str], bool]

    def find_fates(self) -> Iterator[tuple[str, FileFate]]:
        """Yield each file that a trial has changed or lost, and what became of it."""
        return self.before.find_fates(self.after)

    def rule(self, path: str, fate: FileFate, trace: RestartTrace | None) -> Ruling | Question:
        """Decide whether the loss or change of a file in a trial counts as harm.

        If that depends on which files a restart of the container uses, and `trace` does not tell
        yet, return a `Question` that asks for such a restart.
        """
        if fate is FileFate.REPRODUCED:
            convention = self._conventions.why_disposable(path)
            return Ruling(disposable=convention or SAME_BYTES)
        if fate is FileFate.CORRUPT and not self.before.is_restored:
            return Ruling(evidence="which nobody has written")
        if fate is FileFate.REBUILT and self._may_be_restored(path):
            return self._rule_on_written(path, trace)
        if self.must_keep(path):
            return Ruling(evidence="which `keep` names")
        if convention := self._conventions.why_disposable(path):
            return Ruling(disposable=convention)
        return self._rule_by_behaviour(path, fate, trace)

    def _rule_by_behaviour(
        self, path: str, fate: FileFate, trace: RestartTrace | None
    ) -> Ruling | Question:
        if fate is FileFate.CORRUPT:
            return Ruling(evidence="which the restore has changed")
        if fate is FileFate.REBUILT:
            return self._rule_on_rebuilt(path, trace)
        if self.before.was_discarded(path, self.after):
            return self._rule_on_discarded(path, trace)
        return self._rule_on_deleted(path, fate, trace)

    # -- the trial has taken its storage away ------------------------------------------------------

    def _rule_on_rebuilt(self, path: str, trace: RestartTrace | None) -> Ruling | Question:
        """Decide whether it is harm that a lost file was made again with different content."""
        if self.before.census.place_of(path) is Place.TMPFS:
            return Ruling(disposable="each start makes it again in a tmpfs")
        if trace is None:
            return Question([path])
        if trace.why_blind:
            return Ruling(why_unread=trace.why_blind)
        if path in trace.unread:
            return Ruling(disposable="it is made again, and no restart reads it")
        new = self.after.files[path]
        has_same_size = new is not None and new.size == self.before.census.files[path].size
        if has_same_size and path in trace.read_after_write:
            return Ruling(disposable="each start writes it, at the same size, and then reads it")
        return Ruling(evidence="which a restart reads back")

    def _rule_on_discarded(self, path: str, trace: RestartTrace | None) -> Ruling | Question:
        if parts := self._newer_parts_of_log(path):
            if trace is None:
                return Question(parts)
            if trace.why_blind:
                return Ruling(why_unread=trace.why_blind)
            if all(part in trace.unread for part in parts):
                return Ruling(disposable="an old part of a log that no restart reads")
        return NOT_MADE_AGAIN

    def _may_be_restored(self, path: str) -> bool:
        """Return whether a backup's restore has put any file back into a given file's volume."""
        return self.before.is_restored and self.before.census.point_of(path) in self._restored

    def _rule_on_written(self, path: str, trace: RestartTrace | None) -> Ruling | Question:
        """Decide whether it is harm that the application rewrote a file after a backup's restore.

        If the application's start only writes that file when it is missing, the backup lacked it.
        """
        if self._conventions.why_disposable(path):
            return Ruling()
        if trace is None:
            return Question([path])
        return Ruling() if path in trace.written else self._rule_on_rebuilt(path, trace)

    # -- its storage is still there ----------------------------------------------------------------

    def _rule_on_deleted(
        self, path: str, fate: FileFate, trace: RestartTrace | None
    ) -> Ruling | Question:
        if self._newer_parts_of_log(path):
            return Ruling(disposable="a log that was rotated")
        if self._was_renamed(path):
            return Ruling(disposable="it was moved")
        if fate is FileFate.MISSING:
            return Ruling() if path in self.before.new else self._rule_on_missing(path, trace)
        census, new = self.before.census, self.after.files[path]
        if path in self.before.new and new and new.written >= self.after.began:
            return Ruling()  # it has never been at rest, like the session of straybit's own login
        is_of_each_start = census.files[path].written >= census.started
        if is_of_each_start and new and new.written >= self.after.started > self.after.began:
            return self._rule_on_rebuilt(path, trace)
        return Ruling(evidence="which was at rest")

    def _rule_on_missing(self, path: str, trace: RestartTrace | None) -> Ruling | Question:
        collection = self.before.census.collection_of(path)
        if collection not in self._now.collections:
            return Ruling(evidence="and nothing else is left in its folder")
        housekeeping = Ruling(disposable="the application also deletes some there without a crash")
        if self._is_tidied_at_each_start(collection):
            return housekeeping
        if collection in self.before.weeded:
            return housekeeping
        if trace is None:
            return Question()
        if collection in trace.weeded:
            return housekeeping
        return Ruling(evidence="and nothing shows that to be housekeeping")

    # -- what the rules ask ------------------------------------------------------------------------

    def _was_renamed(self, path: str) -> bool:
        return self.before.census.files[path] in self._arrivals

    def _is_tidied_at_each_start(self, collection: str) -> bool:
        """Return whether files missing from a folder were deleted by the application's own start.

        That is assumed if no container has crashed, and the folder still has some of its old files.
        """
        return not self.after.had_crash and collection in self._with_old_files

    @cached_property
    def _conventions(self) -> Conventions:
        return Conventions(self.before.census.files)

    @cached_property
    def _now(self) -> Census:
        return self.list_now()

    @cached_property
    def _changed(self) -> dict[str, FileStatus]:
        old = self.before.census.files
        return {path: now for path, now in self._now.files.items() if old.get(path) != now}

    @cached_property
    def _arrivals(self) -> set[FileStatus]:
        """The sizes and times of the files that appeared or changed in a trial, to spot renames."""
        return set(self._changed.values())

    @cached_property
    def _logs(self) -> dict[tuple[str, str] | None, list[str]]:
        parts = defaultdict(list)
        for path in filter(log_of, self._changed):
            parts[log_of(path)].append(path)
        return parts

    def _newer_parts_of_log(self, path: str) -> list[str]:
        log = log_of(path)
        return [part for part in self._logs.get(log, ()) if part != path] if log else []

    @cached_property
    def _with_old_files(self) -> set[str]:
        census = self.before.census
        return census.collections_around(filter(self.after.files.get, census.files))

    @cached_property
    def _restored(self) -> set[str]:
        census, after = self.before.census, self.after
        older = (path for path, now in after.files.items() if now and now.written < after.started)
        points = set(map(census.point_of, [*older, *census.databases]))
        return points.difference(after.discarded)


def group_by_folder(
    census: Census,
    fates: Mapping[str, FileFate],
    rulings: Mapping[str, Ruling],
    is_new: Callable[[str], bool],
) -> tuple[FolderChange, ...]:
    """Group the files that a trial has lost by folder, by what became of them, and by the reason.

    The groups that are harm come first, and then the largest.
    """
    groups = defaultdict(list)
    for path, ruling in rulings.items():
        if ruling != Ruling():
            groups[census.folder_of(path, is_new), fates[path], ruling].append(path)
    changes = [
        FolderChange(
            folder=folder,
            place=census.place_of(min(paths)),
            fate=fate,
            count=len(paths),
            example=min(paths),
            evidence=ruling.evidence,
            disposable=ruling.disposable,
            why_unread=ruling.why_unread,
            is_recent=min(paths) not in census.files,
        )
        for (folder, fate, ruling), paths in groups.items()
    ]
    changes.sort(key=lambda one: (not one.evidence, one.disposable, -one.count, one.folder))
    alike = groupby(changes, key=lambda one: (not one.evidence, one.disposable))
    return tuple(change for _, group in alike for change in islice(group, MAX_FOLDERS))
