"""The volumes of an application that is tested in place, which are saved and restored together."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, ExitStack

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Removal
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.cluster_disks import ONE_KIND, ClusterDisks
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.private_volumes import PrivateVolumes
from straybit.targets.compose.disks.saved_volumes import SavedVolumes
from straybit.targets.compose.disks.scope_finder import why_unstoppable


class RestoredDisks(ClusterDisks):
    """Protects the volumes before a test's first fault of a disk, and puts them back after it."""

    _protection: SavedVolumes | PrivateVolumes | None = None

    @property
    def _protected_volumes(self) -> Collection[str] | None:
        return None if self._protection is None else self._protection.names

    def may_keep_data(self) -> bool:
        """See ClusterDisks."""
        services = self._services
        if not self.are_temporary or services.description.may_damage:
            return True
        return bool(self._mounts_of_users_files(services.names))

    def outlives_run(self, *names: str) -> bool:
        """See ClusterDisks."""
        services, created = self._services, self.created
        if services.description.may_damage:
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

    def missing_permission(self) -> str:
        """See ClusterDisks."""
        return volumes.describe_missing_permission(
            self.nodes(),
            created=self.created.names,
            may_restore=self._services.description.may_restore,
        )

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

    def _protect(self, kind: type[SavedVolumes | PrivateVolumes], users: Collection[str]) -> None:
        """Interrupt the nodes to protect their volumes. No other place does so before a fault."""
        names = volumes.volumes_in(*self.nodes().values())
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
            raise VolumeRefusedError(ONE_KIND)
        self._require_saved(self._protection.names)
        return True

    def _require_restartable(self, names: Iterable[str]) -> None:
        for name in names:
            if not self._services.running(name):
                raise VolumeRefusedError(f"{name} is not running. End that fault first")
            if reason := why_unstoppable(self._services, name):
                raise VolumeRefusedError(reason)

    # -- during and after the faults ---------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """The disks, which exist from `make_private` to `restore`."""
        if not isinstance(self._protection, PrivateVolumes):
            raise EngineError("the volumes have been restored already")
        return self._protection.disks

    @property
    def labels(self) -> Mapping[str, str]:
        """See ClusterDisks."""
        if isinstance(self._protection, PrivateVolumes):
            return self._protection.disks.labels
        return super().labels

    @property
    def agent(self) -> AgentContainer:
        """The agent, which runs from `save` to `restore`."""
        if not isinstance(self._protection, SavedVolumes):
            raise EngineError("the volumes have been restored already")
        return self._protection.agent

    def restore(self) -> bool:
        """Put all volumes back if one was damaged, and return whether one was.

        The nodes are started again, but may not be ready. Ctrl-C waits for all of this.
        The snapshot is removed, unless the restore fails.
        """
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
