"""What a restore has brought back of the writes to one store.

The ledger requires each write from before the backup. The later ones may be missing, but only
from some moment on: if a write is back, so is each one that was acknowledged before it was sent.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property

from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.operations import Operation
from straybit.chaos.history.records import TrialHistory


class Restore:
    """An analysis of which acknowledged writes to one store came back from a restored backup.

    In this class, a *write* is always an acknowledged one.
    """

    def __init__(self, log: StoreLog, backup: BackupRecord) -> None:
        self.log = log
        self.backup = backup

    @property
    def was_read(self) -> bool:
        """Whether any node of the store was read after its backup was restored."""
        return self.log.restored is not None

    @property
    def has_left_out_all(self) -> bool:
        """Whether the restored backup brought back none of the workload's writes."""
        return self.was_read and not self.log.restored

    @cached_property
    def writes(self) -> list[Operation]:
        """All acknowledged writes before the store's data was destroyed, ordered by their ends."""
        return list(self.log.before_restore.values())

    @property
    def overlap(self) -> int:
        """How many of the workload's writes were in progress while the backup was taken."""
        backup = self.backup
        return sum(one.ended >= backup.began and one.began <= backup.ended for one in self.writes)

    @cached_property
    def missing(self) -> list[Operation]:
        """The writes that no node has after a backup was restored, ordered by their ends."""
        restored = self.log.restored or ()
        now = max((reading.ended for reading in self.log.audit.values()), default=0.0)
        absent = (write for write in self.writes if write.key not in restored)
        return [write for write in absent if not self.log.may_have_expired(write.key, now)]

    @property
    def lost_s(self) -> float | None:
        """How many seconds of writes were lost by restoring a backup, or None if unknown.

        That is the time from the oldest missing write to the last write.
        """
        if not self.log.restored:
            return None
        return self.writes[-1].ended - self.missing[0].ended if self.missing else 0.0

    @property
    def exposed_s(self) -> float:
        """How many seconds the workload kept writing after the backup had finished."""
        return max(0.0, self.writes[-1].ended - self.backup.ended) if self.writes else 0.0

    @property
    def has_later_writes(self) -> bool:
        """Whether a restore brought back any write that was made after the backup.

        That can happen if the store also archives its write-ahead log.
        """
        restored = self.log.restored or ()
        return any(one.began > self.backup.ended and one.key in restored for one in self.writes)

    @property
    def age_s(self) -> float:
        """How many seconds older a backup's data is than the moment the backup began, or 0.

        That is the age of the oldest write that was acknowledged by then,
        and is missing after the restore.
        """
        owed = (write for write in self.missing if write.completed < self.backup.first_event)
        return max((self.backup.began - write.ended for write in owed), default=0.0)

    @cached_property
    def shards(self) -> Sequence[Sequence[Operation]]:
        """The workload's writes from before a backup was restored, grouped by the store's shards.

        There are no groups if the shard of each write is not known.
        """
        layout = self.log.layout
        if layout.is_application:  # its workers may finish them in any order
            return []
        if layout.replicas:
            return [self.writes]
        if not all(write.node in layout.holders for write in self.writes):
            return []
        by_holders = defaultdict(list)
        for write in self.writes:
            by_holders[layout.holders[write.node]].append(write)
        return list(by_holders.values())

    @cached_property
    def holes(self) -> list[Operation]:
        """The writes that a restored backup lacks, although it has later ones.

        Each of them was acknowledged before a restored write was sent.
        """
        restored = self.log.restored or ()
        missing = {write.key for write in self.missing}
        holes = []
        for writes in self.shards:
            newest = max((write.invoked for write in writes if write.key in restored), default=0)
            holes += [one for one in writes if one.key in missing and one.completed < newest]
        return holes


def find_restores(history: TrialHistory) -> list[Restore]:
    """Return an analysis for each store that a trial restored from a backup, except caches."""
    if not history.has_restore:
        return []
    backups = ((log, log.layout.backup) for log in store_logs(history) if not log.layout.is_cache)
    return [Restore(log, backup) for log, backup in backups if backup and backup.restored_event]
