"""The volumes of the nodes of a running application, which are saved and restored together."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from ipaddress import ip_address

from straybit.backends import BackendError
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
from straybit.targets.compose.disks.scope import RestoreScope
from straybit.targets.compose.disks.scope_finder import (
    ScopeFinder,
    describe_missing_volume,
    why_unstoppable,
)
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
        self._finder = ScopeFinder(services, image, created.copies)
        self._protection: SavedVolumes | PrivateVolumes | None = None
        self.cut_numbers = itertools.count()
        self._start_order: Sequence[str] = []
        self.is_damaged = False
        self.disposable: set[str] = set()
        """The containers whose data a restore discards, because it is not in the user's volumes."""
        self.before_restore = ExitStack()
        """Undoes what else a test has changed on private disks."""

    def consult(
        self,
        *,
        calls: Callable[[], Collection[tuple[str, str]]],
        save_points: Callable[[], Mapping[str, str]],
    ) -> None:
        """Learn from these who depends on whom, and where data will be; see `ComposeHost`."""
        self._finder.calls, self._finder.save_points = calls, save_points

    def scope_with_copies(
        self, stores: Collection[str]
    ) -> tuple[RestoreScope, list[volumes.ForeignMount]]:
        """See `ScopeFinder.with_copies`."""
        return self._finder.with_copies(stores)

    @property
    def are_temporary(self) -> bool:
        """Whether straybit has created all containers and volumes, and removes them at the end."""
        return self._created.are_temporary

    def may_keep_data(self) -> bool:
        """Return whether anything that the nodes store can outlive this run."""
        services = self._services
        if not self.are_temporary or services.hints.may_damage:
            return True
        return bool(self._mounts_of_users_files(services.names))

    def outlives_run(self, *names: str) -> bool:
        """Return whether what these containers have stored may still be there after the run."""
        services, created = self._services, self._created
        if services.hints.may_damage:
            return True
        try:
            self._finder.forget()
            scope = self._finder.current()
        except BackendError:
            return True
        needed = scope.dependencies.of(names)
        holders = [name for name in services.names if service_of(name) in needed]
        in_volumes = volumes.volumes_in(*(scope.mounts.get(name, {}) for name in holders))
        if not (created.temporary_services >= needed and created.temporary >= in_volumes):
            return True
        return any(not created.copies.include(one.mount) for one in scope.foreign_data(*names))

    def own_files_of(self, name: str) -> set[str]:
        """Return the mount points at which a container could write to what is the user's."""
        return {one.point for one in self._mounts_of_users_files([name])}

    def _mounts_of_users_files(self, names: Iterable[str]) -> list[volumes.ForeignMount]:
        containers = {name: self._services.inspect(name) for name in names}
        foreign = volumes.find_foreign_mounts(self._application, containers)
        return [one for one in foreign if not self._created.copies.include(one.mount)]

    def nodes(self) -> dict[str, NodeMounts]:
        """Return the mounts of each container whose volumes a restore puts back."""
        return self._finder.current().nodes()

    def with_volumes(self) -> Mapping[str, NodeMounts]:
        """Return the mounts of each container that can write to a volume, of whatever kind."""
        services = self._services
        mounts = {name: volumes.mounts_of(services.inspect(name)) for name in services.names}
        if unused := self._created.copies.others:
            unused -= volumes.volumes_in(*self._finder.current().mounts.values())
        for own in mounts.values():
            own.update({point: None for point, volume in own.items() if volume in unused})
        return {name: mounts[name] for name in mounts if volumes.volumes_in(mounts[name])}

    def files_with(self, data: bytes) -> dict[str, list[StoredFile]]:
        """Return the files of each node that contain these bytes. This only reads."""
        nodes = self.with_volumes()
        names = volumes.volumes_in(*nodes.values())
        labels = agent_labels(self._application)
        with closing(AgentContainer(self._image, names, labels=labels)) as agent:
            return {
                name: agent.ask(protocol.FindFiles(mounts, data), list[StoredFile])
                for name, mounts in nodes.items()
            }

    def matches_in(self, names: Collection[str], pattern: str) -> set[str]:
        """Return the matches of a regular expression in the files of volumes. This only reads."""
        if not names:
            return set()
        request = protocol.FindMatches({f"/{name}": name for name in names}, pattern)
        labels = agent_labels(self._application)
        with closing(AgentContainer(self._image, names, labels=labels)) as agent:
            return agent.ask(request, set[str])

    def require_restorable(self, *damaged: str) -> None:
        """Refuse unless these containers, and all that they depend on, can be put back."""
        if self._protection is not None:
            self._require_saved(self._protection.names)
        self.require_possible(*damaged)
        if reason := self.missing_permission():
            raise VolumeRefusedError(reason)

    def require_all_restorable(self) -> None:
        """Refuse unless every service can be put back, for a search that may damage any."""
        if reason := self._finder.current().why_not(*self._services.names):
            raise VolumeRefusedError(reason)
        self.require_restorable()

    def missing_permission(self) -> str:
        """Return what the user has yet to allow for a restore, or an empty string."""
        return volumes.describe_missing_permission(
            self.nodes(), created=self._created.names, may_restore=self._services.hints.may_restore
        )

    def missing_copy(self, *damaged: str) -> str:
        """Return which folder of the user's these depend on, for lack of a copy; or ""."""
        scope = self._finder.current()
        for one in scope.foreign_data(*damaged):
            listed = self._services.hints.copy_mounts.get(service_of(one.container), ())
            if one.point in listed:
                return (
                    f"{one.container} runs on your own folder at {one.point}, which straybit never "
                    "damages. After `docker compose down`, straybit starts it on a copy. "
                    "If it depends on a volume that exists, also set a new COMPOSE_PROJECT_NAME"
                )
        return scope.describe_exposure(*damaged)

    def require_possible(self, *damaged: str) -> None:
        """Like `require_restorable`, but take the user's permission for granted."""
        scope = self._finder.current()
        if reason := self.missing_copy(*damaged) or scope.why_not(*damaged):
            raise VolumeRefusedError(reason)
        nodes = scope.nodes()
        for name in damaged:
            if name not in nodes:
                raise VolumeRefusedError(describe_missing_volume(name))
        self.require_unshared()

    def require_unshared(self) -> None:
        """Refuse if a container outside the application uses one of the volumes."""
        names = volumes.volumes_in(*self.nodes().values())
        volumes.refuse_other_users(self._application.engine, self._application.project, names)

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
            self.disposable = set(self.nodes())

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
                if name in self.disposable:
                    raise VolumeRefusedError(f"{name} has a new volume. Use a test of its own")
                raise VolumeRefusedError(
                    f"the new container of {name} has a volume that is not in the snapshot. "
                    "Replace it before the test's first fault of a disk, or let it keep its volumes"
                )

    def _require_restartable(self, names: Iterable[str]) -> None:
        for name in names:
            if not self._services.running(name):
                raise VolumeRefusedError(f"{name} is not running. End that fault first")
            if reason := why_unstoppable(self._services, name):
                raise VolumeRefusedError(reason)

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
            self.before_restore.close()
            self.disposable = set()
            self._finder.forget()
            protection, self._protection = self._protection, None
            was_damaged, self.is_damaged = self.is_damaged, False
            if protection is None:
                return False
            if isinstance(protection, PrivateVolumes):
                protection.restore()
                return True
            protection.restore(is_damaged=was_damaged)
            return was_damaged
