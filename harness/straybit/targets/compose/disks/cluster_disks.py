"""The volumes of all nodes of a running application, which are saved and restored together."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from ipaddress import ip_address

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.private_volumes import PrivateVolumes
from straybit.targets.compose.disks.saved_volumes import SavedVolumes, agent_labels
from straybit_faults.disk import protocol
from straybit_faults.disk.protocol import NodeMounts, StoredFile

_ONE_KIND = "one test cannot have both BitRot and a fault of whole disks. Split it"


class ClusterDisks:
    """Decides whether the volumes can be restored, and protects them from a test's faults.

    Methods raise VolumeRefusedError and BackendError.
    """

    def __init__(
        self, services: ComposeServices, image: str, *, guardian: Guardian, created: CreatedVolumes
    ) -> None:
        self._services = services
        self._application = services.application
        self._image = image
        self._guardian = guardian
        self._created = created
        self._protection: SavedVolumes | PrivateVolumes | None = None
        self.cut_numbers = itertools.count()
        self._start_order: Sequence[str] = []
        self.is_damaged = False

    @property
    def are_temporary(self) -> bool:
        """Whether straybit has created all containers and volumes, and removes them at the end."""
        return self._created.are_temporary

    def may_keep_data(self) -> bool:
        """Return whether anything that the nodes store can outlive this run."""
        services = self._services
        if not self.are_temporary or services.hints.may_damage:
            return True
        containers = {name: services.inspect(name) for name in services.names}
        try:
            volumes.refuse_foreign_mounts(self._application, containers)
        except VolumeRefusedError:
            return True
        return False

    def nodes(self) -> dict[str, NodeMounts]:
        """Return the mounts of each container that can write to a volume."""
        services = self._services
        mounts = {name: volumes.mounts_of(services.inspect(name)) for name in services.names}
        return {name: mounts[name] for name in mounts if volumes.volumes_in(mounts[name])}

    def files_with(self, data: bytes) -> dict[str, list[StoredFile]]:
        """Return the files of each node that contain these bytes. This only reads."""
        nodes = self.nodes()
        names = volumes.volumes_in(*nodes.values())
        labels = agent_labels(self._application)
        with closing(AgentContainer(self._image, names, labels=labels)) as agent:
            return {
                name: agent.ask(protocol.FindFiles(mounts, data), list[StoredFile])
                for name, mounts in nodes.items()
            }

    def require_restorable(self, *damaged: str) -> None:
        """Refuse unless the whole cluster can be put back after damage to these containers."""
        self.require_possible(*damaged)
        if reason := self.missing_permission():
            raise VolumeRefusedError(reason)

    def missing_permission(self) -> str:
        """Return what the user has yet to allow for a restore, or an empty string."""
        return volumes.describe_missing_permission(
            self.nodes(), created=self._created.names, may_restore=self._services.hints.may_restore
        )

    def require_possible(self, *damaged: str) -> None:
        """Like `require_restorable`, but take the user's permission for granted."""
        services = self._services
        application = self._application
        containers = {name: services.inspect(name) for name in services.names}
        volumes.refuse_foreign_mounts(application, containers)
        nodes = self.nodes()
        for name in (*damaged, *self._peers_of(nodes)):
            if name not in nodes:
                raise VolumeRefusedError(
                    f"{name} has no writable volume, and straybit neither damages nor restores "
                    "a container's own layer. Give it a volume for its data"
                )
        names = volumes.volumes_in(*nodes.values())
        volumes.refuse_other_users(application.engine, application.project, names)
        for name in nodes:
            self._require_stoppable(name)

    def _require_stoppable(self, name: str) -> None:
        if refusal := self._services.stop_refusal(service_of(name)):
            raise VolumeRefusedError(
                f"a restore has to stop {name}, but {refusal.reason}. {refusal.advice}"
            )

    def _peers_of(self, nodes: Iterable[str]) -> list[str]:
        """Return the containers whose data is read by the same command or driver as a node's."""
        hints = self._services.hints
        stores = {service: name for name, one in hints.stores.items() for service in one.nodes}
        peers = []
        for commands in (hints.read, hints.get, hints.state, stores):
            of_nodes = {commands.get(service_of(node)) for node in nodes} - {None}
            for name in self._services.names:
                if commands.get(service_of(name)) in of_nodes:
                    peers.append(name)
        return peers

    def users_of(self, names: Collection[str]) -> list[str]:
        """Return the containers that mount any of these volumes, even if only to read it."""
        details = self._services.details
        return [
            name
            for name in self._services.names
            if any(mount.name in names for mount in details[name].mounts)
        ]

    # -- before the first fault of a disk ----------------------------------------------------------

    def save(self) -> None:
        """Take a snapshot of all volumes at one moment, unless there is one."""
        if not self._is_protected_by(SavedVolumes):
            self.require_restorable()
            self._protect(SavedVolumes, self.nodes())

    def make_private(self, around_restart: Callable[[], AbstractContextManager[None]]) -> None:
        """Restart all nodes on copies of their volumes inside that block, only once."""
        if not self._is_protected_by(PrivateVolumes):
            self.require_restorable()
            users = self.users_of(volumes.volumes_in(*self.nodes().values()))
            self._require_restartable(users)
            with around_restart():
                self._protect(PrivateVolumes, users)

    def _protect(self, kind: type[SavedVolumes | PrivateVolumes], users: Iterable[str]) -> None:
        """Interrupt the nodes to protect their volumes. No other place does so before a fault."""
        names = volumes.volumes_in(*self.nodes().values())
        # The engine gives out the lowest free address, and peers may remember the old ones.
        self._start_order = sorted(users, key=self._addresses)
        with DeferredSignals(), ExitStack() as on_error:
            self._protection = kind(
                self._services,
                names,
                users=self._start_order,
                image=self._image,
                guardian=self._guardian,
                created=self._created,
            )
            self.is_damaged |= kind is PrivateVolumes  # the nodes must always move back
            on_error.callback(self.restore)
            self._protection.begin()
            on_error.pop_all()

    def _is_protected_by(self, kind: type[SavedVolumes | PrivateVolumes]) -> bool:
        if self._protection is None:
            return False
        if not isinstance(self._protection, kind):
            raise VolumeRefusedError(_ONE_KIND)
        self._require_saved(self._protection.names)
        return True

    def _require_saved(self, saved: Collection[str]) -> None:
        for name, mounts in self.nodes().items():
            if not volumes.volumes_in(mounts).issubset(saved):
                raise VolumeRefusedError(
                    f"the new container of {name} has a volume that is not in the snapshot. "
                    "Replace it before the test's first fault of a disk, or let it keep its volumes"
                )

    def _require_restartable(self, names: Iterable[str]) -> None:
        for name in names:
            if not self._services.running(name):
                raise VolumeRefusedError(f"{name} is not running. End that fault first")
            self._require_stoppable(name)

    def _addresses(self, name: str) -> list[int]:
        addresses = self._services.inspect(name).addresses
        return sorted(int(ip_address(address)) for address in addresses)

    # -- during and after the faults ---------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """The disks, which exist from `make_private` to `restore`."""
        if not isinstance(self._protection, PrivateVolumes):
            raise EngineError("the volumes have been restored already")
        return self._protection.disks

    @property
    def agent(self) -> AgentContainer:
        """The agent, which runs from `save` to `restore`."""
        if not isinstance(self._protection, SavedVolumes):
            raise EngineError("the volumes have been restored already")
        return self._protection.agent

    def damage(self, request: protocol.DamageFile) -> protocol.DamagedFile:
        """Damage a file. Call `save` first, and stop or pause the file's node."""
        was_damaged = self.is_damaged
        self.is_damaged = True
        try:
            return self.agent.ask(request, protocol.DamagedFile)
        except VolumeRefusedError:
            self.is_damaged = was_damaged
            raise

    def start(self, names: Collection[str]) -> None:
        """Start those of these containers that have exited, in the order of their addresses."""
        self._services.start_together([name for name in self._start_order if name in names])

    def restore(self) -> bool:
        """Put all volumes back if one was damaged, and return whether one was.

        The nodes are started again, but may not be ready. Ctrl-C waits for all of this.
        The snapshot is removed, unless the restore fails.
        """
        with DeferredSignals():
            protection, self._protection = self._protection, None
            was_damaged, self.is_damaged = self.is_damaged, False
            if protection is None:
                return False
            if isinstance(protection, PrivateVolumes):
                protection.restore()
                return True
            protection.restore(is_damaged=was_damaged)
            return was_damaged
