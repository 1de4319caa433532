"""Decide whether a change of the user's own data is harm.

Theory of operation.
The first rules name the differences that no client can have caused, and the wipe of a start.
The last rule takes any other loss, which is harm unless there is evidence that explains it:
an expiry, a consumer, a request, the server's count of deletions, or the same without a fault.
The files of a service come with their rulings, and `updates.py` judges what an update has done.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.stores import nodes_of, service_of_node
from straybit.chaos.checkers.updates import UpdateLoss, judge_update
from straybit.chaos.history.own_data import (
    DatasetChange,
    FileFate,
    FolderChange,
    LostObjects,
    OwnDataCheck,
    Place,
    Wipe,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset
from straybit.chaos.history.values import name_change

MIN_DIVERGENCE_S = 2.0
"""How long copies must differ to count as diverged, and not merely lagging."""
MIN_RESTING_ITEMS = 20
"""How many items must differ after a restore before concurrent changes are no excuse."""
CRASHES = frozenset({"Kill", "PowerLoss", "Reboot"})


@dataclass(frozen=True)
class DatasetHarm:
    """Harm to one of the user's tables, folders or other datasets.

    `predicate` describes the harm in words that follow the dataset's name.
    If there is an `excuse`, the harm is not proven.
    """

    store: str
    dataset: Dataset
    risk: Risk
    predicate: str
    excuse: str = ""
    may_pass: bool = True
    """Whether the harm may be temporary, so that a later read could have another result."""
    wipe: Wipe | None = None
    place: Place | None = None
    """Where the dataset was stored, if that storage is discarded with its container."""
    is_unexplained: bool = False
    """Whether the only evidence of harm is that nothing explains the loss.

    With an `excuse`, the test then has no verdict.
    """
    names: tuple[str, ...] = ()
    """The names by which `accept_gaps` accepts this harm, if an update has done it."""
    exemption: str = ""
    """The entry of `exempt` that covers the dataset, if that is not its name."""

    def __str__(self) -> str:
        return f"your {self.dataset.kind} {self.dataset.name} {self.predicate}"


def judge_own_data(check: OwnDataCheck, history: TrialHistory) -> Iterator[DatasetHarm]:
    """Yield the losses and changes in the user's data of one store, SQLite file or container.

    For each table or other dataset, yield its first proven harm, or else its first suspected harm.
    """
    for change in check.changes:
        rules = _Rules(change, check, history).in_order()
        if harms := list(filter(None, (rule() for rule in rules))):
            yield min(harms, key=lambda harm: bool(harm.excuse))
    for loss in judge_update(check):
        yield _harm_of_update(loss, check)
    for folder in check.files.folders if check.files else ():
        if check.update and folder.place is Place.MOUNT:
            yield from _judge_migrated_files(folder, check, history)
        elif folder.evidence:
            yield _harm_to_files(folder, check, history)
    for objects in check.objects.lost if check.objects else ():
        if not objects.is_unused:
            yield _harm_to_objects(objects, check)


def was_restored(check: OwnDataCheck, history: TrialHistory) -> bool:
    """Return whether a trial erased some of the user's data and restored it from a backup.

    In trials that straybit 0.9 recorded, only the description of the workload says so.
    """
    stores = history.workloads
    return check.is_restored or any(one.backup and one.name == check.store for one in stores)


def was_left_behind(check: OwnDataCheck, history: TrialHistory) -> bool:
    """Return whether a store's new container started without the user's data.

    The application then sets that store up from scratch.
    """
    emptied = {service for period in history.periods for service in period.emptied_services}
    layouts = (one for one in history.workloads if one.name == check.store)
    return any(service_of_node(node) in emptied for one in layouts for node in nodes_of(one))


def _harm_to_objects(lost: LostObjects, check: OwnDataCheck) -> DatasetHarm:
    predicate = "is gone after the restore"
    if lost.is_behind:
        predicate = "is behind after the restore, and will give out old numbers again"
    if lost.count > 1:
        predicate += f", like {lost.count - 1:,} more"
    dataset = Dataset(lost.kind, lost.names[0])
    return DatasetHarm(check.store, dataset, Risk.LOST_OLD_DATA, predicate, may_pass=False)


def _harm_of_update(loss: UpdateLoss, check: OwnDataCheck) -> DatasetHarm:
    excuse = loss.excuse
    if check.test_writer and loss.names and not excuse:
        excuse = f"{check.test_writer} may have done that"
    return DatasetHarm(
        check.store,
        loss.dataset,
        Risk.LOST_OLD_DATA,
        loss.predicate,
        excuse=excuse,
        may_pass=False,
        place=loss.place,
        is_unexplained=True,
        names=loss.names,
        exemption=loss.exemption,
    )


def _judge_migrated_files(
    change: FolderChange, check: OwnDataCheck, history: TrialHistory
) -> Iterator[DatasetHarm]:
    """Yield the harm that an application's update did to files in a volume, unless accepted."""
    name = name_change(check.owner, change.folder)
    if check.update is None or name in check.update.accepted:
        return
    if change.evidence:
        yield replace(_harm_to_files(change, check, history), names=(name,))
    elif change.fate is FileFate.REWRITTEN and not change.disposable:
        files = count_of(change.count, "file")
        loss = UpdateLoss(
            dataset=Dataset("folder", change.folder),
            predicate=f"in {check.store} has other bytes in {files}, such as {change.example}",
            names=(name,),
            excuse="the update may have encoded them anew",
        )
        yield _harm_of_update(loss, check)


