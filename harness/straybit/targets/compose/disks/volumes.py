"""The mounts of containers, and the volumes behind them. Functions raise VolumeRefusedError."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from straybit.backends.containers.containers import ONE_OFF
from straybit.backends.containers.details import ContainerDetails, ContainerSummary, Mount
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.backends.containers.owner import RUN
from straybit.targets.compose.containers.application import PROJECT
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.group import STARTED, ContainerGroup
from straybit.targets.compose.disks.agent import AGENT, VolumeRefusedError
from straybit_faults.disk.protocol import NodeMounts

_WILDCARD = re.compile(r"[*?\[]")


def keeps_creation_times(engine: Engine) -> bool:
    """Return whether the Docker engine keeps a volume's creation time (`CreatedAt`) unchanged.

    Only then does it tell a volume from an earlier one of the same name.
    Before Engine 23, whose API is 1.42, it changes with the volume's contents.
    """
    versions = engine.ask(lambda api: api.version(), "the engine's version cannot be read")
    api_version = tuple(map(int, versions["ApiVersion"].split(".")))
    return api_version >= (1, 42)


def users_of(engine: Engine, volumes: Collection[str]) -> list[ContainerSummary]:
    """Return the containers that mount one of the given volumes, except straybit's helpers."""
    users = []
    for summary in engine.containers():
        is_user = any(mount.name in volumes for mount in summary.mounts)
        if is_user and AGENT not in summary.labels:
            users.append(summary)
    return users


def mounts_of(container: ContainerDetails) -> NodeMounts:
    """Map each mount point of a container to its writable volume, or to None if it has none."""
    mounts: NodeMounts = dict.fromkeys(container.host_config.tmpfs)
    for mount in container.mounts:
        is_writable_volume = mount.type == "volume" and mount.is_writable
        mounts[mount.destination.rstrip("/")] = mount.name if is_writable_volume else None
    return mounts


def point_around(path: str, points: Iterable[str]) -> str:
    """Return the innermost of these mount points that contains a path, or an empty string."""
    return max(filter(PurePosixPath(path).is_relative_to, points), key=len, default="")


def volumes_in(*nodes: NodeMounts) -> set[str]:
    """Return the names of the volumes that these nodes can write to."""
    return {volume for mounts in nodes for volume in mounts.values() if volume}


@dataclass(frozen=True)
class ForeignMount:
    """A writable mount that is not an ordinary volume of the application, such as a bind mount."""

    container: str
    mount: Mount
    kind: str
    """What kind of mount this is, as in `a bind mount`."""

    @property
    def point(self) -> str:
        """The path at which a bind mount or other unusual mount appears in its container."""
        return self.mount.destination.rstrip("/")


def find_foreign_mounts(
    application: ContainerGroup, containers: Mapping[str, ContainerDetails]
) -> Iterator[ForeignMount]:
    """Yield the containers' writable mounts that are not ordinary volumes of the application.

    Bind mounts and external volumes are examples.
    """
    volumes = list_volumes(application.engine)
    for name, container in containers.items():
        for mount in container.mounts:
            if not mount.is_writable or mount.type == "tmpfs":
                continue
            if mount.type != "volume":
                kind = f"a {mount.type} mount"
            elif _has_subpath(container, mount.name):
                kind = "only a part of a volume"
            else:
                kind = _describe_foreign(volumes[mount.name], application)
            if kind:
                yield ForeignMount(name, mount, kind)


def _has_subpath(container: ContainerDetails, volume: str) -> bool:
    for mount in container.host_config.mounts:
        subpath = mount.volume_options.subpath
        if subpath and mount.source == volume and not mount.read_only:
            return True
    return False


def _describe_foreign(volume: Mapping[str, Any], application: ContainerGroup) -> str:
    """Return a phrase for an unusual volume, such as `an external volume`.

    Return "" for an ordinary volume of the application.
    """
    if volume["Driver"] != "local" or volume.get("Options"):
        return "a volume with a driver or options, and so may be a folder of the host or a share"
    if RUN in (volume.get("Labels") or {}):  # straybit has made it for a copy
        return ""
    declarations = (application.model.get("volumes") or {}).values()
    declared = [entry for entry in declarations if entry.get("name") == volume["Name"]]
    if not declared and ANONYMOUS_NAME.fullmatch(volume["Name"]):
        return ""
    # A volume keeps the project's label if the file declares it external later.
    is_external = any(entry.get("external") for entry in declared)
    if is_external or (volume.get("Labels") or {}).get(PROJECT) != application.project:
        return "an external volume"
    return ""


def refuse_other_users(engine: Engine, project: str, volumes: Collection[str]) -> None:
    """Raise VolumeRefusedError if a container outside the compose project uses these volumes."""
    for user in users_of(engine, volumes):
        labels = user.labels
        mounts = [mount for mount in user.mounts if mount.name in volumes]
        is_writing = user.state in STARTED and any(mount.is_writable for mount in mounts)
        # An image that compose has built passes the project's label on to any container.
        is_member = labels.get(PROJECT) == project and ONE_OFF in labels
        if not is_member or (labels[ONE_OFF] != "False" and is_writing):
            raise VolumeRefusedError(
                f"the volume {mounts[0].name} is also used by {user.name}, "
                f"which is no service of {project}. Remove that container first"
            )


def refuse_outside_path(mounts: NodeMounts, pattern: str) -> None:
    """Raise VolumeRefusedError if bit rot's file pattern is outside a node's writable volumes."""
    if ".." in PurePosixPath(pattern).parts:
        raise VolumeRefusedError(f"{pattern} may lead out of the volume. Write it without `..`")
    writable = [point for point, volume in mounts.items() if volume]
    beginning = _WILDCARD.split(pattern)[0]
    if not pattern.startswith("/") or any(point.startswith(beginning) for point in writable):
        return
    around = [point for point in mounts if f"{beginning}/".startswith(f"{point}/")]
    if not around:
        place = "the container's own layer"
    elif max(around, key=len) not in writable:
        place = "a read-only mount or a tmpfs"
    else:
        return
    raise VolumeRefusedError(f"{pattern} is in {place}. Choose a file in {' or '.join(writable)}")
