"""Find out whether a store's new version has refused or ignored the data of its old one."""

from __future__ import annotations

import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import PurePosixPath

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.causes.records import Cause
from straybit.causes.versions import VersionJump, data_ignored, data_refused
from straybit.stores.facts import KnownStore
from straybit.stores.roles import match_roles
from straybit.stores.versions import find_version, is_pinned, major_of, split_image, version_in_tag
from straybit.targets.compose.containers.next_up import ServiceChange
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.disks.data_folders import find_unmounted, folder_pattern
from straybit.targets.compose.disks.volumes import mounts_of, volumes_in
from straybit_faults.disk.protocol import FindPaths

VERSION_TIMEOUT_S = 30.0


class StoreUpgrade:
    """Finds out whether a store's new version refuses or ignores the data of its old version.

    Create it before the container `name` gets the new image of `change`, since the constructor
    locates the old data. The constructor and the methods raise BackendError.
    """

    def __init__(
        self,
        services: ComposeServices,
        disks: CopyDisks,
        *,
        name: str,
        store: KnownStore,
        change: ServiceChange,
    ) -> None:
        self._services = services
        self._disks = disks
        self._name = name
        self._store = store
        self._change = change
        self._old = services.details[name]
        self._old_folders = self._find_data_folders(self._old)
        self._program = _find_program(store, services.processes[name])

    def explain(self) -> Cause | None:
        """Return a cause of harm if a store's new major version refuses or ignores the old data.

        The signs are that the new server has exited, or has made a new data folder.
        """
        new = self._services.inspect(self._name)
        has_exited = not new.state.running or new.state.restarting or new.restart_count > 0
        new_folders = [] if has_exited else sorted(self._find_data_folders(new) - self._old_folders)
        if not (self._old_folders and (has_exited or new_folders)):
            return None
        change = self._change
        old_version = self._read_version(self._old.image) or version_in_tag(change.old_image)
        new_version = self._read_version(new.image) or version_in_tag(change.new_image)
        if not (old_version and new_version) or major_of(old_version) == major_of(new_version):
            return None
        pinned = f"{split_image(change.old_image)[0]}:{major_of(old_version)}"
        jump = VersionJump(
            service=service_of(self._name),
            store=self._store.name,
            old_version=old_version,
            new_version=new_version,
            old_image=change.old_image if is_pinned(change.old_image) else pinned,
        )
        if has_exited:
            return data_refused(jump)
        return data_ignored(jump, old_folder=min(self._old_folders), new_folder=new_folders[0])

    def _find_data_folders(self, container: ContainerDetails) -> set[str]:
        pattern, mounts = folder_pattern(self._store), mounts_of(container)
        engine = self._services.application.engine
        folders = {folder.path for folder in find_unmounted(engine, container, self._store)}
        if pattern and (volumes := volumes_in(mounts)):
            with self._disks.reading(volumes) as agent:
                folders.update(agent.ask(FindPaths(mounts, pattern), list[str]))
        return folders

    def _read_version(self, image: str) -> str:
        """Return the version of the store in a container image, from `--version`, or "".

        The server itself cannot be asked if it refuses its data.
        """
        options = [f"--label={key}={value}" for key, value in self._disks.labels.items()]
        options += ["--rm", "--network=none", "--cap-drop=ALL", f"--entrypoint={self._program}"]
        with suppress(
            EngineError
        ):  # the image may lack that program, or have it in no known folder
            if self._program:
                command = ["run", *options, image, "--version"]
                return find_version(ask_docker(command, budget_s=VERSION_TIMEOUT_S))
        return ""


def _find_program(store: KnownStore, command_lines: Collection[str]) -> str:
    """Return the name of a store's server program among a container's processes, or "".

    A generic program does not count: `java` would only name its own version.
    """
    for match in match_roles(list(command_lines)):
        name = PurePosixPath(str(match.variables["program"])).name
        if match.store is store and re.fullmatch(store.mention, name):
            return name
    return ""
