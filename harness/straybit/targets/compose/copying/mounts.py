"""Decide which mounts a copy shares with the original, and which it duplicates. No I/O.

Whatever a service can write to is copied, and so is a folder inside or around that.
Each becomes a volume. A folder inside another one is mounted there again, so both show the same.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from itertools import filterfalse
from pathlib import PurePath, PurePosixPath
from typing import Any, NamedTuple

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.copying import keys
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.copying.view.sockets import mounts_engine
from straybit.targets.compose.copying.ways_out import find_users_of_drivers
from straybit.targets.compose.description.links import Model
from straybit_faults.disk.copy_protocol import SourceFacts

_IN_MEMORY = ("tmpfs", "ramfs")


class Source(NamedTuple):
    """The source of a container's mount: a volume's name, or a path on the Docker engine's host."""

    name: str
    is_volume: bool

    def __str__(self) -> str:
        return f"the volume {self.name}" if self.is_volume else _shown(self.name)

    def is_inside(self, other: Source) -> bool:
        """Return whether this mount's source is a host path below that of another mount."""
        are_paths = not (self.is_volume or other.is_volume)
        return are_paths and PurePosixPath(other.name) in PurePosixPath(self.name).parents


@dataclass(frozen=True, kw_only=True)
class Use:
    """One mount of a compose service or of its `pre_start` hook.

    `container` is set for an anonymous volume, which belongs to a single container.
    """

    service: str
    point: str
    source: Source
    is_writable: bool
    key: str = ""
    """The name of the mount's volume in the compose file."""
    container: str = ""
    has_subpath: bool = False
    is_private: bool = False
    """Whether the mount gives its source an SELinux label that locks other containers out."""


@dataclass(frozen=True, kw_only=True)
class Part:
    """A volume, folder or file that the original application mounts, and that a copy duplicates.

    `key` names its volume in the copy's compose file, unless that is anonymous.
    """

    source: Source
    key: str
    uses: tuple[Use, ...]
    is_file: bool
    excluded: tuple[str, ...]
    """The paths of the other copied folders and files inside this folder."""

    def __str__(self) -> str:
        first = self.uses[0]
        return f"{first.point} in {first.container}" if first.container else str(self.source)

    @property
    def services(self) -> set[str]:
        """The services that mount this volume, folder or file."""
        return {use.service for use in self.uses}


def list_uses(model: Model, containers: Mapping[str, ContainerDetails]) -> list[Use]:
    """Return all mounts of a compose application whose files are on a disk.

    Anonymous volumes are found by looking at the `containers`.
    """
    uses = []
    for name, service in model["services"].items():
        for settings in with_hooks(service):
            for mount in settings.get("volumes") or ():
                if not mounts_engine(mount) and (source := _source_of(mount, model)):
                    uses.append(_use_of(name, mount, source))
    declared = {use.source for use in uses}
    for name, container in containers.items():
        uses += [use for use in _anonymous_uses(name, container) if use.source not in declared]
    return uses


def _use_of(service: str, mount: Model, source: Source) -> Use:
    return Use(
        service=service,
        point=_point_of(mount),
        source=source,
        is_writable=not mount.get("read_only"),
        key=mount["source"] if mount["type"] == "volume" else "",
        has_subpath=bool((mount.get("volume") or {}).get("subpath")),
        is_private=(mount.get("bind") or {}).get("selinux") == "Z",
    )


def _anonymous_uses(name: str, container: ContainerDetails) -> Iterator[Use]:
    for mount in container.mounts:
        if ANONYMOUS_NAME.fullmatch(mount.name):
            yield Use(
                service=service_of(name),
                point=mount.destination.rstrip("/"),
                source=Source(mount.name, is_volume=True),
                is_writable=True,
                container=name,
            )


