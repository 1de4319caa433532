"""Test the backup of a compose application: back up, erase the data, and restore it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from functools import partial

from typing_extensions import override

from straybit.backends.containers.containers import service_of
from straybit.causes.records import Cause
from straybit.chaos.backups import Backups, Loss, RestoreWitness
from straybit.chaos.errors import InvalidTrial, Retry, UnsupportedError
from straybit.chaos.examiner import Examiner
from straybit.chaos.history.backup import FolderChange
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.connections.connection import Kind
from straybit.targets.compose.backups.commands import DrillCommands
from straybit.targets.compose.backups.containers import DrillContainers
from straybit.targets.compose.backups.folders import StoreFolders
from straybit.targets.compose.backups.revival import Revival
from straybit.targets.compose.backups.scope import DisasterScope
from straybit.targets.compose.description.backups import EXAMPLE
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.data_folders import list_unmounted
from straybit.targets.compose.disks.stops import halt
from straybit.targets.compose.store_drivers.driven_backup import DrivenBackup
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.names import suggest_alternatives


class ContainerBackups(Backups):
    """Creates the tests that back up, erase and restore data, one for each described backup.

    The user describes the backups under `backups`.
    """

    def __init__(self, system: ComposeSystem) -> None:
        self._system = system

    @override
    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> ContainerDrill:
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


class ContainerDrill(Examiner):
    """Tests a backup on the containers of a sealed copy: back up, erase the data, and restore it.

    It implements `Drill`.
    """

    _folders: StoreFolders

    def __init__(
        self, system: ComposeSystem, name: str, fault: str, *, keeps_old: bool, fills_disk: bool
    ) -> None:
        self._system = system
        self._host = host = system.backend
        self._services = services = host.services
        assert services.copy is not None, "a drill only runs on a copy"
        self._copy = services.copy
        self._scope = scope = DisasterScope(host, name)
        self.is_whole = scope.is_whole
        self._containers = DrillContainers(system, services.copy)
        self._explaining = partial(explaining, fault)
        self._keeps_old = keeps_old
        self._fills_disk = fills_disk
        with self._explaining():
            if (fills_disk or not keeps_old) and not scope.settings.folders:
                raise VolumeRefusedError(f"it needs the `folder` of backups.{name}")
            self._containers.require(scope.involved)
            self._require_volumes()
            if self.is_whole:
                self._folders = self._find_folders()
                scope.spare(self._folders.doom_all(scope.victims))
                self._require_own_data()
        self.nodes = tuple(map(host.node_of, scope.victims))
        self.has_store = bool(scope.stores)
        driven = [one for one in host.driven if one.containers[0] in scope.victims]
        if not self.is_whole and any(store.settings.cache for store in driven):
            raise UnsupportedError(f"{fault}: with `cache: true`, its restore owes nothing")
        self._stores = DrivenBackup(driven, are_optional=self.is_whole)
        self._runner = DrillCommands(
            self._containers, services, scope.settings.keep_entrypoint, self._stores.logins
        )
        self._revival = Revival(system, services.copy, scope, self._stores.answer)

    def _require_volumes(self) -> None:
        unmounted = list_unmounted(self._services, self._scope.stores, self._host.save_points())
        for name, (folder, *_) in unmounted.items():
            raise VolumeRefusedError(
                f"{name} keeps data in {folder.path}, which is in no volume, and so out of a "
                f"restore's reach. Give it a volume at {folder.point}"
            )

    def _require_own_data(self) -> None:
        described = self._services.description.own_data
        others = [name for name in self._scope.victims if name not in self._scope.stores]
        with_data = filter(self._folders.has_doomed_data, others) if described else others
        if lacking := sorted(set(map(service_of, with_data)).difference(described)):
            entries = ", ".join(f"{name}: {{}}" for name in lacking)
            raise VolumeRefusedError(
                f"it has to compare your files. That needs `own_data` with `{entries}`, "
                "and no `copy: false`"
            )

    def _find_folders(self) -> StoreFolders:
        mounts = {name: self._containers.mounts_of(name) for name in self._scope.involved}
        return StoreFolders(mounts, self._scope.settings.folders)

    # -- before the workload -----------------------------------------------------------------------

    def prepare(self) -> None:
        """Check that a backup can be tested, and prepare the copy's volumes and backup folder."""
        disks = self._system.disks
        with self._explaining():
            if disks.has_had_fault and not disks.has_disaster:
                raise VolumeRefusedError("it needs a test without other faults of disks. Split it")
            for name in self._services.names:
                if not self._services.running(name):
                    raise VolumeRefusedError(f"{name} is not running. End that fault first")
            disks.prepare_new_containers()
            disks.has_disaster = True
            if not self.is_whole:
                self._folders = self._find_folders()
                self._folders.doom_store(self._find_data_points())
            if self._fills_disk:
                self._require_private_disk()
            self._folders.agent = self._containers.open_agent(self._folders.volumes)
            disks.agents.enter_context(self._stores.during_drill())
            if self.is_whole:
                self._leave_out_survivors()
                self._leave_out_brokers()
            if not self._keeps_old:
                self._folders.remove_backups()

    def _find_data_points(self) -> dict[str, set[str]]:
        mounts = self._system.disks.nodes()
        return {
            name: {point for point, volume in mounts.get(name, {}).items() if volume}
            for name in self._scope.victims
        }

    def _require_private_disk(self) -> None:
        if self._folders.of_backups not in self._system.disks.private.covers.volumes:
            raise VolumeRefusedError("its `folder` is on no disk that straybit can fill")

    def _leave_out_survivors(self) -> None:
        """Exclude from the verification of a restore the files that were never erased.

        They would otherwise count as restored from the backup.
        """
        spared = {}
        for name in self._services.names:
            files = self._folders.find_single_files(name)
            spared[name] = (*self._folders.find_kept(name), *files)
            if files:
                paths = ", ".join(files)
                gap = f"The backup of {paths} in {name}: the disaster takes only folders."
                self._host.other_gaps[gap] = None
        self._system.disks.agents.enter_context(self._host.own_data.sparing(spared))
        for job, volume in self._scope.find_volumes_of_jobs(self._copy):
            gap = f"The backup of the volume {volume}: only {job} writes to it, so it survives."
            self._host.other_gaps[gap] = None

    def _leave_out_brokers(self) -> None:
        stores = self._system.data.stores
        for broker in [store for store in stores if store.nodes_with(Kind.SEND)]:
            stores.remove(broker)
            self._system.disks.agents.callback(stores.append, broker)
            gap = f"The backup of {broker.name}: after a disaster, a broker only has to work again."
            self._host.other_gaps[gap] = None

    # -- the backup --------------------------------------------------------------------------------

    def prepare_store(self) -> str:
        """Prepare the stores for a backup, and record the state that a restore is compared with.

        That is which of their health checks pass, and which data and backup files exist already.
        """
        with self._explaining():
            self._revival.learn()
            self._folders.mark()
        return self._stores.prepare()

    def churn(self) -> str:
        """Make the stores checkpoint or compact their files once. Return an error, or ""."""
        return self._stores.churn()

    def begin_backup(self, leader: str) -> Future[str]:
        """Start the user's backup commands, and return a future of their error message.

        The message is "" after a success.
        """
        with self._explaining():
            return self._runner.start("backup", self._scope.commands("backup", leader))

    @contextmanager
    def filling_disk(self) -> Iterator[Callable[[], bool]]:
        """Keep the disk that receives the backup almost full during a `with` block.

        Yield a function that tells whether the backup has used up the remaining space.
        """
        with self._explaining(), self._folders.filled(self._system.disks.private) as is_used_up:
            yield is_used_up

    def inspect_folder(self) -> FolderChange | None:
        """Count the files in the backup folder that predate the backup, and those it wrote.

        Return None if the description names no backup folder.
        """
        with self._explaining():
            return self._folders.inspect_backups()

    def describe_archive(self) -> str:
        """Return the error that a store reports for the archiving of its write-ahead log, or ""."""
        return self._stores.describe_archive()

    def interrupt(self) -> None:
        """Kill the stores' containers, to interrupt a running backup.

        If the backup covers no store, kill all containers whose data it covers.
        """
        with self._explaining():
            halt(self._services, self._scope.stores or self._scope.victims)

    def end_interruption(self) -> None:
        """Start the containers that were killed during a backup, and wait until all works again."""
        with self._explaining():
            self._system.disks.start(self._scope.stores or self._scope.victims)
            if problems := self._system.await_restart() or self._revival.await_application():
                raise InvalidTrial(f"after the kill during the backup, {problems[0]}")

    # -- the disaster, and the restore -------------------------------------------------------------

    def halt(self) -> None:
        """Kill the containers whose data is about to be erased to test a restore."""
        with self._explaining():
            halt(self._services, self._scope.victims)

    def lose_data(self, pattern: str) -> Loss:
        """Erase the services' data to test its backup, and give them new containers.

        Return how much data each node has lost, and where.
        """
        with self._explaining():
            is_unseen = self._scope.settings.restore_files and pattern
            survivors = self._folders.describe_survivors(pattern) if is_unseen else ""
            losses = self._folders.erase_data()
            runners = self._scope.runners("restore_files", "restore")
            self._containers.keep_files(set(runners).intersection(self._scope.victims))
            self._revival.replace()
            self._folders.mark()
        receipts = {self._host.node_of(name): loss for name, loss in losses.items()}
        return Loss({node: f"{node} lost {loss}" for node, loss in receipts.items()}, survivors)

    def restore(self, leader: str, witness: RestoreWitness) -> str:
        """Run the user's commands that restore a backup, and start the application.

        Return a command's failure, or "".
        """
        scope, revival = self._scope, self._revival
        with self._explaining():
            with revival.without_application() as writer:
                if failure := self._run_restore(leader, witness):
                    return failure
                revival.await_stores()
                others = [name for name in scope.victims if name not in scope.stores]
                file_count = self._folders.count_new_files(others)
                witness.inspect_restored(writer=writer, file_count=file_count)
            revival.start_application()
        return ""

    def _run_restore(self, leader: str, witness: RestoreWitness) -> str:
        scope = self._scope
        if failure := self._runner.run("restore_files", scope.commands("restore_files", leader)):
            return failure
        empty = [self._host.node_of(name) for name in scope.stores if self._is_empty(name)]
        self._revival.start_stores()
        if not (commands := scope.commands("restore", leader)):
            return ""
        self._revival.await_stores()
        witness.inspect_empty(empty)
        return self._runner.run("restore", commands)

    def _is_empty(self, store: str) -> bool:
        """Return whether an erased store will start without data during the restore of a backup.

        The user's `restore_files` command may already have put back files that the store reads at
        its start. If only one store is tested, it therefore never counts as empty with that
        command.
        """
        if self.is_whole:
            return not self._folders.count_new_files([store])
        return not self._scope.settings.restore_files

    def await_application(self) -> bool:
        """Wait for the application after a restore of a backup, and return whether it works."""
        with self._explaining():
            return not self._revival.await_application()

    def restart(self) -> None:
        """Restart the stores and their callers once more, after a backup was restored."""
        with self._explaining():
            self._revival.restart()

    def check_servers(self) -> list[Problem]:
        """Rerun the stores' Docker health checks that passed before the backup; return failures."""
        return self._revival.check_servers()

    @override
    def find_obstacle(self) -> Cause | None:
        return self._revival.find_obstacle()
