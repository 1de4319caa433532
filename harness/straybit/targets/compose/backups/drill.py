"""The `Backups` of a compose file."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.backups import Backups, Loss
from straybit.chaos.errors import InvalidTrial, Retry, UnsupportedError
from straybit.chaos.history.backup import FolderChange
from straybit.targets.compose.backups.commands import DrillCommands
from straybit.targets.compose.backups.containers import DrillContainers
from straybit.targets.compose.backups.folders import StoreFolders
from straybit.targets.compose.description.backups import EXAMPLE
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.stops import halt
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.store_drivers.driven_backup import DrivenBackup
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.names import suggest_alternatives

UNCHANGED_S = 10.0
"""An empty server may lack a login or a peer until the restore. It gets this long to find them."""


class ContainerBackups(Backups):
    """See `Backups`."""

    def __init__(self, system: ComposeSystem) -> None:
        self._system = system

    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> ContainerDrill:
        """See Backups."""
        services = self._system.backend.services
        described = services.description.backups
        if name not in described:
            advice = f"write `backups: {EXAMPLE}`"
            if described:
                advice = suggest_alternatives(name, list(described), "there are")
            raise UnsupportedError(f"{fault}: x-straybit has no backup of {name!r}; {advice}")
        if not self._system.is_sealed:
            raise InvalidTrial(f"{fault} needs a sealed copy", retry=Retry.SEALED)
        return ContainerDrill(self._system, name, fault, keeps_old=keeps_old, fills_disk=fills_disk)


class ContainerDrill:
    """See `Drill`."""

    _folders: StoreFolders

    def __init__(
        self, system: ComposeSystem, name: str, fault: str, *, keeps_old: bool, fills_disk: bool
    ) -> None:
        self._system = system
        self._host = host = system.backend
        self._services = host.services
        assert host.services.copy is not None, "a drill only runs on a copy"
        self._drill_containers = DrillContainers(system, host.services.copy)
        self._runner = DrillCommands(self._drill_containers, host.services)
        self._explaining = partial(explaining, fault)
        self._keeps_old = keeps_old
        self._fills_disk = fills_disk
        description = host.services.description
        self._settings = description.backups[name]
        store = description.stores.get(name) or description.driven.get(name)
        self._containers = host.containers_of(*(store.nodes if store else [name]))
        self.nodes = tuple(map(host.node_of, self._containers))
        driven = (one for one in host.driven if self._containers[0] in one.containers)
        self._store = DrivenBackup(next(driven, None))
        with self._explaining():
            if (fills_disk or not keeps_old) and not self._settings.folders:
                raise VolumeRefusedError(f"it needs the `folder` of backups.{name}")
            self._drill_containers.require(self._involved)
            self._require_volumes()

    def _require_volumes(self) -> None:
        for name, (folder, *_) in self._system.disks.finder.unmounted_data(
            self._containers
        ).items():
            raise VolumeRefusedError(
                f"{name} keeps data in {folder.path}, which is in no volume, and so out of a "
                f"restore's reach. Give it a volume at {folder.point}"
            )

    def _commands(self, key: str, leader: str) -> dict[str, str]:
        return self._settings.commands(container_of(leader), self._services.description.groups)[key]

    @property
    def _involved(self) -> list[str]:
        """The nodes, and the containers of the commands."""
        by_key = self._settings.commands(self._containers[0], self._services.description.groups)
        runners = (name for commands in by_key.values() for name in commands)
        return list(dict.fromkeys([*self._containers, *runners]))

    # -- before the workload -----------------------------------------------------------------------

    def prepare(self) -> None:
        """See Drill."""
        disks = self._system.disks
        with self._explaining():
            if disks.is_protected and not disks.has_disaster:
                raise VolumeRefusedError("it needs a test without other faults of disks. Split it")
            for name in self._services.names:
                if not self._services.running(name):
                    raise VolumeRefusedError(f"{name} is not running. End that fault first")
            disks.set_aside(self._containers)
            disks.has_disaster = True
            self._folders = self._find_folders()
            if self._fills_disk:
                self._require_private_disk()
            self._folders.agent = self._drill_containers.open_agent(self._folders.volumes)
            disks.agents.enter_context(self._store.during_drill())
            if not self._keeps_old:
                self._folders.remove_backups()

    def _find_folders(self) -> StoreFolders:
        scope = self._system.disks.finder.current()
        data_points = {}
        for name in self._containers:
            mounts = scope.mounts.get(name, {})
            data_points[name] = {point for point, volume in mounts.items() if volume}
        volumes = {name: self._drill_containers.volumes_of(name) for name in self._involved}
        return StoreFolders(volumes, data_points, self._settings.folders)

    def _require_private_disk(self) -> None:
        if self._folders.of_backups not in self._system.disks.private.covers.volumes:
            raise VolumeRefusedError("its `folder` is on no disk that straybit can fill")

    # -- the backup --------------------------------------------------------------------------------

    def prepare_store(self) -> str:
        """See Drill."""
        with self._explaining():
            self._folders.mark()
        return self._store.prepare()

    def churn(self) -> str:
        """See Drill."""
        return self._store.churn()

    def begin_backup(self, leader: str) -> Future[str]:
        """See Drill."""
        with self._explaining():
            return self._runner.start("backup", self._commands("backup", leader))

    @contextmanager
    def filling_disk(self) -> Iterator[Callable[[], bool]]:
        """See Drill."""
        with self._explaining(), self._folders.filled(self._system.disks.private) as is_used_up:
            yield is_used_up

    def inspect_folder(self) -> FolderChange | None:
        """See Drill."""
        with self._explaining():
            return self._folders.inspect_backups()

    def describe_archive(self) -> str:
        """See Drill."""
        return self._store.describe_archive()

    def halt(self) -> None:
        """See Drill."""
        with self._explaining():
            halt(self._services, self._containers)

    def restart(self) -> None:
        """See Drill."""
        with self._explaining():
            self._system.disks.start(self._containers)
            if problems := self._system.await_restart():
                raise InvalidTrial(f"the store did not work again after the kill: {problems[0]}")

    # -- the disaster, and the restore -------------------------------------------------------------

    def lose_data(self, pattern: str) -> Loss:
        """See Drill."""
        with self._explaining():
            survivors = (
                self._folders.describe_survivors(pattern) if self._settings.restore_files else ""
            )
            losses = self._folders.erase_data()
            self._drill_containers.replace(self._containers)
        receipts = {self._host.node_of(name): loss for name, loss in losses.items()}
        return Loss({node: f"{node} lost {loss}" for node, loss in receipts.items()}, survivors)

    def restore(self, leader: str, *, inspect_empty: Callable[[], None]) -> str:
        """See Drill."""
        with self._explaining(), self._without_application():
            if failure := self._runner.run(
                "restore_files", self._commands("restore_files", leader)
            ):
                return failure
            self._system.disks.start(self._containers)
            if not (commands := self._commands("restore", leader)):
                return ""
            self._await_servers()
            if not self._settings.restore_files:
                inspect_empty()
            return self._runner.run("restore", commands)

    @contextmanager
    def _without_application(self) -> Iterator[None]:
        """An operator would stop it, too, since it would write to a half restored store."""
        services = self._services
        with ExitStack() as stack:
            for name in services.names:
                is_caller = service_of(name) in services.description.callers
                if is_caller and name not in self._involved and services.running(name):
                    services.pause(name)
                    stack.callback(services.unpause, name)
            yield

    def _await_servers(self) -> None:
        answered_at = float("inf")

        def is_settled() -> bool:
            nonlocal answered_at
            if not any(map(self._system.health.failure_of, self._containers)):
                return True
            answered_at = min(answered_at, LIVE.now()) if self._store.answers() else float("inf")
            return LIVE.now() > answered_at + UNCHANGED_S

        timeout_s = self._services.start_timeout_s
        with waiting_for("the new servers to start", timeout_s):
            LIVE.wait_until(is_settled, timeout_s, every_s=START_POLL_S)