def _source_of(mount: Model, model: Model) -> Source | None:
    if mount["type"] == "bind":
        return _path(mount["source"])
    if mount["type"] != "volume" or not mount.get("source"):
        return None
    volume = model["volumes"][mount["source"]]
    if is_in_memory(volume):
        return None
    options = volume.get("driver_opts") or {}
    if {"bind", "rbind"}.intersection(options.get("o", "").split(",")) and "device" in options:
        return _path(options["device"])
    return Source(volume["name"], is_volume=True)


def is_in_memory(volume: Model) -> bool:
    """Return whether a volume of a compose file is a tmpfs."""
    return (volume.get("driver_opts") or {}).get("type") in _IN_MEMORY


def _path(as_printed: str) -> Source:
    return Source(str(PurePosixPath(unescape_dollars(as_printed))), is_volume=False)


def _point_of(mount: Model) -> str:
    return unescape_dollars(str(mount["target"])).rstrip("/")


def _shown(path: str) -> str:
    relative = os.path.relpath(path)
    return path if relative.startswith(f"..{os.sep}..") else relative


class MountPlan:
    """Decides which mounts a copy shares with the original, and which it duplicates.

    `facts` describes each volume or host path that exists. `stores` are names of services, and
    `folder` is the compose project's folder.
    """

    def __init__(
        self,
        model: Model,
        uses: Collection[Use],
        facts: Mapping[Source, SourceFacts],
        *,
        stores: Collection[str],
        folder: PurePath,
    ) -> None:
        self._model = model
        self._facts = facts
        self._stores = stores
        self._folder = Source(folder.as_posix(), is_volume=False)
        self._uses: dict[Source, list[Use]] = defaultdict(list)
        for use in uses:
            self._uses[use.source].append(use)
        self.ways_out = {
            use.service: f"it mounts {use.source.name}, which leads to the engine or its host"
            for use in uses
            if self._leads_out(use.source)
        } | dict(find_users_of_drivers(model))
        """The reason for each service that has a mount which leads out of a copy."""
        storing = [source for source in self._uses if not self._stores_nothing(source)]
        self._written = [source for source in storing if self._is_written(source)]
        copied = list(filter(self._is_copied, storing))
        self.parts = {one: self._part_of(one, number, copied) for number, one in enumerate(copied)}
        self.with_settings: set[Source] = set()
        """The copied mounts that are known to have files, but no data of a store."""
        self.special_uses = [use for use in uses if self._stores_nothing(use.source)]
        """The mounts of sockets and devices, which stay as they are."""

    def _leads_out(self, source: Source) -> bool:
        """Return whether a mounted path has a socket or a device through which a copy could escape.

        A socket in a folder that gets copied is harmless, since nothing listens on its duplicate.
        So is one in the compose project's own folder, which is only a leftover.
        """
        facts = self._facts.get(source)
        if facts is None or facts.is_harmless or source.is_volume:
            return False
        is_own = source == self._folder or source.is_inside(self._folder)
        is_shared = not (is_own or self._is_written(source))
        return facts.kind == "special" or (facts.has_socket and is_shared)

    def _stores_nothing(self, source: Source) -> bool:
        facts = self._facts.get(source)
        return facts is not None and (facts.kind == "special" or self._leads_out(source))

    def _is_written(self, source: Source) -> bool:
        return any(use.is_writable for use in self._uses[source])

    def _is_file(self, source: Source) -> bool:
        return source in self._facts and self._facts[source].kind == "file"

    def _is_copied(self, source: Source) -> bool:
        """Return whether a copy needs its own duplicate of a mounted volume or host path.

        That includes a missing one, since the engine would create it.
        """
        facts = self._facts.get(source)
        if facts is None or facts.has_special_file or source in self._written:
            return True
        if any(use.is_private for use in self._uses[source]):
            return True
        overlaps = any(source.is_inside(one) or one.is_inside(source) for one in self._written)
        return overlaps and not self._is_file(source)

    def _part_of(self, source: Source, number: int, copied: Collection[Source]) -> Part:
        uses = self._uses[source]
        key = next((use.key for use in uses if use.key), f"straybit-mount-{number}")
        inner = [one for one in copied if one.is_inside(source) and not self._is_file(one)]
        return Part(
            source=source,
            key="" if uses[0].container else key,
            uses=tuple(uses),
            is_file=self._is_file(source),
            excluded=tuple(_relative(one, source) for one in inner),
        )

    def needed(self, left_out: Collection[str]) -> list[Part]:
        """Return the volumes, folders and files that must be duplicated for a copy's services.

        Those that only the services in `left_out` mount are not needed.
        """
        mounted = [one.source for one in self.parts.values() if one.services.difference(left_out)]
        return [
            part
            for source, part in self.parts.items()
            if source in mounted or any(map(source.is_inside, mounted))
        ]

    def mounts_of(self, settings: Model, files: Mapping[Source, str]) -> list[dict[str, Any]]:
        """Return the `volumes` of a service or a `pre_start` hook for the copy's compose file.

        The Docker socket is left out. `files` has the path of each copied file.
        """
        mounts = {}
        inner: dict[str, dict[str, Any]] = {}
        for declared in filterfalse(mounts_engine, settings.get("volumes") or ()):
            mount = keys.passing(declared, keys.MOUNT)
            source = _source_of(mount, self._model)
            if source is None or self._stores_nothing(source):
                mounts[_point_of(mount)] = mount
            elif (part := self.parts.get(source)) is None:
                mounts[_point_of(mount)] = _as_shared(mount)
            else:
                mounts[_point_of(mount)] = _on_part(mount, part, files)
                inner |= {_point_of(one): one for one in self._inner_mounts(mount, part)}
        return list((inner | mounts).values())

    def _inner_mounts(self, mount: Model, outer: Part) -> Iterator[dict[str, Any]]:
        for part in self.parts.values():
            if part.source.is_inside(outer.source) and self._is_shown_in(part, outer):
                below = escape_dollars(_relative(part.source, outer.source))
                place = {"target": f"{mount['target'].rstrip('/')}/{below}", "type": "bind"}
                yield _on_part({**place, "read_only": mount.get("read_only")}, part, {})

    def _is_shown_in(self, part: Part, outer: Part) -> bool:
        """Return whether a copy mounts a copied subfolder again inside its copied parent folder.

        Each of the two is a volume of its own in a copy. A store's data is not mounted inside the
        compose project's folder, which other services mount for its code. Some tests could not run
        if other services shared a store's disk.
        """
        is_project = outer.source == self._folder or self._folder.is_inside(outer.source)
        is_of_store = any(use.is_writable and use.service in self._stores for use in part.uses)
        is_hidden = is_project and is_of_store and part.source not in self.with_settings
        return not part.is_file and part.source in self._facts and not is_hidden


def _relative(inner: Source, outer: Source) -> str:
    return str(PurePosixPath(inner.name).relative_to(outer.name))


def _as_shared(mount: Model) -> dict[str, Any]:
    """Return a read-only version of a compose mount, which a copy can share with the original.

    It also has `nocopy`, since Docker fills an empty volume from the image, even a read-only one.
    """
    shared = {**mount, "read_only": True}
    if mount["type"] == "volume":
        shared["volume"] = {**(mount.get("volume") or {}), "nocopy": True}
    return shared


def _on_part(mount: Model, part: Part, files: Mapping[Source, str]) -> dict[str, Any]:
    """Rewrite a compose mount so that it uses the copy's duplicate of its volume, folder or file.

    As with a bind mount, the image's own files at that place stay hidden.
    """
    place = {"target": mount["target"], "read_only": bool(mount.get("read_only"))}
    if part.is_file:
        return {"type": "bind", "source": files[part.source], **place}
    options = mount.get("volume") or {} if mount["type"] == "volume" else {"nocopy": True}
    return {"type": "volume", "source": part.key, "volume": options, **place}
