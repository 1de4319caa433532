"""The volumes of a sealed copy. Nothing protects or restores them: a damaged copy is replaced."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager, suppress

import msgspec

from straybit.backends import BackendError
from straybit.backends.containers.guardian import Guardian
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.cluster_disks import ONE_KIND, ClusterDisks
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.saved_volumes import agent_labels
from straybit_faults.disk import protocol
from straybit_faults.disk.private.protocol import ListFull, MeasureCapacity


class CopyDisks(ClusterDisks):
    """`private` has the disks on which the copy has started, or else the reason why it has none."""

    def __init__(
        self,
        services: ComposeServices,
        image: str,
        *,
        guardian: Guardian,
        created: CreatedVolumes,
        private: PrivateDisks | str,
    ) -> None:
        super().__init__(services, image, guardian=guardian, created=created)
        self._private = private
        self._agent: AgentContainer | None = None
        self._volumes: Collection[str] | None = None
        services.limits.find_others = self._describe_full_disks

    @property
    def _protected_volumes(self) -> Collection[str] | None:
        return self._volumes

    def may_keep_data(self) -> bool:
        """See ClusterDisks."""
        return False

    def outlives_run(self, *names: str) -> bool:
        """See ClusterDisks."""
        return False

    def missing_permission(self) -> str:
        """See ClusterDisks."""
        return ""

    def measure_capacity(self) -> int:
        """Return how many bytes of the engine's disk its private disks can take."""
        return (
            0 if isinstance(self._private, str) else self._private.agent.ask(MeasureCapacity(), int)
        )

    def _describe_full_disks(self) -> Iterator[str]:
        """The user's own disk would have had more room."""
        if isinstance(self._private, PrivateDisks) and self._private.agent.is_running:
            with suppress(BackendError, VolumeRefusedError):  # the next fault reports that
                for volume in self._private.agent.ask(ListFull(), list[str]):
                    users = ", ".join(self.users_of([volume])) or "a job"
                    yield f"the private disk of {users} is full, although no fault has filled it"

    # -- before the first fault of a disk ----------------------------------------------------------

    def save(self) -> None:
        """See ClusterDisks."""
        if self._agent is None and self._volumes is not None:
            raise VolumeRefusedError(ONE_KIND)
        self.require_restorable()
        if self._agent is None:
            self._note_start_order()
            self._volumes = volumes.volumes_in(*self.nodes().values())
            labels = agent_labels(self._application)
            self._agent = AgentContainer(self.image, self._volumes, may_write=True, labels=labels)

    def make_private(self, around_restart: Callable[[], AbstractContextManager[None]]) -> None:
        """See ClusterDisks. The agent of bit rot would keep a disk mounted."""
        if self._agent is not None:
            raise VolumeRefusedError(ONE_KIND)
        covered = self.private.covers.volumes
        self.require_restorable()
        self._require_saved(covered)
        if self._volumes is None:
            self._note_start_order()
            self._volumes = covered
            self.is_damaged = True
            self.disposable.update(self.nodes())

    # -- during and after the faults ---------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """See ClusterDisks. A copy has them without `make_private`."""
        if isinstance(self._private, str):
            raise VolumeRefusedError(self._private)
        return self._private

    @property
    def labels(self) -> Mapping[str, str]:
        """See ClusterDisks. A volume cannot be uncovered while a container uses it."""
        return super().labels if isinstance(self._private, str) else self._private.labels

    @property
    def agent(self) -> AgentContainer:
        """See ClusterDisks."""
        assert self._agent is not None, "`save` has been called"
        return self._agent

    def damage(self, request: protocol.DamageFile) -> protocol.DamagedFile:
        """See ClusterDisks."""
        return super().damage(msgspec.structs.replace(request, needs_snapshot=False))

    def restore(self) -> bool:
        """End the agents of a test, and note whether the next one needs another copy."""
        self.is_spent |= self.is_damaged
        self.finder.forget()
        self._volumes = None
        with DeferredSignals():
            self.before_restore.pop_all()
            self.agents.close()
            agent, self._agent = self._agent, None
            if agent is not None:
                agent.close()
        return False
