"""The volumes of the nodes of a running application, which are saved and restored together."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from ipaddress import ip_address

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.private_volumes import PrivateVolumes
from straybit.targets.compose.disks.saved_volumes import SavedVolumes, agent_labels
from straybit.targets.compose.disks.scope_finder import (
    ScopeFinder,
    describe_missing_volume,
    why_unstoppable,
)
from straybit.targets.compose.disks.write_access import select_writable
from straybit_faults.disk import protocol
from straybit_faults.disk.protocol import NodeMounts, StoredFile

_SUBSTITUTES_UNDO = "substitutes"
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
        self.image = image
        self.guardian = guardian
        self.created = created
        self.finder = ScopeFinder(services, image, created.copies)
        self._protection: SavedVolumes | PrivateVolumes | None = None
        self.cut_numbers = itertools.count()
        self._start_order: Sequence[str] = []
        self._set_aside: list[str] = []
        self._run_without_disks = f"{self._application.run_label}-substitutes"
        self.is_damaged = False
        self.has_disaster = False
        self.is_spent = False
        """Whether it is a copy that is replaced, and not restored."""
        self.agents = ExitStack()
        """Ends the other agents that a test has started."""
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
        self.finder.calls, self.finder.save_points = calls, save_points

    @property
    def are_temporary(self) -> bool:
        """Whether straybit has created all containers and volumes, and removes them at the end."""
        return self.created.are_temporary

    @property
    def is_protected(self) -> bool:
        """Whether an earlier fault of this test has changed its disks or containers."""
        return self._protection is not None or self.is_damaged

    def may_keep_data(self) -> bool:
        """Return whether anything that the nodes store can outlive this run."""
        services = self._services
        if services.copy is not None:
            return False
        if not self.are_temporary or services.hints.may_damage:
            return True
        return bool(self._mounts_of_users_files(services.names))

    def outlives_run(self, *names: str) -> bool:
        """Return whether what these containers have stored may still be there after the run."""
        services, created = self._services, self.created
        if services.copy is not None:
            return False
        if services.hints.may_damage:
            return True
        try:
            self.finder.forget()
            scope = self.finder.current()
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

    def writable_own_files(self, name: str) -> list[volumes.ForeignMount]:
        """Return those of the user's files to which a container's processes may write now."""
        mounts = self._mounts_of_users_files([name])
        return select_writable(self._services, name, mounts, image=self.image)

    def _mounts_of_users_files(self, names: Iterable[str]) -> list[volumes.ForeignMount]:
        containers = {name: self._services.inspect(name) for name in names}
        foreign = volumes.find_foreign_mounts(self._application, containers)
        return [one for one in foreign if not self.created.copies.include(one.mount)]

    def nodes(self) -> dict[str, NodeMounts]:
        """Return the mounts of each container whose volumes a restore puts back."""
        return self.finder.current().nodes()

    def with_volumes(self) -> Mapping[str, NodeMounts]:
        """Return the mounts of each container that can write to a volume, of whatever kind."""
        services = self._services
        mounts = {name: volumes.mounts_of(services.inspect(name)) for name in services.names}
        if unused := self.created.copies.others:
            unused -= volumes.volumes_in(*self.finder.current().mounts.values())
        for own in mounts.values():
            own.update({point: None for point, volume in own.items() if volume in unused})
        return {name: mounts[name] for name in mounts if volumes.volumes_in(mounts[name])}

    def reading(self, names: Iterable[str]) -> AbstractContextManager[AgentContainer]:
        """Start an agent that can only read these volumes."""
        return closing(AgentContainer(self.image, names, labels=agent_labels(self._application)))

    def files_with(self, data: bytes) -> dict[str, list[StoredFile]]:
        """Return the files of each node that contain these bytes. This only reads."""
        nodes = self.with_volumes()
        with self.reading(volumes.volumes_in(*nodes.values())) as agent:
            return {
                name: agent.ask(protocol.FindFiles(mounts, data), list[StoredFile])
                for name, mounts in nodes.items()
            }

    def matches_in(self, names: Collection[str], pattern: str) -> set[str]:
        """Return the matches of a regular expression in the files of volumes. This only reads."""
        if not names:
            return set()
        request = protocol.FindMatches({f"/{name}": name for name in names}, pattern)
        with self.reading(names) as agent:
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
        if reason := self.finder.current().why_not(*self._services.names):
            raise VolumeRefusedError(reason)
        self.require_restorable()

    def missing_permission(self) -> str:
        """Return what the user has yet to allow for a restore, or an empty string."""
        if self._services.copy is not None:
            return ""
        return volumes.describe_missing_permission(
            self.nodes(), created=self.created.names, may_restore=self._services.hints.may_restore
        )

    def missing_copy(self, *damaged: str) -> str:
        """Return which folder of the user's these depend on, for lack of a copy; or ""."""
        scope = self.finder.current()
        for one in scope.foreign_data(*damaged):
            listed = self._services.hints.copy_mounts.get(service_of(one.container), ())
            if one.point in listed:
                return (
                    f"{one.container} runs on your own folder at {one.point}, which straybit never "
                    "damages. After `docker compose down`, straybit starts it on a copy. "
                    "If it depends on a volume that exists, also set a new COMPOSE_PROJECT_NAME"
                )
        return scope.describe_exposure(*damaged)

    def missing_volume(self, *damaged: str) -> str:
        """Return which folder of `add_volumes` these depend on, and is in no volume; or ""."""
        services = self._services
        needed = self.finder.current().dependencies.of(damaged)
        for name in services.names:
            listed = services.hints.add_volumes.get(service_of(name), ())
            missing = volumes.unmounted(listed, services.details[name])
            if missing and service_of(name) in needed:
                return (
                    f"{name} has no volume at {missing[0]}, and `add_volumes` has no effect on "
                    "containers that exist. Removing them would delete that data. So stop them, "
                    "and set a new COMPOSE_PROJECT_NAME, with which straybit creates its own"
                )
        return ""

    def require_possible(self, *damaged: str) -> None:
        """Like `require_restorable`, but take the user's permission for granted."""
        if self.has_disaster:
            raise VolumeRefusedError("a test with a Disaster has no other fault of disks. Split it")
        scope = self.finder.current()
        if reason := self.missing_copy(*damaged) or scope.why_not(*damaged):
            raise VolumeRefusedError(reason)
        nodes = scope.nodes()
        for name in damaged:
            if name not in nodes:
                raise VolumeRefusedError(describe_missing_volume(self._services, name))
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
            self.disposable.update(self.nodes())

    def make_volume_private(self, name: str) -> None:
        """Restart the users of one volume of a copy, with only that on a private disk."""
        if self._protection is None:
            self._protect(PrivateVolumes, self.users_of([name]), {name})
        elif name not in self._protection.names:
            raise VolumeRefusedError("another folder has a private disk already. Split the test")

    def _protect(
        self,
        kind: type[SavedVolumes | PrivateVolumes],
        users: Collection[str],
        names: Collection[str] = (),
    ) -> None:
        """Interrupt the nodes to protect their volumes. No other place does so before a fault."""
        names = names or volumes.volumes_in(*self.nodes().values())
        self._note_start_order()
        with DeferredSignals(), ExitStack() as on_error:
            self._protection = kind(
                self._services,
                names,
                users=self.in_start_order(users),
                image=self.image,
                guardian=self.guardian,
                created=self.created,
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

    def set_aside(self, names: Collection[str]) -> None:
        """Note that other containers are about to take the place of these until the restore."""
        self._note_start_order()
        self.guardian.set_undo(_SUBSTITUTES_UNDO, [Removal(self._run_without_disks)])
        self._set_aside += names
        self.is_damaged = True

    def _note_start_order(self) -> None:
        """The engine gives out the lowest free address, and peers may remember the old ones."""
        self._start_order = sorted(self._services.names, key=self._addresses)

    def _addresses(self, name: str) -> list[int]:
        container = self._application.inspect(self._services.id_of(name))
        addresses = container.addresses if container else ()
        return sorted(int(ip_address(address)) for address in addresses)

    # -- during and after the faults ---------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """The disks, which exist from `make_private` to `restore`."""
        if not isinstance(self._protection, PrivateVolumes):
            raise EngineError("the volumes have been restored already")
        return self._protection.disks

    @property
    def labels(self) -> Mapping[str, str]:
        """A container with these is removed by the restore, after `make_private` or `set_aside`."""
        if isinstance(self._protection, PrivateVolumes):
            return self._protection.disks.labels
        return {RUN: self._run_without_disks, OWNER: this_owner()}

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
        self._services.start_together(self.in_start_order(names))

    def in_start_order(self, names: Collection[str]) -> list[str]:
        """Return containers in the order of their addresses before the first fault, if any."""
        ranks = {name: rank for rank, name in enumerate(self._start_order)}
        return sorted(set(names), key=lambda name: ranks.get(name, len(ranks)))

    def discard(self) -> None:
        """End all agents of a copy that is about to be removed, and put nothing back."""
        with DeferredSignals():
            self.before_restore.pop_all()
            self.agents.close()
            protection, self._protection = self._protection, None
            if isinstance(protection, PrivateVolumes):
                protection.disks.agent.close()
            elif protection is not None:
                protection.restore(is_damaged=False)

    def restore(self) -> bool:
        """Put all volumes back if one was damaged, and return whether one was.

        The nodes are started again, but may not be ready. Ctrl-C waits for all of this.
        The snapshot is removed, unless the restore fails. A copy that `is_spent` stays as it is.
        """
        if self.is_spent:
            return False
        with DeferredSignals():
            self.before_restore.close()
            self.disposable = set()
            self.finder.forget()
            protection, self._protection = self._protection, None
            was_damaged, self.is_damaged = self.is_damaged, False
            stopped, self._set_aside = self._set_aside, []
            if stopped:
                self.guardian.do(Removal(self._run_without_disks))
            if isinstance(protection, PrivateVolumes):
                protection.restore()
                stopped += protection.users
            elif protection is not None:
                protection.restore(is_damaged=was_damaged)
            self.start(set(stopped).intersection(self._services.names))
            return was_damaged
