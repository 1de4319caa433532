"""Say where an application has lost its writes. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from posixpath import dirname

from straybit.backends.containers.containers import service_of
from straybit.causes import writes
from straybit.causes.records import Cause
from straybit.chaos.history.own_data import Place
from straybit.targets.compose.evidence.original_data import ServiceFolder
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes, suggest_volumes
from straybit.targets.compose.writes.way import FileRole, Holder, Hop, KeptFile, Way
from straybit_faults.disk.private.protocol import FileLoss


@dataclass(frozen=True, kw_only=True)
class LostWrites:
    """The evidence for diagnosing why writes through the application are missing after a trial.

    `keys` identify those writes. `way` has the services, stores and files that a write reaches
    without a fault.
    """

    keys: Sequence[str]
    way: Way
    stopped: Collection[str]
    """The services that a fault has stopped."""
    hops: Mapping[str, Sequence[Hop]] | None = None
    """The path of each write between services and stores; None if the recording is incomplete."""
    holders: Mapping[str, Collection[Holder]] = field(default_factory=dict)
    """The tables and queues that hold each write now, by its key."""
    losses: Mapping[str, Sequence[FileLoss]] = field(default_factory=dict)
    """The file changes that a power failure has lost, by container."""
    shrunk: Collection[KeptFile] = ()
    """The files that keep writes, and are shorter than before the trial."""
    files_with_last: Collection[KeptFile] = ()
    """The files that keep writes, and still have the last of the keys."""
    has_lost_old: bool = False
    had_full_disk: bool = False
    harmed_stores: Collection[str] = ()
    """The stores that have lost straybit's own writes, too, and their services."""
    reads_all: bool = False
    is_unreadable: bool = False
    """Whether the reads of the keys have only failed, which only a damaged file explains."""
    uses_celery: bool = False
    """Whether the worker that finishes the writes runs Celery."""
    suggest_volumes: SuggestVolumes = suggest_volumes

    def diagnose(self) -> Cause | None:
        """Return the likeliest cause of an application's lost writes that the evidence supports.

        If the loss only follows from a store's own loss, the cause suggests no remedy, since the
        store's diagnosis does.
        """
        causes = [self._unsynced, self._rewritten]
        if not self.is_unreadable:
            causes += [self._unread, self._in_queue, self._too_early]
        return next(filter(None, (cause() for cause in causes)), None)

    @property
    def _row(self) -> Holder | None:
        """The table or queue that still holds most of the writes that the application can't show.

        It only counts if writes normally end up there. None if there is no such place.
        """
        counts = Counter(one for key in self.keys for one in self.holders.get(key, ()))
        usual = (one for one, count in counts.most_common() if count > len(self.keys) / 2)
        return next((one for one in usual if one in self.way.holders), None)

    def _unsynced(self) -> Cause | None:
        hit = [
            (kept, loss)
            for kept in self.way.files
            for loss in self.losses.get(kept.container, ())
            if kept.covers(loss.path) and not loss.is_back
        ]
        plain = [(kept, loss) for kept, loss in hit if kept.role is not FileRole.SQLITE]
        if len(plain) < len(hit) and not self._row:
            kept = next(kept for kept, _ in hit if kept.role is FileRole.SQLITE)
            return writes.unsynced_sqlite(_path_of(kept))
        if not plain:
            return None
        kept, loss = plain[0]
        if kept.role is not FileRole.FOLDER:
            return self._unsynced_file(kept, loss)
        file, paths = _path_of(kept), [lost.path for _, lost in plain]
        # Several services may mount the folder, and nothing shows which of them writes to it.
        writers = [name for name, own in self.losses.items() if loss in own]
        return writes.unsynced_new_files(
            file, paths, writers=writers, are_gone=loss.is_gone, row=str(self._row or "")
        )

    def _unsynced_file(self, kept: KeptFile, loss: FileLoss) -> Cause:
        """Return the likely cause for a file that has lost data which was not synced to disk.

        How the application writes that file decides whether an fsync would be enough.
        """
        file = _path_of(kept)
        if kept.role is FileRole.RENAMED and loss.is_empty:  # its content was not synced
            return writes.unsynced_before_rename(file)
        if kept.role is FileRole.RENAMED:
            return writes.unsynced_rename(file)
        if kept.role is FileRole.REWRITTEN or kept in self.shrunk:
            return writes.overwritten_without_sync(file)
        if kept.role is FileRole.EDITED:
            return writes.unsynced_edit(file)
        return writes.unsynced_append(file)

    def _rewritten(self) -> Cause | None:
        """Diagnose lost writes as the result of overwriting a file in place, or return None.

        The sign is that the file has shrunk, or that old data is missing, since the file may have
        grown again.
        """
        for kept in (one for one in self.way.files if one.place is Place.MOUNT):
            has_shrunk = kept in self.shrunk
            if has_shrunk or (kept.role is FileRole.REWRITTEN and self.has_lost_old):
                return writes.overwritten_in_place(
                    _path_of(kept),
                    had_full_disk=self.had_full_disk,
                    is_only_possible=not (has_shrunk or self.had_full_disk),
                )
        return None

    def _unread(self) -> Cause | None:
        if (row := self._row) is None or self.way.files or self.way.delivery:
            return None
        return writes.writes_not_shown(str(row), reads_all=self.reads_all)

    def _count(self, hop: Hop) -> int:
        return sum(hop in (self.hops or {}).get(key, ()) for key in self.keys)

    def _in_queue(self) -> Cause | None:
        delivery, first = self.way.delivery, self.way.first
        if delivery is None or first is None or self.hops is None or not self._count(first):
            return None
        worker, queue = delivery.service, delivery.store
        delivered = self._count(delivery)
        if queue in self.stopped and (delivered < len(self.keys) or worker not in self.stopped):
            is_harmed = queue in self.harmed_stores
            if (row := self._row) and row.store == queue and not is_harmed:
                return writes.job_not_queued(worker, queue, row=str(row))
            return writes.queue_loses_jobs(worker, queue, loses_all_writes=is_harmed)
        has_lost_results = any(holder.store in self.harmed_stores for holder in self.way.holders)
        if not delivered or worker not in self.stopped or has_lost_results:
            return None
        return writes.job_acknowledged_early(
            worker, queue, was_queue_stopped=queue in self.stopped, uses_celery=self.uses_celery
        )

    def _too_early(self) -> Cause | None:
        first = self.way.first
        if first is None:
            return self._unwritten()
        if self.hops is None or self._row or first.store in self.harmed_stores:
            return None
        service, store = first.service, first.store
        if not self._count(first):
            return writes.never_sent(service, store)
        if self.way.delivery:
            return None
        return writes.never_committed(service, store, was_store_stopped=store in self.stopped)

    def _unwritten(self) -> Cause | None:
        for kept in self.files_with_last:
            return writes.writes_not_passed_on(_path_of(kept))
        for kept in () if self._row else self.way.files[:1]:
            file = _path_of(kept)
            if kept.place is Place.MOUNT:
                return writes.never_written(file)
            folder = kept.path if kept.role is FileRole.FOLDER else dirname(kept.path)
            remedy = self.suggest_volumes([ServiceFolder(file.service, folder)])
            return writes.kept_in_no_volume(file, place=kept.place, remedy=remedy)
        return None


def _path_of(kept: KeptFile) -> writes.WrittenPath:
    return writes.WrittenPath(service_of(kept.container), kept.container, kept.path)
