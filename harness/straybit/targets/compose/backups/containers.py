"""The containers of a copy that a test of a backup uses: its services and its one-off jobs."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import closing
from functools import partial
from pathlib import PurePosixPath
from typing import Any

from straybit.backends.containers.containers import ONE_OFF, service_of
from straybit.backends.containers.covers import CONFINEMENT
from straybit.targets.compose.backups.folders import ContainerMounts
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.succession import SUBSTITUTES
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.maintenance.settings import MountChanges
from straybit.targets.compose.maintenance.substitutes import create_substitute
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.disk.protocol import VOLUMES


class DrillContainers:
    """Inspects and creates the containers that a test of a backup needs in a copy.

    Constructing it changes nothing. Methods raise VolumeRefusedError and BackendError.
    """

    def __init__(self, system: ComposeSystem, copy: ApplicationCopy) -> None:
        self._services = system.backend.services
        self._disks = system.disks
        self._copy = copy
        self._model = copy.model_with_profiles()["services"]
        self._templates: dict[str, str] = {}
        self._with_files: dict[str, str] = {}

    def require(self, names: Collection[str]) -> None:
        """Raise VolumeRefusedError if the copy lacks a service that is needed to test a backup."""
        for service in sorted(set(map(service_of, names)).difference(self._model)):
            reason = self._copy.left_out.get(service)
            raise VolumeRefusedError(
                f"the copy has no service {service!r}: {reason}. "
                "Test with a compose file without that"
                if reason
                else f"the compose file has no service {service!r}"
            )

    def mounts_of(self, name: str) -> ContainerMounts:
        """Return a container's mounts of the copy's own volumes, for a test of a backup.

        A read-only volume may belong to the original, and is then left out.
        """
        id = self._id_of(name)
        self._copy.require_separation(id)
        details = self._copy.engine.inspect(id, f"{name} cannot be inspected")
        subpaths = {
            mount.target.rstrip("/"): mount.volume_options.subpath.strip("/")
            for mount in details.host_config.mounts
        }
        mounts = ContainerMounts()
        for mount in details.mounts:
            point = mount.destination.rstrip("/")
            if mount.is_writable and mount.type != "tmpfs":
                mounts.writable.add(point)
            is_own = mount.is_writable or mount.name in self._disks.volumes.names
            if mount.type == "volume" and is_own:
                mounts.paths[point] = PurePosixPath(mount.name, subpaths.get(point, ""))
        return mounts

    def _id_of(self, name: str) -> str:
        """Return the id of the container with the given name.

        For a one-off service without a container, create one that never starts.
        """
        if name in self._services.details:
            return self._services.id_of(name)
        if name not in self._templates:
            options = ["--no-start", "--no-deps", "--no-recreate", f"--scale={name}=1"]
            self._disks.guardian.do(self._copy.compose("up", *options, name))
            self._templates[name] = self._copy.by_name()[name].id
        return self._templates[name]

    def open_agent(self, volumes: Collection[str]) -> AgentProcess:
        """Start a helper container that can change the given volumes, and return its client."""
        mounts = [f"--mount=src={one},dst={VOLUMES}/{one},volume-nocopy" for one in volumes]
        program = [self._disks.image, "-P", "-m", "straybit_faults.disk.drill_agent"]
        words = [*CONFINEMENT, *mounts, "--entrypoint=python3", *program]
        return self._disks.agents.enter_context(closing(AgentProcess(words, self._disks.labels)))

    def keep_files(self, names: Collection[str]) -> None:
        """Save the files of containers' compose `configs` and `secrets`, for a backup's commands.

        These commands may run in one-off containers that are made later.
        Compose only adds the files when it starts a container.
        """
        for name in names:
            service = self._model[service_of(name)]
            if service.get("configs") or service.get("secrets"):
                self._with_files[name] = self.create_job(name, ["true"], {})

    def create_job(
        self,
        name: str,
        words: Sequence[str],
        variables: Mapping[str, str],
        *,
        keeps_entrypoint: bool = False,
    ) -> str:
        """Create a container like the named one, to run one command, and return its id.

        Unlike one of `docker compose run`, it also has the same anonymous volumes.
        """
        command = {"Cmd": list(words)}
        if not keeps_entrypoint:
            command = {"Entrypoint": list(words), "Cmd": []}
        return create_substitute(
            self._copy.engine,
            self._id_of(name),
            service=self._model[service_of(name)],
            disks=self._disks,
            changes=MountChanges(),
            files_from=self._with_files.get(name, ""),
            adjust=partial(_as_job, command, variables),
        )


def _as_job(
    command: Mapping[str, list[str]], variables: Mapping[str, str], body: dict[str, Any]
) -> dict[str, Any]:
    """Return a container's settings, changed so that it runs one command and exits.

    It gets no alias, address or port of its service, but it keeps its `links`.
    """
    labels = {key: value for key, value in body["Labels"].items() if key != SUBSTITUTES}
    places = body["NetworkingConfig"]["EndpointsConfig"]
    links = {network: {"Links": place.get("Links")} for network, place in places.items()}
    return body | {
        **command,
        "Env": [*body["Env"], *(f"{name}={value}" for name, value in variables.items())],
        "Healthcheck": {"Test": ["NONE"]},
        "Labels": {**labels, ONE_OFF: "True"},
        "OpenStdin": False,
        "Tty": False,
        "HostConfig": {**body["HostConfig"], "RestartPolicy": {"Name": "no"}, "PortBindings": {}},
        "NetworkingConfig": {"EndpointsConfig": links},
    }
