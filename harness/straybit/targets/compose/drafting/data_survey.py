"""Look for the stores, the SQLite files and the folders with files in a copy.

Files that no volume keeps are judged as in a test: their service gets a new container.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from statistics import mode

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import Place
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import CallerSettings
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.disks.data_folders import ROOT, folder_pattern
from straybit.targets.compose.drafting.backup_jobs import find_backup_jobs
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.own_data.census import LAYER, Census
from straybit.targets.compose.own_data.disposal import SAME_BYTES, Ruling
from straybit.targets.compose.own_data.files import Judgement
from straybit.targets.compose.system.host import ComposeHost
from straybit_faults.disk.conventions import Conventions


def with_data_places(seen: SeenApplication, host: ComposeHost, disks: CopyDisks) -> SeenApplication:
    """Return the findings of `init`, plus the folders and files that hold the application's data.

    Raises BackendError.
    """
    services = host.services
    jobs = find_backup_jobs(services.application.model)
    # A shared volume counts for the first of its containers.
    names = sorted(
        services.names, key=lambda name: (not services.known_store(name), service_of(name) in jobs)
    )
    results = host.own_data.take_censuses(names)
    censuses = {name: one for name, one in results.items() if isinstance(one, Census)}
    places: list[DataPlace] = []
    survey = _FolderSurvey(host, disks, _callers_of(seen))
    for name, census in censuses.items():
        if services.known_store(name):
            places += _find_store(services, name, census)
        else:
            places += _find_databases(name, census)
            places += survey.find_folders(name, census)
    places.sort(key=lambda one: (one.survives, not one.is_data, -one.size))
    gaps = [
        f"The files of {name} could not be listed: {reason}."
        for name, reason in results.items()
        if isinstance(reason, str)
    ]
    return replace(seen, data_places=places, gaps=gaps)


def _find_store(services: ComposeServices, name: str, census: Census) -> Iterator[DataPlace]:
    """Yield the folders in which a store's container keeps its data.

    They are recognised by a file that is typical of the store. Without such a file, each mount
    counts.
    """
    pattern = folder_pattern(services.known_store(name))
    matches = filter(None, map(re.compile(pattern).match, census.all_files)) if pattern else ()
    marked = {match[0] for match in matches}
    for folder in sorted(marked or census.storages.keys() - {LAYER}):
        files = census.all_files.items()
        sizes = [status.size for path, status in files if path.startswith(f"{folder}/")]
        yield DataPlace(
            service=service_of(name),
            kind="store",
            path=folder or ROOT,
            place=census.place_of(folder),
            files=len(sizes),
            size=sum(sizes),
            is_data=bool(marked),
            point=census.point_of(folder),
        )


def _find_databases(name: str, census: Census) -> Iterator[DataPlace]:
    for path in census.databases:
        yield DataPlace(
            service=service_of(name),
            kind="sqlite",
            path=path,
            place=census.place_of(path),
            files=1,
            size=census.size_of_database(path),
        )


def _callers_of(seen: SeenApplication) -> dict[str, CallerSettings]:
    drafted = {
        service: CallerSettings(get=tuple(one.pages), ports=tuple(one.ports))
        for service, one in seen.callers.items()
    }
    return drafted | seen.description.callers


@dataclass
class _FolderSurvey:
    host: ComposeHost
    disks: CopyDisks
    callers: Mapping[str, CallerSettings]

    def find_folders(self, name: str, census: Census) -> Iterator[DataPlace]:
        """Yield each folder in which a container has written files, with their number and size.

        Disposable files, such as caches, are only counted if the folder has no data.
        """
        reasons, new_folders = self._explain_disposable(name, census)
        if not new_folders and any(census.point_of(path) == LAYER for path in census.files):
            services = self.host.services
            with suppress(BackendError):  # it may have failed to get a new container
                layer = read_layer(services.application.engine, services.id_of(name), skip=())
                new_folders = set(layer.added)

        by_folder = defaultdict(list)
        for path in census.files:
            folder = census.point_of(path) or census.folder_of(path, new_folders.__contains__)
            by_folder[folder].append(path)
        for folder, paths in by_folder.items():
            data = [path for path in paths if not reasons[path]]
            yield DataPlace(
                service=service_of(name),
                kind="folder",
                path=folder,
                place=census.place_of(paths[0]),
                files=len(data or paths),
                size=sum(census.files[path].size for path in data or paths),
                is_data=bool(data),
                why_disposable="" if data else mode(reasons[path] for path in paths),
                is_single_file=paths == [folder],
            )

    def _explain_disposable(self, name: str, census: Census) -> tuple[dict[str, str], set[str]]:
        """Return for each file of a container why it may be lost without harm, or "" if it is data.

        Also return the container's folders that are known not to come from its image.
        """
        new_folders: set[str] = set()
        conventions = Conventions(census.files)
        reasons = {path: conventions.why_disposable(path) for path in census.files}
        unkept = (path for path in census.files if census.place_of(path) is not Place.MOUNT)
        if at_risk := [path for path in unkept if not reasons[path]]:
            with suppress(BackendError):  # without evidence, they are data
                _, rulings, new_folders = self._judge_new_container(name, census)
                for path in at_risk:
                    reasons[path] = rulings.get(path, Ruling(disposable=SAME_BYTES)).disposable
        return reasons, new_folders

    def _judge_new_container(self, name: str, census: Census) -> Judgement:
        own_data, services = self.host.own_data, self.host.services
        with own_data.open_reader(name) as reader:
            census = reader.add_digests(census)
        watch = own_data.watch_files(name, census, self.callers)
        assert services.copy is not None
        assert watch.before is not None

        compose = ComposeCommands(
            services, services.copy, guardian=self.disks.guardian, with_jobs=False
        )
        self.disks.prepare_new_containers()
        with compose.stopping([name]):
            compose.remove(name)
        compose.create([name])
        compose.up([name])
        watch.experiment.await_work()
        return watch.judge(watch.before)
