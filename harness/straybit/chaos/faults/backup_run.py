"""Take a backup under load, also with a fault in the middle of it.

Theory of operation.
An interrupted backup may fail. If it claims a success, it is the one that is restored.
Otherwise, the last good backup before it is restored, which the failure must have left usable.
A small backup takes a fraction of a second, so a first one is timed, and the kills aim by that.
A small store is also copied between two checkpoints, and a real one is not. So the store is made
to checkpoint while the backup runs.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent import futures
from concurrent.futures import Future
from enum import StrEnum
from typing import NamedTuple

from msgspec.structs import replace

from straybit.chaos.backups import Drill
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import CommandError
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.workload.once.backups import BackupFollower
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.waiting import waiting_for

LEAD_IN_S = 1.0
"""How long the workload runs before a backup, so that an older file lacks some writes."""
MAX_CHURNS = 15
FIRST_CHURN_PAUSE_S = 0.03
CHURN_SLOWDOWN = 1.4
"""The factor by which the pause between two forced checkpoints of a store grows.

Each checkpoint may fill a file of the log. So they get rarer, and the last is after 8 s.
"""
KILL_SHARES = (0.0, 0.3, 0.6)
"""The moments at which nodes are killed, as shares of a backup's duration, worst first."""
DOWN_S = 5.0
"""How long killed nodes stay down if the backup command keeps retrying."""
POLL_S = 0.01
_HINTS = (
    "If it uploads: this test reaches no host outside the compose file. "
    "If it lacks a permission: a new volume belongs to root."
)


class Interruption(StrEnum):
    """A way to disturb a running backup: kill nodes, or fill the disk."""

    KILL = "kill"
    FULL_DISK = "full disk"


class _GoodBackup(NamedTuple):
    record: BackupRecord
    lags_s: dict[BackupFollower, dict[str, float]]


