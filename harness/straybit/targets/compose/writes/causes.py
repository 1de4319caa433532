"""Say where an application has lost its writes. This module does no I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from posixpath import dirname

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import Place
from straybit.chaos.history.records import Diagnosis
from straybit.targets.compose.evidence.original_data import ServiceFolder
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes, suggest_volumes
from straybit.targets.compose.writes.way import FileRole, Holder, Hop, KeptFile, Way
from straybit_faults.disk.private.protocol import FileLoss

_SYNC = (
    "call fsync on the file, and then on its folder, before you answer. "
    "If the code is not yours and has no setting for that, run `chattr -R +S` on the host, "
    "on the folder that has all such files. Then each write there waits for the disk. "
    "The test cannot see that attribute, so give it the `cluster.accept_risk` from its failure."
)
_REPLACE = "write a new file, call fsync on it, rename it, and call fsync on the folder."
_ACKNOWLEDGE_LATE = (
    "acknowledge a job only when it is done. "
    "If the code is not yours, look for a setting that does that, like Celery's `task_acks_late`."
)
_KEEP_JOBS = (
    "make both the queue and each job durable, and wait until the store confirms the job. "
    "If that takes a new queue, let the workers empty the old one before you delete it."
)
_FORGIVEN = (
    "Some file systems forgive that: ext4 with its default options writes such a file early, "
    "and straybit's disks do not."
)


@dataclass(frozen=True, kw_only=True)
class LostWrites:
    """The evidence on the `keys` that one pair of commands no longer shows after a trial."""

    keys: Sequence[str]
    way: Way
    stopped: Collection[str]
    """The services that a fault has stopped."""
    hops: Mapping[str, Sequence[Hop]] | None = None
    """By key; None unless the whole traffic was recorded."""
    holders: Mapping[str, Collection[Holder]] = field(default_factory=dict)
    """Where each key is now."""
    losses: Mapping[str, Sequence[FileLoss]] = field(default_factory=dict)
    """What a power failure has taken from each container."""
    shrunk: Collection[KeptFile] = ()
    """The files of the way that are shorter than before the trial."""
    has_lost_old: bool = False
    had_full_disk: bool = False
    harmed_stores: Collection[str] = ()
    """The stores that have lost straybit's own writes, too, and their services."""
    reads_all: bool = False
    is_unreadable: bool = False
    """Whether their reads have only failed. Then nothing but a damaged file explains that."""
    suggest_volumes: SuggestVolumes = suggest_volumes

    def diagnose(self) -> Diagnosis | None:
        """Return the first cause that the evidence shows.

        It has no remedy if it only follows from a loss in a store, which gets its own.
        """
        causes = [self._unsynced, self._rewritten]
        if not self.is_unreadable:
            causes += [self._unread, self._in_queue, self._too_early]
        return next(filter(None, (cause() for cause in causes)), None)

    @property
    def _row(self) -> Holder | None:
        """The usual place that still has most of them."""
        counts = Counter(one for key in self.keys for one in self.holders.get(key, ()))
        usual = (one for one, count in counts.most_common() if count > len(self.keys) / 2)
        return next((one for one in usual if one in self.way.holders), None)

    def _unsynced(self) -> Diagnosis | None:
        hit = [
            (kept, loss)
            for kept in self.way.files
            for loss in self.losses.get(kept.container, ())
            if kept.covers(loss.path) and not loss.is_back
        ]
        plain = [(kept, loss) for kept, loss in hit if kept.role is not FileRole.SQLITE]
        if len(plain) < len(hit) and not self._row:
            kept = next(kept for kept, _ in hit if kept.role is FileRole.SQLITE)
            return Diagnosis(
                f"{kept.container} had not synced its last commits to {kept.path}.",
                "set `PRAGMA synchronous = FULL` on each connection; without a WAL, `EXTRA`.",
            )
        if not plain:
            return None
        kept, loss = plain[0]
        fate = "gone" if loss.is_gone else "empty"
        names = f"{loss.path} and others" if len(plain) > 1 else loss.path
        if kept.role is FileRole.RENAMED:
            return _explain_rename(kept, loss)
        if kept.role is FileRole.REWRITTEN:
            return Diagnosis(f"{kept.container} does not sync what it writes to {names}.", _SYNC)
        # Several services may mount the folder, and nothing shows which of them writes to it.
        writer = " or ".join(name for name, own in self.losses.items() if loss in own)
        if self._row:
            loss_of_files = f"the row is still in {self._row}, but its file is {fate}"
            cause = f"{loss_of_files}, since {writer} never synced it"
        else:
            loss_of_files = f"the files of the latest writes are {fate}"
            cause = f"{loss_of_files}, since {writer} never synced them"
        return Diagnosis(f"{cause}: {names}.", _SYNC)

    def _rewritten(self) -> Diagnosis | None:
        for kept in self.way.files if self.had_full_disk and self.has_lost_old else self.shrunk:
            if kept.role is FileRole.REWRITTEN and kept.place is Place.MOUNT:
                event = "on the full disk" if self.had_full_disk else "when it was stopped"
                return Diagnosis(
                    f"{kept.container} empties {kept.path} before it writes the new content, "
                    f"and could not finish that {event}.",
                    _REPLACE,
                )
        return None

    def _unread(self) -> Diagnosis | None:
        if (row := self._row) is None or self.way.files or self.way.delivery:
            return None
        remedy = "find out why the application no longer shows them."
        if self.reads_all:
            remedy = "if `read` prints only one page of a list, let it ask for one id."
        return Diagnosis(f"the ids are still in {row}, but `read` does not show them.", remedy)

    def _count(self, hop: Hop) -> int:
        return sum(hop in (self.hops or {}).get(key, ()) for key in self.keys)

    def _in_queue(self) -> Diagnosis | None:
        delivery, first = self.way.delivery, self.way.first
        if delivery is None or first is None or self.hops is None or not self._count(first):
            return None
        worker, queue = delivery.service, delivery.store
        delivered = self._count(delivery)
        if queue in self.stopped and (delivered < len(self.keys) or worker not in self.stopped):
            if (row := self._row) and row.store == queue and queue not in self.harmed_stores:
                return Diagnosis(
                    f"the row is in {row}, but its job is neither done nor waiting. "
                    f"So the outage of {queue} came before the job was queued, "
                    f"or {worker} gave up.",
                    "queue the job in the transaction of its row, and retry it after an error.",
                )
            cause = f"the jobs were waiting in {queue} for {worker}, and {queue} did not keep them."
            return Diagnosis(cause, "" if queue in self.harmed_stores else _KEEP_JOBS)
        has_lost_results = any(holder.store in self.harmed_stores for holder in self.way.holders)
        if not delivered or worker not in self.stopped or has_lost_results:
            return None
        cause = (
            f"the jobs left the queue in {queue}, and {worker} was stopped before it finished them."
        )
        if queue in self.stopped:
            return Diagnosis(
                f"{cause} Either it acknowledges a job before it runs, or {queue} lost them.",
                f"{_ACKNOWLEDGE_LATE} Also, {_KEEP_JOBS}",
            )
        return Diagnosis(f"{cause} So it acknowledges a job before it runs.", _ACKNOWLEDGE_LATE)

    def _too_early(self) -> Diagnosis | None:
        first = self.way.first
        if first is None:
            return self._unwritten()
        if self.hops is None or self._row or first.store in self.harmed_stores:
            return None
        service, store = first.service, first.store
        remedy = "answer only after the commit has succeeded."
        if not self._count(first):
            return Diagnosis(f"{service} had answered, but never sent them to {store}.", remedy)
        if self.way.delivery:
            return None
        cause = f"{service} had sent them to {store}, but answered before they were committed."
        if store in self.stopped:
            cause = (
                f"{service} had sent them to {store}, which has kept straybit's own writes. "
                f"So {service} answers before its commit, or commits with weaker settings."
            )
        return Diagnosis(cause, remedy)

    def _unwritten(self) -> Diagnosis | None:
        for kept in () if self._row else self.way.files[:1]:
            if kept.place is not Place.MOUNT:
                cause = f"{kept.container} keeps them in {kept.path}, which is {kept.place}."
                folder = kept.path if kept.role is FileRole.FOLDER else dirname(kept.path)
                remedy = self.suggest_volumes([ServiceFolder(service_of(kept.container), folder)])
                return Diagnosis(cause, remedy)
            cause = f"{kept.container} had answered, but they never reached {kept.path}."
            return Diagnosis(cause, "answer only after the write or the commit has succeeded.")
        return None


def _explain_rename(kept: KeptFile, loss: FileLoss) -> Diagnosis:
    """Only an empty file shows that its content was not synced."""
    renames = f"{kept.container} renames a new file to {kept.path}"
    if loss.is_empty:
        return Diagnosis(f"{renames} without a sync. {_FORGIVEN}", _REPLACE)
    return Diagnosis(
        f"{renames}, but does not sync the folder, so the power failure undid that.",
        "call fsync on the file before you rename it, and on its folder afterwards.",
    )
