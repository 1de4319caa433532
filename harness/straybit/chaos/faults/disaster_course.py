"""The steps of one disaster: the backup, the loss, the restore, and one more restart."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from straybit.chaos.backups import Drill
from straybit.chaos.errors import CommandError, InvalidTrial, UnsupportedError
from straybit.chaos.faults.backup_run import BackupRun, Interruption
from straybit.chaos.faults.restored_watch import RestoredWatch
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.site import Site
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.once.backups import BackupFollower
from straybit.chaos.workload.protocol import Conditions
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.values import digits_of
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.waiting import waiting_for

AFTERMATH_S = 1.0
"""The least time for which the workload goes on writing after the backup."""


class DisasterCourse:
    """Runs a test of a backup: take it, erase the data, restore it, and restart the services.

    As the `RestoreWitness`, it also reads the data just before and after the restore.
    It adds the backup's `record` to the trial's history, and to the record of each workload.
    """

    run: BackupRun
    record: BackupRecord
    _history: TrialHistory

    def __init__(
        self, name: str, drill: Drill, site: Site, interruption: Interruption | None
    ) -> None:
        self.name = name
        self.drill = drill
        self.receipts: dict[str, str] = {}
        self.workloads = WorkloadSet((), site.clock, Conditions())
        self._site = site
        self._interruption = interruption
        self._leader = drill.nodes[0]
        self._stores: list[BackupFollower] = []
        self._outside_stores: list[DataWatch] = []
        self._own_losses: dict[str, int] = {}
        self._is_lost = self._is_restored = False

    def enter(self, history: TrialHistory, watches: list[DataWatch]) -> None:
        """Give a backup-and-restore test the trial's history, in which it records its results.

        If the whole application is restored,
        also keep the snapshots of its data outside the stores.
        """
        self._history = history
        self._outside_stores = watches if self.drill.is_whole else []

    # -- the backup --------------------------------------------------------------------------------

    def back_up(self) -> None:
        """Take the backups while the workload writes. Raises CommandError and UnsupportedError."""
        self._stores = self._find_stores()
        writers = BackupFollower.among(self.workloads)
        applications = [one for one in writers if one.layout.is_application]
        followers = list(dict.fromkeys([*self._stores, *applications]))
        self.run = BackupRun(
            self.drill, followers, self.workloads, self._site.clock, self._find_leader
        )
        self.record = self._history.backup = self.run.take(self._interruption)
        self.record.is_whole = self.drill.is_whole

    def _find_stores(self) -> list[BackupFollower]:
        nodes = set(self.drill.nodes)
        hit = [one for one in self.workloads if not nodes.isdisjoint(one.store.nodes)]
        followers = list(BackupFollower.among(hit))
        if self.drill.is_whole:
            if len(followers) < len(hit):
                raise UnsupportedError(f"{self.name} needs a trial without `workload`")
            return [one for one in followers if not one.layout.is_application]
        if not list(self.workloads):
            raise UnsupportedError(f"{self.name} needs a workload; add `stores` to x-straybit")
        if len(hit) != 1 or not followers or not nodes.issuperset(hit[0].store.nodes):
            raise UnsupportedError(
                f"{self.name} needs all nodes of one store of keys, rows or objects, "
                "and no `workload`. It cannot judge the messages of a broker"
            )
        return followers

    def _find_leader(self) -> str:
        if not self.drill.is_whole and self._stores[0].store.nodes_with(Kind.LEADER):
            self._leader = self._site.leader(self.drill.nodes)
        return self._leader

    # -- the loss ----------------------------------------------------------------------------------

    def _find_watches(self) -> Iterator[tuple[list[DataWatch], int]]:
        """Yield where each snapshot of the user's data is kept that a restore must be checked with.

        Each item is a list of `DataWatch` objects and an index, so that the object can be replaced.
        """
        names = {one.store.name for one in self._stores}
        for index, watch in enumerate(self.workloads.data_watches):
            if watch.store in names:
                yield self.workloads.data_watches, index
        for index in range(len(self._outside_stores)):
            yield self._outside_stores, index

    def lose(self) -> None:
        """Kill the nodes and erase their data after a backup, unless that has been done.

        The workload then pauses until the restore has ended, so that it cannot disturb the restore.
        """
        if self._is_lost:
            return
        self._is_lost = True
        clock, record = self._site.clock, self.record
        clock.pause(max(0.0, record.ended + AFTERMATH_S - clock.now()))
        for watches, index in self._find_watches():
            watches[index].keep_resting()
        record.archive = self.drill.describe_archive()
        self.drill.halt()
        self.workloads.stop()
        record.folder = record.folder or self.drill.inspect_folder()
        pattern = "|".join(digits_of(one.values.run) for one in self._stores)
        self.receipts, record.survivors = self.drill.lose_data(pattern)

    # -- the restore -------------------------------------------------------------------------------

    def restore(self) -> float:
        """Restore the data from its backup, restart the services, and resume the workload.

        Return the seconds of that restart, which are not part of the restore.
        A second call does nothing.
        """
        if self._is_restored:
            return 0.0
        self._is_restored = True
        record = self.record
        with waiting_for("the restore"):
            failure = self.drill.restore(self._leader, self)
        if record.survivors and failure:
            raise InvalidTrial(f"data survived the disaster: {record.survivors}")
        if failure:
            raise CommandError("\n".join([failure, *self._describe_circumstances()]))
        restart_s = self._restart_once_more()
        record.restored_event = next_event()
        for follower in self.run.followers:
            own_losses = self._own_losses.get(follower.store.name)
            own = self.run.complete(record, follower)
            follower.layout.backup = replace(own, own_losses=own_losses)
        self.workloads.start()
        return restart_s

    def _restart_once_more(self) -> float:
        """Restart the services after a backup was restored, and return how long that took.

        A server may only load its accounts, or an application its keys, when it starts.
        """
        clock = self._site.clock
        if not self.drill.await_application():
            self.record.lacks_restart = True
            return 0.0
        began = clock.now()
        with waiting_for("one more restart on the restored data"):
            self.drill.restart()
        return clock.now() - began

    def _describe_circumstances(self) -> list[str]:
        lines = [f"Before that, {'; '.join(self.receipts.values())}."] if self.receipts else []
        if self.record.interruption:
            lines.append(f"The backup had reported a success, although {self.record.interruption}.")
        if failure := self.record.later_failure:
            lines.append(
                f"A later backup had failed when {failure}, and may have spoiled this one."
            )
        return lines

    def inspect_empty(self, nodes: Collection[str]) -> None:
        """Record what data the stores have on new, empty volumes, before a backup is restored.

        A script of the image's first start may create some of the user's data again.
        """
        for store in self._stores:
            if set(nodes).issuperset(store.store.nodes):
                name = store.store.name
                survivors = store.follow_backup().describe_survivors()
                self.record.survivors = self.record.survivors or survivors
                watches = (one for one in self.workloads.data_watches if one.store == name)
                self._own_losses[name] = sum(watch.inspect_empty() for watch in watches)

    def inspect_restored(self, *, writer: str, file_count: int) -> None:
        """Compare the user's data with its snapshot right after a backup is restored.

        Also record how many files the restore has brought back.
        """
        self.record.restored_files = file_count
        for watches, index in self._find_watches():
            watches[index] = RestoredWatch(watches[index], writer)
