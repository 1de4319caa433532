"""Take a snapshot of the volumes of running nodes, and roll them back to it."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from straybit.backends import BackendError
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.targets.announce import announce
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.disks import stops, volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.snapshot import VolumeSnapshot
from straybit_faults.disk import protocol

_UNDO_KEY = "disks"


class SavedVolumes:
    """A snapshot of volumes, and the agent that runs from `begin` to `restore`.

    Their `users` start in the given order. Raises VolumeRefusedError and BackendError.
    """

    def __init__(
        self,
        containers: ComposeContainers,
        names: Collection[str],
        *,
        users: Sequence[str],
        image: str,
        guardian: Guardian,
        created: CreatedVolumes,
    ) -> None:
        self.names = names
        self.users = users
        self._containers = containers
        self._application = application = containers.application
        self._image = image
        self._guardian = guardian
        self._created = created
        self._agent: AgentContainer | None = None
        self._snapshot = VolumeSnapshot.create(application.engine, application.project, names)

    @property
    def agent(self) -> AgentContainer:
        """The container that reads and changes the volumes."""
        if self._agent is None:
            raise EngineError("the volumes have been restored already")
        return self._agent

    def begin(self) -> None:
        """Copy all volumes at one moment, while their users are paused."""
        self._start_agent()
        self.agent.do(protocol.CheckSpace(volumes.MAX_VOLUME_BYTES))
        with stops.paused(self._containers, self.users):
            self.agent.do(protocol.CopyVolumes())
        self.agent.do(protocol.CommitSnapshot())

    def restore(self, *, is_damaged: bool) -> None:
        """Put the volumes back if one is damaged. Remove the snapshot, unless that fails."""
        try:
            if is_damaged:
                self._roll_back()
        except (BackendError, VolumeRefusedError) as error:
            message = f"The volumes were not restored: {error}. {self._snapshot.advice}"
            raise EngineError(message) from None
        finally:
            self._close_agent()
        self._snapshot.discard()
        self._guardian.set_undo(_UNDO_KEY, [])
        if is_damaged:
            self._containers.start_together(self.users)

    def _roll_back(self) -> None:
        snapshot = self._snapshot
        volumes.refuse_other_users(snapshot.engine, snapshot.project, snapshot.contents)
        if not self.agent.is_running:
            self._close_agent()
            self._start_agent()
        announce(f"Restoring the volumes of {', '.join(sorted(self.users))}.")
        for name in self.users:
            self._containers.kill(name)
        # A restart policy may be about to start a node that has exited.
        if restarting := snapshot.writers():
            ask_docker(["stop", "-t", "0", *restarting])
            self._containers.stop_together(self.users)
        snapshot.restore_with(self.agent)

    def _start_agent(self) -> None:
        snapshot = self._snapshot
        labels = agent_labels(self._application)
        self._agent = AgentContainer(
            self._image, snapshot.contents, snapshot=snapshot.name, labels=labels
        )
        # After `kill -9`, the guardian must not start the nodes in the middle of a restore.
        undo: list[DockerCall | Removal] = [DockerCall(("wait", self._agent.name), may_fail=True)]
        if self._created.temporary.issuperset(self.names):
            undo.append(Removal(self._application.run_label))
            undo.append(DockerCall(("volume", "rm", snapshot.name), may_fail=True))
        self._guardian.set_undo(_UNDO_KEY, undo)

    def _close_agent(self) -> None:
        agent, self._agent = self._agent, None
        if agent is not None:
            agent.close()


def agent_labels(application: ContainerGroup) -> dict[str, str]:
    """Return the labels that make an agent's container part of this run."""
    return {RUN: application.run_label, OWNER: this_owner()}
