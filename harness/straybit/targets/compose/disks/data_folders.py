"""Find the folders outside all mounts in which a known store keeps its data."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.volumes import mounts_of

ROOT = "/"


@dataclass(frozen=True, order=True)
class DataFolder:
    """A store's data folder that is in no volume, and where to mount a volume to keep it.

    `point` is that mount point. It cannot be the root directory, `ROOT`.
    """

    path: str
    point: str


def folder_pattern(store: KnownStore | None) -> str:
    """Return a regex that extracts a known store's data folder from the path of a file in it.

    Return "" if straybit does not know how to recognise that folder.
    """
    if store is None or not store.data_marker:
        return ""
    return f".*?(?=/(?:{store.data_marker})(?:/|$))"


def list_unmounted(
    services: ComposeServices, names: Iterable[str], save_points: Mapping[str, str]
) -> dict[str, list[DataFolder]]:
    """Return, by container, the folders in which a store keeps data outside all mounts."""
    engine = services.application.engine
    by_container = {}
    for name in names:
        container, store = services.details[name], services.known_store(name)
        save_point = save_points.get(name, "")
        if folders := find_unmounted(engine, container, store, save_point=save_point):
            by_container[name] = folders
    return by_container


def find_unmounted(
    engine: Engine, container: ContainerDetails, store: KnownStore | None, *, save_point: str = ""
) -> list[DataFolder]:
    """Return a store's data folders that are in its container's writable layer, not in a volume.

    For the `save_point`, see `DrivenStore.save_points`. Raises EngineError.
    """
    if not (pattern := folder_pattern(store)):
        return []
    mounts = mounts_of(container)
    layer = read_layer(engine, container.id, skip=mounts)
    matches = filter(None, map(re.compile(pattern).match, layer.files))
    paths = {match[0] or ROOT for match in matches}
    if save_point and save_point not in mounts:
        paths.add(save_point)
    is_root = container.config.starts_as_root
    return sorted(DataFolder(one, choose_point(one, layer.added, is_root=is_root)) for one in paths)


def choose_point(folder: str, added: Collection[str], *, is_root: bool) -> str:
    """Choose where to mount a new volume for a data folder, so that the server can write there.

    A volume gets the owner of the image's folder. If the image has none, it belongs to root.
    """
    path = PurePosixPath(folder)
    new_folders = [one for one in (path, *path.parents) if str(one) in added]
    if not new_folders:
        return folder
    outermost = new_folders[-1]
    return str(outermost if is_root else outermost.parent)
