"""Look for the stores, the SQLite files and the folders with files in a copy."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import Place
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.data_folders import ROOT, folder_pattern
from straybit.targets.compose.disks.layer import read_layer
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.own_data.census import LAYER, Census
from straybit.targets.compose.own_data.mentions import FileNames
from straybit.targets.compose.system.host import ComposeHost


def with_data_places(
    seen: SeenApplication, host: ComposeHost, texts: Iterable[str]
) -> SeenApplication:
    """`texts` are those in the rows of its stores. Raises BackendError."""
    services = host.services
    names = sorted(services.names, key=lambda name: not services.known_store(name))
    results = host.own_data.take_censuses(names)
    censuses = {name: one for name, one in results.items() if isinstance(one, Census)}
    databases = [(name, path) for name, one in censuses.items() for path in one.databases]
    rows = [*texts, *host.own_data.read_texts_in(databases)]
    places: list[DataPlace] = []
    for name, census in censuses.items():
        if services.known_store(name):
            places += _find_store(services, name, census)
        else:
            places += _find_databases(name, census)
            places += _find_folders(services, name, census, rows)
    places.sort(key=lambda one: (one.survives, not one.is_data, -one.size))
    gaps = [
        f"The files of {name} could not be listed: {reason}."
        for name, reason in results.items()
        if isinstance(reason, str)
    ]
    return replace(seen, data_places=places, gaps=gaps)


def _find_store(services: ComposeServices, name: str, census: Census) -> Iterator[DataPlace]:
    """Without a file that marks its folder, each mount counts."""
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


def _find_folders(
    services: ComposeServices, name: str, census: Census, rows: Sequence[str]
) -> Iterator[DataPlace]:
    by_folder = defaultdict(list)
    if any(census.point_of(path) == LAYER for path in census.files):
        added = read_layer(services.application.engine, services.id_of(name), skip=()).added
    else:
        added = ()
    for path in census.files:
        by_folder[census.point_of(path) or census.folder_of(path, added.__contains__)].append(path)

    lasting = {path for path in census.files if census.place_of(path) is Place.MOUNT}
    named = FileNames(lasting, ()).find_in(rows)
    named |= FileNames(census.files.keys() - lasting, lasting).find_in(rows)
    for folder, paths in by_folder.items():
        place = census.place_of(paths[0])
        # What a start has made, a new container makes again.
        old = (path for path in paths if census.files[path].written < census.started)
        yield DataPlace(
            service=service_of(name),
            kind="folder",
            path=folder,
            place=place,
            files=len(paths),
            size=sum(census.files[path].size for path in paths),
            is_data=not named.isdisjoint(paths if place is Place.TMPFS else old),
        )
