"""Create and remove private disks through Docker. `straybit_faults.disk.private` describes them.

They are labelled as a run of their own, so that the cleanup process (the guardian) and `straybit
sweep` find them. Functions raise VolumeRefusedError and EngineError.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing
from functools import partial

import msgspec

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.containers.covers import CONFINEMENT, COVERS, Covers
from straybit.backends.containers.engine import Engine, EngineError, ask_docker
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.doctor import Finding
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit_faults.disk.private import protocol

_UNDO_KEY = "private disks"


class PrivateDisks:
    """A set of private disks (loop devices) that are mounted over some Docker volumes.

    The disks are empty at first. Only `cover` changes the volumes, which must be straybit's own.

    On an engine without mount propagation, symbolic links replace the mounts, and each volume's
    folder is renamed. For `coming_bytes`, see `CreateDisks`.
    """

    agent: AgentProcess

    def __init__(
        self,
        engine: Engine,
        guardian: Guardian,
        project: str,
        covers: Covers,
        *,
        needs: Mapping[str, protocol.DiskNeeds] = {},
        coming_bytes: Mapping[str, int] = {},
    ) -> None:
        self._needs = dict(needs)
        self._coming_bytes = dict(coming_bytes)
        self._engine = engine
        self.guardian = guardian
        self._run = run_of(project)
        self.labels = {RUN: self._run, OWNER: this_owner()}
        """The labels that let a container be removed together with the disks."""
        self._links: dict[str, str] = {}
        self.covers = covers
        self._has_record = False
        """Whether the marker volume exists, whose label says that the disks cover the volumes."""
        guardian.set_undo(_UNDO_KEY, [Removal(self._run)])
        try:
            self._create()
        except EngineError:
            self._create_with_links()

    def _create_with_links(self) -> None:
        volumes = self.covers.volumes
        self._links = {volume: f"{self._run}-{number}" for number, volume in enumerate(volumes)}
        self.covers = msgspec.structs.replace(self.covers, by_links=True)
        try:
            self._create()
        except EngineError as error:
            raise _refusal(error) from None

    def _create(self) -> None:
        images = f"--mount=type=volume,dst={protocol.IMAGES}"
        self.agent = AgentProcess([images, *self.covers.agent_arguments(self._engine)], self.labels)
        with clean_up_on_error(self.remove):
            request = protocol.CreateDisks(self._links, self._needs, self._coming_bytes)
            devices = self.agent.ask(request, dict[str, str])
            for volume, link in self._links.items():
                self._create_volume(link, "--opt=type=ext4", f"--opt=device={devices[volume]}")
            self._hold()

    def cover(self) -> None:
        """Copy the Docker volumes to the private disks, and mount the disks in their place.

        Their containers must have stopped.
        """
        record = msgspec.json.encode(self.covers).decode()
        self._create_volume(self._run, f"--label={COVERS}={record}")
        self._has_record = True
        capacity = self.agent.ask(protocol.MeasureCapacity(), int)
        self.agent.do(protocol.CoverVolumes(), size=capacity)

    def cut_power(self, request: protocol.CutPower) -> dict[str, protocol.CutResult]:
        """Simulate a power failure of the private disks, and return what each node has lost."""
        if self._links:
            ask_docker(["rm", "--force", self._run])
        results = self.agent.ask(request, dict[str, protocol.CutResult])
        self._hold()
        return results

    def uncover(self) -> None:
        """Unmount the private disks from the Docker volumes, once their containers have exited.

        This undoes `cover`. Leaving it to the cleanup process (the guardian) would take a new
        helper container.
        """
        if self._has_record:
            self.agent.do(protocol.UncoverVolumes())
            self.guardian.do(DockerCall(("volume", "rm", self._run)))
            self._has_record = False

    def remove(self) -> None:
        """Take the private disks off the Docker volumes, and delete the disks."""
        self.agent.close()
        self.guardian.do(Removal(self._run))

    def _hold(self) -> None:
        """Start an idle container that keeps the private disks mounted.

        This is only needed on an engine without mount propagation, where symbolic links lead from
        the volumes to these disks.
        """
        if not self._links:
            return
        mounts = [f"--mount=src={link},dst=/{link},volume-nocopy" for link in self._links.values()]
        options = ["--detach", f"--name={self._run}", *CONFINEMENT, *mounts, "--entrypoint=sleep"]
        self._call(["run"], [*options, self.covers.image, "infinity"])

    def _create_volume(self, name: str, *options: str) -> None:
        self._call(["volume", "create"], [*options, name])

    def _call(self, command: Sequence[str], arguments: Collection[str]) -> None:
        """Run a `docker` command for the private disks, with the labels that cleanup looks for.

        The cleanup process (the guardian) runs it, and finishes a call before it cleans up.
        So nothing can appear too late to be removed.
        """
        labels = [f"--label={key}={value}" for key, value in self.labels.items()]
        self.guardian.do(DockerCall((*command, *labels, *arguments)))


def needs_of(store: KnownStore) -> protocol.DiskNeeds:
    """Return what a kind of store needs of its nodes' private disks, such as free space."""
    return protocol.DiskNeeds(room_bytes=store.disk_room_gb * 10**9, ignored=store.client_logs)


def _refusal(error: EngineError) -> VolumeRefusedError:
    return VolumeRefusedError(
        f"this engine cannot give it a private disk ({error}). "
        "That takes loop devices and SYS_ADMIN, which rootless Docker lacks. "
        "See `straybit doctor`"
    )


def run_of(project: str) -> str:
    """Return the value of the Docker label that marks a compose project's private disks."""
    return f"straybit-{project}-disks"


def refuse_left_disks(engine: Engine, project: str) -> None:
    """Raise EngineError if an earlier run has left a project's volumes on private disks."""
    if run_of(project) in list_volumes(engine):
        raise EngineError(
            f"{project} is still on the private disks of another run. If that has ended, "
            f"run `straybit sweep --run {run_of(project)}` to put its volumes back, "
            "and start it again."
        )


def check_private_disks(engine: Engine, say: Callable[[str], None]) -> Finding:
    """Return the line of `straybit doctor` on private disks, after creating one as a test."""
    finding = partial(Finding, "compose", "PowerLoss, FullDisk and EmptyDisk")
    name = f"straybit-doctor-{secrets.token_hex(4)}"
    labels = (f"--label={RUN}={name}", f"--label={OWNER}={this_owner()}")
    try:
        covers = Covers(proxy_image(engine, say), (name,))
        with closing(Guardian()) as guardian:
            guardian.do(DockerCall(("volume", "create", *labels, name)), undo=[Removal(name)])
            PrivateDisks(engine, guardian, name, covers).remove()
    except (BackendError, VolumeRefusedError) as error:
        return finding(False, str(error).removesuffix(". See `straybit doctor`"))
    return finding(True, "a container with SYS_ADMIN made a private disk on a loop device")
