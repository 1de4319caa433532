"""The remedy for data that a new container does not get. This module does no I/O.

It moves nothing if it can: an anonymous volume gets a name, and a host keeps its present one.
Files that are in no volume are moved by the steps of `saving_steps.py`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Sequence

from straybit.causes.changes import CarryFolder, HostName, NamedVolume, free_name, list_additions
from straybit.causes.records import Remedy
from straybit.targets.compose.disks.data_folders import ROOT
from straybit.targets.compose.disks.volumes import point_around
from straybit.targets.compose.evidence.original_data import (
    OriginalContainer,
    OriginalData,
    ServiceFolder,
)

_NO_CONTAINERS = OriginalData()

SuggestVolumes = Callable[[Sequence[ServiceFolder]], Remedy]
"""A function that returns the remedy which gives some folders of one application a volume."""


def suggest_volumes(
    folders: Sequence[ServiceFolder],
    original: OriginalData = _NO_CONTAINERS,
    *,
    hosts: Collection[str] = (),
) -> Remedy:
    """Return advice on editing the compose file so that the given data folders get volumes.

    The services in `hosts` also get a fixed host name.
    """
    volumes = _plan([one for one in folders if one.path != ROOT], original)
    host_names = [_keep_host_name(service, original) for service in hosts]
    changes: list[NamedVolume | HostName] = [*volumes, *host_names]
    lines = []
    if changes:
        lines.append("add these lines to the compose file:")
        lines += (f"    {line}" for line in list_additions(changes))
    for service in dict.fromkeys(change.service for change in changes):
        own = [one for one in volumes if one.service == service]
        lines += _list_caveats(own, original.containers_of(service), is_host=service in hosts)
    for service in dict.fromkeys(one.service for one in folders if one.path == ROOT):
        lines.append(_explain_root(service, original))
    steps = tuple(CarryFolder(service, path) for service, path in folders)
    return Remedy("\n".join(lines), tuple(changes), steps)


def _keep_host_name(service: str, original: OriginalData) -> HostName:
    present = (one.host_name for one in original.containers_of(service))
    return HostName(service, next(present, service))


def _plan(folders: Sequence[ServiceFolder], original: OriginalData) -> list[NamedVolume]:
    """Choose the named volume to suggest for each folder of data.

    A volume's name contains the whole path, so that the advice for two failures does not share it.
    """
    volumes: dict[tuple[str, str], NamedVolume] = {}
    for service, folder in folders:
        point, existing, is_tmpfs = folder, "", False
        for first in original.containers_of(service)[:1]:
            around = point_around(folder, first.mounts)
            if around in first.anonymous or around in first.in_memory:
                point, existing = around, first.anonymous.get(around, "")
                is_tmpfs = around in first.in_memory
        stem = re.sub("[^A-Za-z0-9]+", "-", f"{service}-{point}")
        name = free_name(stem, {*original.volume_names, *(one.name for one in volumes.values())})
        volume = NamedVolume(service, point, name, existing=existing, replaces_tmpfs=is_tmpfs)
        volumes.setdefault((service, point), volume)
    return list(volumes.values())


def _list_caveats(
    volumes: Sequence[NamedVolume], replicas: Sequence[OriginalContainer], *, is_host: bool
) -> Iterator[str]:
    if not replicas:
        return
    first, *others = replicas
    for one in volumes:
        if one.existing:
            yield (
                f"{one.name} is the volume that {one.service} has now, so no data moves. "
                f"Remove any other entry for {one.point}. `docker volume prune` still deletes it "
                "while no container uses it, and another machine needs it without `external` "
                "and `name`."
            )
        elif one.replaces_tmpfs:
            yield f"Remove the tmpfs of {one.service} at {one.point}."
    if others:
        yield (
            f"The replicas of {first.service} would share these. Unless they only hold files with "
            "unique names, give each replica a service and volumes of its own, and its present "
            "name as `container_name`."
        )
    for other in others:
        if is_host:
            yield f"The host name of {other.name} is {other.host_name}."
        for point in (one.point for one in volumes if one.point in other.anonymous):
            yield f"{other.name} needs its own volume for {point}: {other.anonymous[point]}."


def _explain_root(service: str, original: OriginalData) -> str:
    stores = (one.store for one in original.containers_of(service) if one.store)
    setting = next((f"`{one.folder_setting}`" for one in stores if one.folder_setting), "")
    return (
        f"{service} needs a named volume, and / can have none. Back its data up, "
        f"set {setting or 'the data folder'} to the volume's mount point, and restore it there."
    )
