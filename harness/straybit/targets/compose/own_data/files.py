"""Compare the files of one container before and after a trial."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from functools import cache, partial
from posixpath import dirname
from typing import NamedTuple

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.chaos.history.own_data import FileCheck, FileFate, OwnDataCheck, Place
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit.targets.compose.own_data.census import LAYER, Census
from straybit.targets.compose.own_data.disposal import (
    MAX_FOLDERS,
    NOT_MADE_AGAIN,
    Disposal,
    Question,
    RestartTrace,
    Ruling,
    group_by_folder,
)
from straybit.targets.compose.own_data.fates import Aftermath, FilesBefore
from straybit.targets.compose.own_data.mentions import FileNames
from straybit.targets.compose.own_data.reader import MAX_FILES, FileReader, list_storages
from straybit.targets.compose.own_data.restart import RestartExperiment

MAX_REBUILD_S = 120.0
"""How long straybit waits for a busy new container to make its lost files again."""

NewDisposal = Callable[..., Disposal]
"""A function that creates the rules for which lost files are harm, with `Disposal`'s arguments."""


def find_discarded(services: ComposeServices, census: Census, now: ContainerDetails) -> set[str]:
    """Return the mount points whose storage a container has lost since its files were listed.

    Raises EngineError.
    """
    storages = list_storages(services, now)
    return {point for point, storage in census.storages.items() if storages.get(point) != storage}


class Judgement(NamedTuple):
    """What became of each file that a container has lost in a trial, and whether that is harm.

    `new_folders` are the folders that the container's image lacks.
    """

    fates: dict[str, FileFate]
    rulings: dict[str, Ruling]
    new_folders: set[str]


