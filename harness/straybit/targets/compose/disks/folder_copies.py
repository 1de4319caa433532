"""Volumes that stand in for a user's folders and files during one run. Those are only read."""

from __future__ import annotations

import os
import secrets
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.containers.users import user_ids
from straybit.targets.compose.containers.application import PROJECT, Application
from straybit.targets.compose.containers.engine_volumes import Copies, list_volumes
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mounts import bind_mounts_of
from straybit.targets.compose.disks.agent import (
    AGENT,
    AgentContainer,
    VolumeRefusedError,
    read_only_folder,
)
from straybit.targets.compose.disks.volumes import MAX_VOLUME_BYTES
from straybit_faults.disk import protocol

_UNDO_KEY = "copies"
_ORIGINAL = "original"


@dataclass(frozen=True)
class _Copy:
    """A single file is mounted by its `file` path on the engine's host, which is in the volume."""

    volume: str
    file: str = ""
    has_original: bool = True


class FolderCopies:
    """Create this before the application starts, so that the copies are removed after its end.

    A *source* is the path of a bind mount on the engine's host. Methods raise EngineError.
    """

    def __init__(
        self,
        application: Application,
        guardian: Guardian,
        *,
        image: str,
        say: Callable[[str], None],
    ) -> None:
        self._services: Model = application.model["services"]
        self._engine = application.engine
        self._guardian = guardian
        self._image = image
        self._say = say
        self._project = application.project
        self._run = f"{application.run_label}-copies"
        self._labels = {RUN: self._run, OWNER: this_owner()}
        self._by_source: dict[str, _Copy] = {}
        self._with_data: set[str] = set()
        self._read_only: set[str] = set()
        self._users: set[str] = set()
        guardian.set_undo(_UNDO_KEY, [])

    def require(
        self, services: Collection[str], sources: Iterable[str], *, with_data: Collection[str]
    ) -> None:
        """Keep these services from writing to any of the sources.

        The folders `with_data` must be copied. Any other source is read-only if it cannot be.
        """
        self._users.update(services)
        self._with_data.update(with_data)
        for source in dict.fromkeys([*with_data, *sources]):
            try:
                self._keep({source: self._copy(source)})
            except VolumeRefusedError as error:
                if source in with_data:
                    raise EngineError(f"`copy_mounts` cannot copy {source}: {error}.") from None
                self._read_only.add(source)
                self._say(f"Mounting {_shown(source)} read-only. It cannot be copied: {error}.")

    def attempt(self, services: Collection[str], sources: Iterable[str]) -> None:
        """Let these services use copies, too, but none if any source cannot be copied."""
        copies = {}
        for source in sources:
            if source in self._by_source or source in self._read_only:
                continue
            try:
                copies[source] = self._copy(source)
            except VolumeRefusedError as error:
                self._say(f"Using your own folders, since {source} cannot be copied: {error}.")
                return
        self._users.update(services)
        self._keep(copies)

    def _keep(self, copies: dict[str, _Copy | None]) -> None:
        for source, copy in copies.items():
            if copy is not None:
                self._by_source[source] = copy
                kind = "file" if copy.file else "folder"
                self._say(f"Using a copy of {_shown(source)}, so that {kind} stays as it is.")

    def grant_access(self, service: str, container: ContainerDetails) -> None:
        """Let a service write to each copy if it could write to the original."""
        if service not in self._users or container.config.starts_as_root:
            return
        mounts = bind_mounts_of(self._services[service]).values()
        writable = {mount["source"] for mount in mounts if not mount.get("read_only")}
        for source in writable.intersection(self._by_source):
            if ids := user_ids(self._engine, container):
                self._hand_over(source, ids)

    def _hand_over(self, source: str, ids: tuple[str, str]) -> None:
        copy = self._by_source[source]
        options = [f"--label={key}={value}" for key, value in {AGENT: "", **self._labels}.items()]
        options += [*CONFINEMENT, "--cap-add=SETUID", "--cap-add=SETGID"]
        options.append(f"--mount=src={copy.volume},dst={protocol.SNAPSHOT},volume-nocopy")
        if copy.has_original:
            options.append(read_only_folder(_path(source), _ORIGINAL))
        program = ["--entrypoint=python3", self._image, "-P", "-m", "straybit_faults.disk.owners"]
        self._guardian.do(DockerCall(("run", "--rm", *options, *program, *ids)))

    def record(self) -> Copies:
        """Return the copies so far."""
        folders = {source: one.volume for source, one in self._by_source.items() if not one.file}
        return Copies(
            data=frozenset(folders[source] for source in self._with_data),
            others=frozenset(folders[source] for source in folders.keys() - self._with_data),
            files=frozenset(copy.file for copy in self._by_source.values() if copy.file),
        )

    def mounts(self) -> dict[str, list[dict[str, Any]]]:
        """Return the new mounts of each service. Those that shared a folder share its copy."""
        by_service = defaultdict(list)
        for name in sorted(self._users):
            for mount in bind_mounts_of(self._services[name]).values():
                if copy := self._by_source.get(mount["source"]):
                    by_service[name].append(_on_copy(mount, copy))
                elif mount["source"] in self._read_only:
                    by_service[name].append({**mount, "read_only": True})
        return by_service

    def _copy(self, source: str) -> _Copy | None:
        """Return None for something that stores nothing, such as a socket."""
        volume = f"{self._run}-{secrets.token_hex(4)}"
        labels = self._labels
        options = [
            f"--label={key}={value}" for key, value in {**labels, PROJECT: self._project}.items()
        ]
        self._guardian.set_undo(_UNDO_KEY, [Removal(self._run)])
        self._guardian.do(DockerCall(("volume", "create", *options, volume)))

        agent = AgentContainer(
            self._image, (), snapshot=volume, folders={_ORIGINAL: _path(source)}, labels=labels
        )
        with closing(agent):
            try:
                kind = agent.do(protocol.CopyMount(_ORIGINAL, MAX_VOLUME_BYTES))
            except EngineError as error:
                if "source path does not exist" not in str(error):
                    raise
                return _Copy(volume, has_original=False)  # a bind mount would be an empty folder
        if kind == "folder":
            return _Copy(volume)
        if source in self._with_data:
            raise VolumeRefusedError("it is no folder")
        if kind == "special":
            return None
        folder = list_volumes(self._engine)[volume]["Mountpoint"]
        return _Copy(volume, f"{folder}/{protocol.COPIED_FILE}")


def _path(source: str) -> str:
    return source.replace("$$", "$")  # as compose prints it


def _shown(source: str) -> str:
    return os.path.relpath(_path(source))


def _on_copy(mount: Model, copy: _Copy) -> dict[str, Any]:
    """As with a bind mount, the image's own files at that place stay hidden."""
    place = {"target": mount["target"], "read_only": mount.get("read_only", False)}
    if copy.file:
        return {"type": "bind", "source": copy.file, **place}
    return {"type": "volume", "source": copy.volume, "volume": {"nocopy": True}, **place}
