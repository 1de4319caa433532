"""The mounts in which a container differs from its compose file."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePosixPath

from straybit.backends.containers.details import ContainerDetails, Mount
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.targets.compose.copying.engine_paths import is_name_of
from straybit.targets.compose.copying.view.sockets import socket_points
from straybit.targets.compose.description.links import Model


def find_other_mounts(service: Model, model: Model, container: ContainerDetails) -> Iterator[Mount]:
    """Yield the mounts to which a container writes, and that the compose file no longer has."""
    if service.get("volumes_from"):
        return
    declared = {_path_in(entry["target"]): entry for entry in service.get("volumes") or ()}
    for mount in filter(_keeps_data, container.mounts):
        entry = declared.get(str(PurePosixPath(mount.destination)), {})
        if not (mount.destination in socket_points(service) or _leads_to(mount, entry, model)):
            yield mount


def _keeps_data(mount: Mount) -> bool:
    is_named_volume = mount.type == "volume" and not ANONYMOUS_NAME.fullmatch(mount.name)
    return mount.is_writable and (mount.type == "bind" or is_named_volume)


def _leads_to(mount: Mount, entry: Model, model: Model) -> bool:
    if entry.get("type") == "bind":
        return is_name_of(mount.source, _path_in(entry["source"]))
    volume = (model.get("volumes") or {}).get(entry.get("source"), {})
    return bool(volume.get("name") == mount.name)


def _path_in(as_printed: str) -> str:
    return str(PurePosixPath(as_printed.replace("$$", "$")))
