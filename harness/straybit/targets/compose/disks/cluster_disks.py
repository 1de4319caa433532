"""The volumes of the nodes of a running application, as the faults of disks see them."""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing
from ipaddress import ip_address

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.guardian import Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.saved_volumes import agent_labels
from straybit.targets.compose.disks.scope_finder import (
    ScopeFinder,
    describe_missing_volume,
)
from straybit.targets.compose.disks.write_access import select_writable
from straybit_faults.disk import protocol
from straybit_faults.disk.protocol import NodeMounts, StoredFile

_SUBSTITUTES_UNDO = "substitutes"
ONE_KIND = "one test cannot have both BitRot and a fault of whole disks. Split it"


class ClusterDisks(ABC):
    """Decides which volumes a test may damage. `CopyDisks` and `RestoredDisks` deal with damage.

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
    @abstractmethod
    def _protected_volumes(self) -> Collection[str] | None:
        """The volumes that this test may damage; None before its first fault of a disk."""

    @property
    def is_protected(self) -> bool:
        """Whether an earlier fault of this test has changed its disks or containers."""
        return self._protected_volumes is not None or self.is_damaged

    @abstractmethod
    def may_keep_data(self) -> bool:
        """Return whether anything that the nodes store can outlive this run."""

    @abstractmethod
    def outlives_run(self, *names: str) -> bool:
        """Return whether what these containers have stored may still be there after the run."""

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
        if self._protected_volumes is not None:
            self._require_saved(self._protected_volumes)
        self.require_possible(*damaged)
        if reason := self.missing_permission():
            raise VolumeRefusedError(reason)

    def require_all_restorable(self) -> None:
        """Refuse unless every service can be put back, for a search that may damage any."""
        if reason := self.finder.current().why_not(*self._services.names):
            raise VolumeRefusedError(reason)
        self.require_restorable()

    @abstractmethod
    def missing_permission(self) -> str:
        """Return what the user has yet to allow for a restore, or an empty string."""

    def missing_copy(self, *damaged: str) -> str:
        """Return which folder of the user's these depend on, for lack of a copy; or ""."""
        scope = self.finder.current()
        for one in scope.foreign_data(*damaged):
            listed = self._services.description.copy_mounts.get(service_of(one.container), ())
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
            listed = services.description.add_volumes.get(service_of(name), ())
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

    @abstractmethod
    def save(self) -> None:
        """Get ready for bit rot, and start the `agent`."""

    @abstractmethod
    def make_private(self, around_restart: Callable[[], AbstractContextManager[None]]) -> None:
        """Get ready for faults of whole disks. A restart for that takes place inside that block."""

    def _require_saved(self, saved: Collection[str]) -> None:
        for name, mounts in self.nodes().items():
            if not volumes.volumes_in(mounts).issubset(saved):
                if name in self.disposable:
                    raise VolumeRefusedError(f"{name} has a new volume. Use a test of its own")
                raise VolumeRefusedError(
                    f"the new container of {name} has a volume that is not in the snapshot. "
                    "Replace it before the test's first fault of a disk, or let it keep its volumes"
                )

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
    @abstractmethod
    def private(self) -> PrivateDisks:
        """The private disks. Call `make_private` first."""

    @property
    def labels(self) -> Mapping[str, str]:
        """A container with these is removed in the end, after `make_private` or `set_aside`."""
        return {RUN: self._run_without_disks, OWNER: this_owner()}

    @property
    @abstractmethod
    def agent(self) -> AgentContainer:
        """The agent of bit rot. Call `save` first."""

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

    @abstractmethod
    def restore(self) -> bool:
        """Deal with the damage of a test, and return whether that has restarted the nodes."""