@dataclass(kw_only=True, eq=False)
class FileWatch:
    """Compares the files of one container before and after a trial; implements `DataWatch`.

    Without `before`, the files could not be listed, and `why_unread` has the reason.
    """

    store: str
    services: ComposeServices
    before: FilesBefore | None
    why_unread: str = ""
    callers: Mapping[str, CallerSettings]
    open_reader: Callable[[], AbstractContextManager[FileReader]]
    read_rows: Callable[[], Iterable[str]]
    take_census: Callable[[], Census | str]
    _began: float = field(init=False)

    def __post_init__(self) -> None:
        self._began = self.services.clock.unix_now()

    @property
    def _settings(self) -> OwnDataSettings:
        return self.services.description.own_data.get(service_of(self.store), OwnDataSettings())

    @property
    def experiment(self) -> RestartExperiment:
        """An experiment that restarts the container, to see which of its files it needs."""
        return RestartExperiment(
            services=self.services,
            name=self.store,
            callers=self.callers,
            open_reader=self.open_reader,
        )

    def keep_resting(self) -> None:
        """List a container's files again, just before the test of a backup destroys them.

        The restore then only has to bring back the files that have not changed since the first
        listing.
        """
        if self.before is None:
            return
        now = self.take_census()
        if isinstance(now, Census):
            self.before = self.before.until_disaster(now)
        else:
            self.before, self.why_unread = None, now

    def inspect_empty(self) -> int:
        """Return 0, as a container's files are not inspected between their erasure and restore.

        Only a store is started empty in the test of a backup, to count the tables that have lost
        data.
        """
        return 0

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """List a container's files again, and return what it has lost since before the trial."""
        return self.compare_by(Disposal)

    def compare_by(self, new_disposal: NewDisposal, *, now: Census | None = None) -> OwnDataCheck:
        """Compare a container's files with their listing before a trial, and report what was lost.

        `new_disposal` creates the rules that decide which losses are harm. `now` is a listing of
        the container's present mounts.
        """
        files = FileCheck(why_unread=self.why_unread)
        omissions: tuple[str, ...] = ()
        if (before := self.before) is not None:
            if not before.census.is_complete:
                omissions = (f"it lists up to {MAX_FILES:,}, and none whose name is not UTF-8",)
            try:
                files = self._summarize(before, self.judge(before, new_disposal, now=now))
            except BackendError as error:
                files = FileCheck(why_unread=str(error))
        if exempt := self._settings.exempt:
            omissions += (f"`exempt` leaves out {', '.join(exempt)}",)
        return OwnDataCheck(
            store=self.store,
            item="file",
            service=service_of(self.store),
            files=files,
            omissions=omissions,
        )

    def _summarize(self, before: FilesBefore, judgement: Judgement) -> FileCheck:
        census = before.census
        fates, rulings, new_folders = judgement
        used = set(map(census.point_of, census.all_files))
        lasting = [point for point, one in census.storages.items() if one.place is Place.MOUNT]
        moved = [path for path, fate in fates.items() if fate is FileFate.MOVED]
        vacated = {census.folder_of(path, new_folders.__contains__) for path in moved}
        mounted = {path for path in census.files if census.place_of(path) is Place.MOUNT}
        return FileCheck(
            at_rest=len(before.resting),
            in_mounts=len(mounted.intersection(before.resting)),
            changing_in_mounts=len(mounted.difference(before.resting)),
            hashed=sum(bool(census.digests.get(path)) for path in before.resting),
            folders=group_by_folder(census, fates, rulings, new_folders.__contains__),
            unused_points=tuple(point for point in lasting if point not in used),
            moved=len(moved),
            vacated=tuple(sorted(vacated)[:MAX_FOLDERS]),
        )

    def judge(
        self,
        before: FilesBefore,
        new_disposal: NewDisposal = Disposal,
        *,
        now: Census | None = None,
    ) -> Judgement:
        """Compare a container's files with those before a trial; decide which losses are harm.

        Raises BackendError.
        """
        census = before.census
        with self.open_reader() as reader:
            look = partial(self._look, before, reader, new_disposal, now)
            disposal, fates = self._look_until_settled(look, reader)
            answers = {path: disposal.rule(path, fate, None) for path, fate in fates.items()}
            questions = {path: one for path, one in answers.items() if isinstance(one, Question)}
            latest = disposal.list_now() if questions else census
            in_layer = [path for path in fates if census.point_of(path) == LAYER]
            new_folders = self._find_new_folders(in_layer, reader)
        named = self._find_named(before, disposal.after)

        if questions:
            trace = self._restart(latest, questions.values(), disposal.after)
            answers |= {path: disposal.rule(path, fates[path], trace) for path in questions}
        rulings = {path: one for path, one in answers.items() if isinstance(one, Ruling)}
        fates |= dict.fromkeys(named, FileFate.MISSING)
        rulings |= dict.fromkeys(named, Ruling(evidence="which a row names"))
        return Judgement(fates, rulings, new_folders)

    def _look_until_settled(
        self, look: Callable[[], Disposal], reader: FileReader
    ) -> tuple[Disposal, dict[str, FileFate]]:
        """Wait until a new container has stopped recreating the files that it lost in a trial.

        It may still be making them when it begins to answer. Return the rules that decide which
        losses are harm, and what became of each file.
        """
        deadline = LIVE.now() + MAX_REBUILD_S
        while True:
            disposal = look()
            before, after = disposal.before, disposal.after
            fates = dict(disposal.find_fates())
            lacking = [
                path
                for path, fate in fates.items()
                if after.files[path] is None and before.was_discarded(path, after)
                if disposal.rule(path, fate, None) == NOT_MADE_AGAIN
            ]
            if not lacking or LIVE.now() > deadline:
                return disposal, fates
            if not self.experiment.await_rest(deadline, partial(_has_any, reader, lacking)):
                return disposal, fates

    def _look(
        self,
        before: FilesBefore,
        reader: FileReader,
        new_disposal: NewDisposal,
        known: Census | None,
    ) -> Disposal:
        census, services = before.census, self.services
        details = services.inspect(self.store)
        files = reader.inspect([*census.files, *before.recent])
        same_size = (path for path, now in files.items() if now and census.has_size(path, now.size))
        since = services.clock.from_unix(self._began)
        outages = services.last_outages.values()
        after = Aftermath(
            files=files,
            digests=reader.hash(list(filter(census.digests.get, same_size))),
            discarded=find_discarded(services, census, details),
            began=int(self._began * 1e9),
            started=int(details.state.started_unix * 1e9),
            had_crash=any(one.was_killed and one.began >= since for one in outages),
        )
        take_census = partial(reader.take_census, census.storages, census.exempt)
        return new_disposal(
            before=before,
            after=after,
            list_now=cache(lambda: known or take_census()),
            must_keep=self._settings.must_keep,
        )

    def _restart(
        self, now: Census, questions: Iterable[Question], after: Aftermath
    ) -> RestartTrace:
        """Restart a container to see whether it reads or writes the files that a trial changed.

        A container that the trial has left running is not restarted, since its start cannot have
        deleted anything.
        """
        if after.started < after.began:
            return RestartTrace()
        return self.experiment.run(now, {path for one in questions for path in one.watched})

    def _find_new_folders(self, paths: Collection[str], reader: FileReader) -> set[str]:
        if not paths:
            return set()
        services = self.services
        layer = read_layer(services.application.engine, services.id_of(self.store), skip=())
        folders = reader.inspect(_folders_above(paths))
        return {folder for folder, status in folders.items() if status is None}.union(layer.added)

    def _find_named(self, before: FilesBefore, after: Aftermath) -> set[str]:
        """Return the files, such as uploads, that restored rows refer to but the backup lacks.

        Only files that have appeared around the time of the backup count.
        """
        if missing := [path for path in before.recent if after.files[path] is None]:
            names = FileNames(missing, [*before.census.files, *before.recent])
            return names.find_in(self.read_rows())
        return set()


def _has_any(reader: FileReader, paths: Collection[str]) -> bool:
    return any(reader.inspect(paths).values())


def _folders_above(paths: Iterable[str]) -> set[str]:
    folders: set[str] = set()
    for path in paths:
        folder = dirname(path)
        while folder not in folders and folder != "/":
            folders.add(folder)
            folder = dirname(folder)
    return folders
