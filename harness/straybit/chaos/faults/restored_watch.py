"""Compare the user's own data right after a restore, before the application can change it."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from msgspec.structs import replace

from straybit.chaos.history.own_data import DatasetChange, ObjectCheck, OwnDataCheck
from straybit.chaos.workload.connections.store import DataWatch

_RUNNING_AGAIN = "the application, which was running again,"


class RestoredWatch:
    """Checks the user's data right after a backup is restored, and again later.

    It wraps a `DataWatch`. `writer` is a service that has to run during the restore.

    Data that appears only in a later reading counts as restored: a store may go on loading the
    backup in the background, and an application may make its indexes again.
    Later readings also show whether the replicas agree.
    A later loss counts only if the application has wiped most of the restored data.
    """

    def __init__(self, watch: DataWatch, writer: str) -> None:
        self._watch = watch
        self._writer = writer
        self._first = watch.compare(away=(), only=None)

    @property
    def store(self) -> str:
        """The name of the store whose restored data is checked."""
        return self._watch.store

    def keep_resting(self) -> None:
        """Do nothing: the user's data has been restored, and needs no new snapshot for a restore.

        A trial erases and restores each store only once.
        """

    def inspect_empty(self) -> int:
        """Return 0 as the number of erased tables, since the store has already been restored."""
        return 0

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """Compare the user's restored data with its snapshot again, and return the differences.

        The result is merged with that of the comparison right after the restore.
        """
        later = self._watch.compare(away=away, only=only)
        early = {one.dataset.name: one for one in self._first.changes if _was_read(one)}
        is_reinstalled = _has_wiped_most(early, later.changes)
        changes = [self._merge(early.pop(one.dataset.name, None), one) for one in later.changes]
        if is_reinstalled or any(change.damage for change in later.changes):
            changes = list(later.changes)
        elif early:  # a whole file of SQLite was missing, which the application has made anew
            changes = list(early.values())
        objects = _merge_objects(self._first.objects, later.objects)
        return replace(later, changes=tuple(changes), objects=objects, is_restored=True)

    def _merge(self, first: DatasetChange | None, later: DatasetChange) -> DatasetChange:
        if first is None:
            return replace(later, other_writer=_RUNNING_AGAIN)
        if first.has_loss and _was_read(later) and not later.has_loss:
            return later
        return replace(
            first,
            nodes=later.nodes or first.nodes,
            divergence=later.divergence,
            errors=later.errors,
            why_unread=later.why_unread,
            other_writer=first.other_writer or self._writer,
        )


def _was_read(change: DatasetChange) -> bool:
    return bool(change.nodes or change.is_gone or change.damage)


def _has_wiped_most(early: Mapping[str, DatasetChange], later: Sequence[DatasetChange]) -> bool:
    """Return whether the application has emptied most tables or folders since their restore.

    One emptied table may be a queue. An installer that misses one file empties them all.
    """
    whole = {name for name, change in early.items() if change.kept and not change.has_loss}
    wiped = [one for one in later if one.dataset.name in whole and one.has_loss and not one.kept]
    return len(wiped) > max(1, len(whole) / 2)


def _merge_objects(first: ObjectCheck | None, later: ObjectCheck | None) -> ObjectCheck | None:
    """Merge two checks of which indexes, sequences and the like a restored database lacks.

    The first is from right after the restore, and the second from later.
    Only the first can tell that a sequence is behind, since each failed insert advances it.
    """
    if first is None or later is None or not later.compared:
        return first
    if not first.compared:
        return later
    lost_kinds = {one.kind for one in first.lost if not one.is_behind}
    behind = [one for one in first.lost if one.is_behind]
    missing = [one for one in later.lost if one.kind in lost_kinds and not one.is_behind]
    return replace(first, lost=(*behind, *missing))
