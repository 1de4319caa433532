"""The remedy for data that a new container does not get. This module does no I/O.

It moves nothing if it can: an anonymous volume gets a name, and a host keeps its present one.
Files that are in no volume are moved by the steps of `saving_steps.py`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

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
    services = dict.fromkeys(change.service for change in changes)
    replicated = [service for service in services if len(original.containers_of(service)) > 1]
    lines = []
    if additions := [change for change in changes if change.service not in replicated]:
        lines.append("add these lines to the compose file:")
        lines += (f"    {line}" for line in list_additions(additions))
        lines += _list_caveats(one for one in volumes if one.service not in replicated)
    for service in replicated:
        own = [one for one in volumes if one.service == service]
        verb = "Give" if lines else "give"
        lines.append(f"{verb} {_describe_split(service, own)}")
        lines += _list_kept(original.containers_of(service), own, is_host=service in hosts)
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


def _list_caveats(volumes: Iterable[NamedVolume]) -> Iterator[str]:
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


def _describe_split(service: str, volumes: Sequence[NamedVolume]) -> str:
    """Return what each replica of a service needs, in words that follow "give".

    There are no lines to copy: in one volume, replicas would overwrite each other's files.
    """
    words = (
        f"each replica of {service} its own service, with its present name as `container_name`. "
        f"The first stays {service}, and the others need the network alias {service}."
    )
    if not volumes:
        return words
    points = ", ".join(one.point for one in volumes)
    return (
        f"{words} Each needs its own volume for {points}. "
        "They may only share a volume if all their files have unique names."
    )


def _list_kept(
    replicas: Sequence[OriginalContainer], volumes: Sequence[NamedVolume], *, is_host: bool
) -> Iterator[str]:
    """Yield the present host names and anonymous volumes that the replicas of a service need."""
    for replica in replicas:
        if is_host:
            yield f"{replica.name} needs `hostname: {json.dumps(replica.host_name)}`."
        for point in (one.point for one in volumes if one.point in replica.anonymous):
            yield f"{replica.name} needs its own volume for {point}: {replica.anonymous[point]}."


def _explain_root(service: str, original: OriginalData) -> str:
    stores = (one.store for one in original.containers_of(service) if one.store)
    setting = next((f"`{one.folder_setting}`" for one in stores if one.folder_setting), "")
    return (
        f"{service} needs a named volume, and / can have none. Back its data up, "
        f"set {setting or 'the data folder'} to the volume's mount point, and restore it there."
    )
