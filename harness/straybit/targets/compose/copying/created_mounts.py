"""The mounts that a container has, where its compose file has others by now."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

from straybit.backends.containers.details import ContainerDetails, Mount
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.containers.next_up import MountChange
from straybit.targets.compose.copying.engine_paths import is_name_of
from straybit.targets.compose.copying.view.sockets import socket_points
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mounts import list_granted_files

_ON_DISK = ("bind", "volume")


class VolumeKeys:
    """The volumes that a compose file declares, plus those that only its containers still mount."""

    def __init__(self, declared: Model) -> None:
        self.declared = dict(declared)

    def find(self, name: str) -> str:
        """Return the compose file's key for a Docker volume's name, or an empty string."""
        return next((key for key, one in self.declared.items() if one.get("name") == name), "")

    def declare(self, name: str) -> str:
        """Return the compose file's key for a Docker volume, and declare it if it has none."""
        key = self.find(name) or f"straybit-earlier-{len(self.declared)}"
        self.declared.setdefault(key, {"name": name, "external": True})
        return key


def mounts_as_created(
    service: Model, container: ContainerDetails, image: Model, volumes: VolumeKeys
) -> list[Model]:
    """Return the compose `volumes` entries that reproduce the mounts of a service's container.

    `image` is the `Config` of the container's image.
    """
    entries = list(service.get("volumes") or ())
    if service.get("volumes_from"):
        return entries
    mounts = {_path(one.destination): one for one in container.mounts}
    kept = [one for one in entries if _is_met(one, mounts.get(_unescaped(one["target"])), volumes)]

    explained = {_unescaped(entry["target"]) for entry in kept}
    explained.update(map(_path, [*socket_points(service), *list_granted_files(service)]))
    of_image = set(map(_path, image.get("Volumes") or ()))
    for point, mount in mounts.items():
        is_of_image = point in of_image and _is_anonymous(mount, volumes)
        if mount.type in _ON_DISK and point not in explained and not is_of_image:
            kept.append(_entry_of(mount, container, volumes))
    return kept


def list_changed_mounts(old: Model, new: Model, volumes: Model) -> Iterator[MountChange]:
    """Yield each mount that differs between an old and a new compose definition of a service.

    `volumes` has the top-level volume declarations of both.
    """
    old_entries, new_entries = _by_point(old), _by_point(new)
    for point in sorted(old_entries.keys() | new_entries.keys()):
        before, after = old_entries.get(point), new_entries.get(point)
        if before != after:
            yield MountChange(
                point=point, old=_describe(before, volumes), new=_describe(after, volumes)
            )


def _describe(entry: Model | None, volumes: Model) -> str:
    if entry is None:
        return ""
    if entry["type"] == "bind":
        return _unescaped(entry["source"])
    if entry["type"] != "volume":
        return f"a mount of the type {entry['type']}"
    key = entry.get("source")
    return f"the volume {volumes[key]['name']}" if key else "an anonymous volume"


def _by_point(service: Model) -> dict[str, Model]:
    return {_unescaped(entry["target"]): entry for entry in service.get("volumes") or ()}


def _is_met(entry: Model, mount: Mount | None, volumes: VolumeKeys) -> bool:
    """Return whether a container has the mount that an entry of its compose `volumes` asks for."""
    if _unescaped(entry["target"]) in socket_points({"volumes": [entry]}):
        return True
    if entry["type"] not in _ON_DISK:
        return mount is None or mount.type not in _ON_DISK
    if mount is None:
        return False
    if entry["type"] == "bind":
        return is_name_of(mount.source, _unescaped(entry["source"]))
    if not entry.get("source"):
        return _is_anonymous(mount, volumes)
    return bool(volumes.declared[entry["source"]].get("name") == mount.name)


def _is_anonymous(mount: Mount, volumes: VolumeKeys) -> bool:
    """Return whether a mount is an anonymous volume that the compose file does not name."""
    return bool(ANONYMOUS_NAME.fullmatch(mount.name)) and not volumes.find(mount.name)


def _entry_of(mount: Mount, container: ContainerDetails, volumes: VolumeKeys) -> Model:
    entry: dict[str, Any] = {"type": mount.type, "target": escape_dollars(mount.destination)}
    if not mount.is_writable:
        entry["read_only"] = True
    if mount.type == "bind":
        entry["source"] = escape_dollars(mount.source)
    elif not _is_anonymous(mount, volumes):
        entry["source"] = volumes.declare(mount.name)
    for requested in container.host_config.mounts:
        if requested.target == mount.destination and requested.volume_options.subpath:
            entry["volume"] = {"subpath": requested.volume_options.subpath}
    return entry


def _path(text: str) -> str:
    return str(PurePosixPath(text))


def _unescaped(as_printed: str) -> str:
    return _path(unescape_dollars(as_printed))