class BackupRun:
    """Takes the backups of one trial, optionally with a fault in the middle of them.

    `find_leader` returns the node in which a backup command runs by default.
    """

    def __init__(
        self,
        drill: Drill,
        followers: Sequence[BackupFollower],
        workloads: WorkloadSet,
        clock: WorkloadClock,
        find_leader: Callable[[], str],
    ) -> None:
        self.followers = followers
        self._drill = drill
        self._victim = "the store" if drill.has_store else "the application"
        self._workloads = workloads
        self._clock = clock
        self._find_leader = find_leader
        self._lags_s: dict[BackupFollower, dict[str, float]] = {}
        self._forgiven: dict[BackupFollower, set[str]] = {one: set() for one in followers}
        self.failures: list[str] = []
        """The interruptions after which the command has failed, as it should."""
        self.doubt = ""
        """Why an interruption may have missed the backup."""

    def take(self, interruption: Interruption | None) -> BackupRecord:
        """Take backups while the workload writes, and return the record of the one to restore.

        Raises CommandError if a backup fails without a fault.
        """
        if interruption is Interruption.KILL:
            return self._take_with_kills()
        if interruption is Interruption.FULL_DISK:
            return self._take_with_full_disks()
        return self._take_in_peace()

    def complete(self, record: BackupRecord, follower: BackupFollower) -> BackupRecord:
        """Return a backup's record, extended by the workload's writes that the backup may lack.

        These are given as the lag of each replica, and as single keys that are excused.
        """
        forgiven = tuple(sorted(self._forgiven[follower]))
        return replace(record, lags_s=self._lags_s.get(follower, {}), forgiven=forgiven)

    def _take_in_peace(self) -> BackupRecord:
        record = self._prepare()
        if failure := self._run(record, self._churn):
            raise CommandError(f"{failure}\n{_HINTS}")
        return record

    def _remember(self, record: BackupRecord) -> _GoodBackup:
        """Keep the details of a successful backup, which is restored if a later backup fails."""
        record.folder = self._drill.inspect_folder()
        return _GoodBackup(record, dict(self._lags_s))

    def _fall_back(self, good: _GoodBackup) -> BackupRecord:
        """Fall back on the last successful backup after a failed attempt, and return its record."""
        self._lags_s = good.lags_s
        return replace(good.record, later_failure=self.failures[-1])

    def _take_with_full_disks(self) -> BackupRecord:
        """Run a backup on a full disk, then normally, then on a full disk again.

        Return the record of the backup to restore.
        The first attempt cannot make room by removing a backup of this trial, since there is none.
        """
        if claimed := self._take_on_full_disk():
            return claimed
        at_first = self._drill.inspect_folder()
        good = self._remember(self._take_in_peace())
        if at_first and (folder := good.record.folder):  # what the failure has left is no backup
            old_files = min(at_first.old_files, folder.old_files)
            good.record.folder = replace(folder, old_files=old_files)
        return self._take_on_full_disk() or self._fall_back(good)

    def _take_on_full_disk(self) -> BackupRecord | None:
        record = self._prepare()
        record.interruption = "its disk was full"
        with self._drill.filling_disk() as is_used_up:
            if self._run(record, self._churn):
                self.failures.append(record.interruption)
                return None
            if not (self.failures or is_used_up()):
                self.doubt = (
                    "the backup found room on its full disk. Either it removes older ones first, "
                    "which keep_old=False prevents, or it does not write to its `folder`"
                )
        return record

    def _take_with_kills(self) -> BackupRecord:
        good = self._remember(self._take_in_peace())
        took_s = good.record.ended - good.record.began
        for share in KILL_SHARES:
            claimed = self._take_with_kill(share * took_s)
            if claimed is None:
                continue
            if claimed.interruption or not self.failures:
                return claimed
            good = self._remember(claimed)  # it has ended before its kill, and mended any harm
            return self._take_with_kill(0.0) or self._fall_back(good)
        return self._fall_back(good)

    def _take_with_kill(self, after_s: float) -> BackupRecord | None:
        def kill(record: BackupRecord, command: Future[str]) -> None:
            futures.wait([command], after_s)
            if command.done():
                return
            self._drill.interrupt()
            moment = format_duration(self._clock.now() - record.began)
            record.interruption = f"{self._victim} was killed after {moment}"
            futures.wait([command], DOWN_S)
            self._drill.end_interruption()

        record = self._prepare()
        failure = self._run(record, kill)
        if not record.interruption:
            if failure:
                raise CommandError(f"{failure}\n{_HINTS}")
            if not self.failures:
                self.doubt = f"the backup ended before {self._victim} could be killed"
            return record
        if not failure:
            return record
        self.failures.append(record.interruption)
        for follower in self.followers:  # that is for the test of a kill to judge
            self._forgiven[follower] |= follower.follow_backup().find_missing()
        return None

    def _prepare(self) -> BackupRecord:
        why_calm = self._drill.prepare_store()
        self._clock.pause(LEAD_IN_S)
        self._workloads.write_now()
        for follower in self.followers:
            if not follower.layout.is_application:
                self._lags_s[follower] = follower.follow_backup().measure_lags()
        return BackupRecord(began=0.0, ended=0.0, first_event=0, why_calm=why_calm)

    def _note_beginning(self, record: BackupRecord) -> None:
        """Record when a backup starts, and which writes still wait in a job queue at that time.

        The backup need not contain these writes.
        A job that waits for a background worker is in no table yet, and a queue needs no backup.
        """
        record.first_event = next_event()
        for follower in self.followers:
            if (backlog := follower.store.backlog) and backlog.has_workers:
                self._forgiven[follower] |= follower.follow_backup().find_missing()
        record.began = self._clock.now()

    def _run(
        self, record: BackupRecord, meanwhile: Callable[[BackupRecord, Future[str]], None]
    ) -> str:
        """Run the backup command, and return its error, or an empty string."""

        def note_end(_: Future[str]) -> None:
            record.ended = self._clock.now()

        leader = self._find_leader()
        with waiting_for("the backup"), self._workloads.rushing():
            self._note_beginning(record)
            command = self._drill.begin_backup(leader)
            command.add_done_callback(note_end)
            meanwhile(record, command)
            self._clock.wait_until(lambda: bool(record.ended), float("inf"), every_s=POLL_S)
        return command.result()

    def _churn(self, record: BackupRecord, command: Future[str]) -> None:
        for number in range(MAX_CHURNS):
            if command.done() or record.why_calm:
                return
            record.why_calm = self._drill.churn()
            futures.wait([command], FIRST_CHURN_PAUSE_S * CHURN_SLOWDOWN**number)