def _harm_to_files(change: FolderChange, check: OwnDataCheck, history: TrialHistory) -> DatasetHarm:
    files = count_of(change.count, "file")
    risk, event = {
        FileFate.MISSING: (Risk.LOST_OLD_DATA, f"has lost {files}"),
        FileFate.EMPTIED: (Risk.LOST_OLD_DATA, f"has lost the content of {files}"),
        FileFate.REBUILT: (Risk.LOST_OLD_DATA, f"has lost the content of {files}"),
        FileFate.CORRUPT: (Risk.WRONG_DATA, f"has other bytes in {files}"),
    }[change.fate]
    if check.is_restored:
        event += " after the restore"
    predicate = f"in {check.store} {event}, such as {change.example}, {change.evidence}"
    place = None if change.place is Place.MOUNT or risk is Risk.WRONG_DATA else change.place
    return DatasetHarm(
        check.store,
        Dataset("folder", change.folder),
        risk,
        f"{predicate}. It is {place}" if place else predicate,
        excuse="the trial had bit rot" if history.rot and risk is Risk.WRONG_DATA else "",
        may_pass=False,
        place=place,
    )


@dataclass(frozen=True)
class _Rules:
    change: DatasetChange
    check: OwnDataCheck
    history: TrialHistory

    def in_order(self) -> list[Callable[[], DatasetHarm | None]]:
        if was_restored(self.check, self.history):
            return [
                self._damaged,
                self._discarded,
                self._unrestored,
                self._unserved,
                self._diverged,
            ]
        return [
            self._damaged,
            self._discarded,
            self._emptied,
            self._wiped,
            self._rewound,
            self._corrupt,
            self._unserved,
            self._diverged,
            self._unexplained,
        ]

    def _harm(
        self, risk: Risk, predicate: str, *, excuse: str = "", may_pass: bool | None = None
    ) -> DatasetHarm:
        may_pass = not excuse if may_pass is None else may_pass
        return DatasetHarm(self.check.store, self.change.dataset, risk, predicate, excuse, may_pass)

    def _items(self, count: int) -> str:
        return count_of(count, self.check.item)

    def _describe_loss(self) -> str:
        change = self.change
        if change.is_gone:
            return f"is gone, with {self._items(change.size)}" if change.size else "is gone"
        if change.size and change.shrunk_by >= change.missing:
            return f"has lost {change.shrunk_by:,} of {self._items(change.size)}"
        if change.size is None and change.shrunk_by > change.missing:
            return f"has lost at least {self._items(change.shrunk_by)}"
        return f"has lost {change.missing:,} of the {self._items(change.compared)} compared"

    @property
    def _why_incomplete(self) -> str:
        return f"{self.check.away[0]} was away" if self.check.away else ""

    @property
    def _why_no_fault(self) -> str:
        """A harmless reason why the user's data may have changed: that a client changed it.

        It is empty if a node of the store has restarted, since the fault is then the likely cause.
        """
        return "" if self.check.has_restarted else "a client may have done that"

    def _unrestored(self) -> DatasetHarm | None:
        """Return the harm to a table or other dataset that a restored backup left incomplete.

        Items with wrong values count, too.
        An item is compared only if it was the same before the backup and just
        before the data was erased.
        """
        change = self.change
        if not change.has_loss:
            return None
        if change.is_gone or change.missing or change.shrunk_by:
            risk, predicate = Risk.LOST_OLD_DATA, self._describe_loss()
        else:
            risk, predicate = Risk.WRONG_DATA, f"has other values in {self._items(change.changed)}"
        return self._harm(
            risk,
            f"{predicate} after the restore",
            excuse=self._why_backup_may_be_right(),
            may_pass=bool(change.why_unread),  # a node that works has loaded all that it ever will
        )

    def _why_backup_may_be_right(self) -> str:
        change = self.change
        if change.is_gone:
            return ""
        if change.expires:
            return "it may have expired"
        count = max(change.missing + change.changed, change.shrunk_by)
        if count >= MIN_RESTING_ITEMS or change.missing == change.sampled > 1:
            return ""
        if change.other_writer:
            return f"{change.other_writer} may have done that"
        return "" if change.was_at_rest else "it may have been like that during the backup"

    def _damaged(self) -> DatasetHarm | None:
        if not self.change.damage:
            return None
        predicate = f"in {self.check.service} {self.change.damage}"
        return self._harm(Risk.WRONG_DATA, predicate, may_pass=False)

    def _discarded(self) -> DatasetHarm | None:
        """Return the harm to a table whose database file was deleted along with its container.

        Return None if no rows were lost.
        A new container may create the database again, which is harmless only with the same rows.
        """
        place = self.change.discarded_with
        if place is None or not self._lacks_old_items:
            return None
        predicate = f"in {self.check.service} {self._describe_all_lost()}. Its file is {place}"
        return replace(self._harm(Risk.LOST_OLD_DATA, predicate, may_pass=False), place=place)

    @property
    def _lacks_old_items(self) -> bool:
        change = self.change
        return change.has_loss or change.same_values < change.sampled

    def _describe_all_lost(self) -> str:
        """Describe how many rows or other items a dataset lost, even if new ones reuse the keys."""
        change = self.change
        if change.is_gone or not change.sampled:
            return self._describe_loss()
        if change.is_emptied or (not change.same_values and change.sampled >= change.held):
            return f"has lost the {self._items(change.held)} it had"
        if change.lost:
            return self._describe_loss()
        lost = max(change.changed, change.sampled - change.same_values)
        return f"has lost {lost:,} of the {self._items(change.compared)} compared"

    @property
    def _started(self) -> tuple[str, ...]:
        return self.check.application.started if self.check.application else ()

    @property
    def _is_refilled(self) -> bool:
        """Whether a wiped table seems to have been refilled by a service at its start.

        The sign is that it is as large as before.
        That does not count for an emptied table that had only been seen to grow,
        since users have refilled that one.
        """
        change = self.change
        has_as_many = (change.size_after or 0) >= change.held
        return has_as_many and not (change.is_gone or (change.only_grew and change.is_emptied))

    def _wiped(self) -> DatasetHarm | None:
        """Return the harm if a service wiped one of the user's datasets when it started.

        This rule ignores what the application deletes while it runs.
        """
        change = self.change
        if not (self._started and change.held and self._lacks_old_items):
            return None
        loss = self._describe_all_lost()
        if self._is_refilled:
            is_suspect = (change.wipe or change.was_replaced) and not change.same_values
            if not is_suspect or change.is_routine:
                return None
            excuse = "a start has wiped it, and it has as many other rows now"
            return self._harm(Risk.LOST_OLD_DATA, loss, excuse=excuse)
        if was_left_behind(self.check, self.history):
            return self._harm(Risk.LOST_OLD_DATA, loss, may_pass=False)
        return self._blame_start(loss)

    def _blame_start(self, loss: str) -> DatasetHarm | None:
        change = self.change
        if change.is_inherited:
            loss += " in your own application"
        if wipe := change.wipe:
            predicate = f"{loss}: at its start, {wipe.service} sends `{wipe.statement}`"
            return replace(self._harm(Risk.LOST_OLD_DATA, predicate), wipe=wipe)

        if not change.is_emptied or change.is_routine or self._is_work_of_server:
            return None
        loss += f" after the start of {' or '.join(self._started)}"
        if change.was_replaced:
            loss += f", and is no longer the same {change.dataset.kind}"
            return self._harm(Risk.LOST_OLD_DATA, loss)
        return None if change.is_explained else self._blame_nobody(Risk.LOST_OLD_DATA, loss)

    def _emptied(self) -> DatasetHarm | None:
        """Return the harm if a restart emptied a dataset that its store does not keep durably.

        The application may have filled the dataset again, or may yet create an empty one again.
        """
        change = self.change
        if not change.was_reset:
            return None
        if change.sampled and not change.kept:
            held = self._items(change.size) if change.size else f"{self.check.item}s"
            return self._harm(Risk.LOST_OLD_DATA, f"has lost the {held} it had", may_pass=False)
        has_dropped = change.shrunk_by and not (change.sampled or change.other_writer)
        if change.is_gone or has_dropped:
            return self._harm(Risk.LOST_OLD_DATA, self._describe_loss(), may_pass=change.size == 0)
        return None

    def _rewound(self) -> DatasetHarm | None:
        if not self.change.rewound_by:
            return None
        predicate = f"has lost {self._items(self.change.rewound_by)} from the end of its log"
        excuse = self._why_incomplete or self._why_no_fault
        return self._harm(Risk.LOST_OLD_DATA, predicate, excuse=excuse)

    def _corrupt(self) -> DatasetHarm | None:
        if not self.change.corrupt:
            return None
        predicate = f"has other values in {self._items(self.change.corrupt)} that nobody updated"
        return self._harm(Risk.WRONG_DATA, predicate, excuse=self._why_no_fault, may_pass=False)

    def _unserved(self) -> DatasetHarm | None:
        if not self.change.errors:
            return None
        node, error = min(self.change.errors.items())
        excuse = "a node may refuse a damaged file" if self.history.rot else self._why_incomplete
        return self._harm(Risk.NO_RECOVERY, f"cannot be read on {node}: {error}", excuse=excuse)

    def _diverged(self) -> DatasetHarm | None:
        if (divergence := self.change.divergence) is None:
            return None
        nodes = ", ".join(divergence.nodes)
        risk, predicate = Risk.WRONG_DATA, f"has changed on {nodes}, and its replicas differ"
        if divergence.is_loss:
            risk, predicate = Risk.LOST_OLD_DATA, f"lacks data on {nodes} that another replica has"
        if excuse := self._why_copies_may_differ():
            return self._harm(risk, predicate, excuse=excuse)
        excuse = "a replica may only lag" if divergence.lasted_s < MIN_DIVERGENCE_S else ""
        return self._harm(risk, predicate, excuse=excuse, may_pass=True)

    def _why_copies_may_differ(self) -> str:
        surveys = (one for one in self.history.surveys if one.name == self.check.store)
        if any(node.filters for survey in surveys for node in survey.nodes.values()):
            return "the replication has a filter"
        if not self.check.has_recovered:
            return "the cluster had not recovered"
        return self._why_incomplete

    def _unexplained(self) -> DatasetHarm | None:
        change = self.change
        if not change.has_loss or self._has_explanation():
            return None
        if change.is_gone or change.lost:
            risk, predicate = Risk.LOST_OLD_DATA, self._describe_loss()
        else:
            risk, predicate = Risk.WRONG_DATA, f"has other values in {self._items(change.changed)}"
        if excuse := self._why_incomplete:
            return self._harm(risk, predicate, excuse=excuse)
        return self._blame_nobody(risk, predicate)

    def _blame_nobody(self, risk: Risk, predicate: str) -> DatasetHarm:
        harm = self._harm(risk, f"{predicate}, which nothing explains")
        if writer := self.check.test_writer:
            harm = replace(harm, predicate=predicate, excuse=f"{writer} may have done that")
        return replace(harm, is_unexplained=True)

    @property
    def _is_work_of_server(self) -> bool:
        return bool(self.change.other_writer) and not self.change.is_gone

    def _has_explanation(self) -> bool:
        change = self.change
        if change.is_explained or change.is_counted or change.is_inherited:
            return True
        if self._is_work_of_server:
            return True
        if self._started and change.is_emptied:
            return self._is_refilled
        if change.was_replaced and not (self._started or self.check.has_restarted):
            return True  # no count has the rows that a running application has truncated
        return change.is_counted is None and self._is_work_of_client()

    def _is_work_of_client(self) -> bool:
        """Return whether an ordinary client may have deleted or changed the user's missing data.

        This is for stores that keep no count of their updates and deletes.
        """
        change, check = self.change, self.check
        if not check.has_restarted:  # only a restart makes a node read old data again
            return bool(check.other_writer) or not change.is_emptied
        are_requests_read = check.application is not None and not check.application.why_unread
        if are_requests_read or change.is_gone or not check.other_writer:
            return False
        if not change.lost or change.size_after == change.held:  # it has updated or replaced them
            return True
        if change.is_emptied:
            return False
        has_crashed = any(period.kind in CRASHES for period in self.history.periods)
        return change.has_kept_newer or (bool(self._started) and not has_crashed)
