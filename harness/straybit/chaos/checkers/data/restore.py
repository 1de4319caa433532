"""Whether a restored backup works, apart from the checks for lost writes and lost user data.

If none of straybit's writes is back, the script may save only the user's tables. But that looks
just like the restore of an older backup, or like a first start that creates those tables again.
So such a restore passes only if both are ruled out.

A first start may also fill just some of the user's tables. Those prove nothing about the backup,
unless their versions show that the restore has written them again.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.data.own import name_datasets
from straybit.chaos.checkers.data.protocol import DataFindings, Promise, ReportContext, Risk
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.checkers.restores import Restore, find_restores
from straybit.chaos.checkers.stores import about_store
from straybit.chaos.durations import format_duration
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.values import value_of
from straybit.journal.data_checks import DataCheck

_ONLY_OWN_DATA = "the backup has only your own data, and none of straybit's writes"
_NOTHING_BACK = "the restore brought back no row and no file"
_FIRST_START = "as from a script of the first start"
_ADD_DATA = "let the test add some data before the trial, with cluster.exec(SERVICE, COMMAND)"


class RestoreFindings(DataFindings):
    """Finds out which data came back, and which did not, when a trial restored a backup."""

    checker = "restore"

    @cached_property
    def restores(self) -> list[Restore]:
        """For each store that was restored from a backup, which writes came back and which not."""
        return find_restores(self.history)

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        return [restore.log.layout for restore in self.restores]

    @property
    @override
    def has_checked(self) -> bool:
        """Whether the trial restored a backup, whether or not straybit had written data to it."""
        return self.history.has_restore

    @property
    def _of_stores(self) -> list[Restore]:
        """Which writes came back from a backup, for each store that straybit wrote to directly.

        Writes through an application are left out.
        `WriteOnceFindings` requires all of those to be back, whatever else was restored.
        """
        return [one for one in self.restores if not one.log.layout.is_application]

    @property
    def _whole(self) -> BackupRecord | None:
        backup = self.history.backup
        return backup if backup and backup.is_whole else None

    @property
    def _has_any_write(self) -> bool:
        return any(restore.log.restored for restore in self.restores)

    # -- harm --------------------------------------------------------------------------------------

    @property
    @override
    def harm(self) -> list[str]:
        harms = self._find_harm()
        lines = [about_store(self.history, layout.name, line) for layout, _, line in harms]
        return [*filter(None, [self._describe_total_loss()]), *lines]

    @override
    def find_risks(self) -> list[Risk]:
        return [Risk.LOST_WRITES] * bool(self._describe_total_loss()) + super().find_risks()

    @override
    def find_risks_by_store(self) -> list[tuple[StoreLayout, Risk]]:
        return [(layout, risk) for layout, risk, _ in self._find_harm()]

    @override
    def summarize(self, risk: Risk) -> str:
        if risk is Risk.WRONG_DATA:
            return "the restored data was not of one moment"
        return "the restore brought back none of the writes"

    def _find_harm(self) -> Iterator[tuple[StoreLayout, Risk, str]]:
        for restore in self._of_stores:
            if line := self._describe_emptiness(restore):
                yield restore.log.layout, Risk.LOST_WRITES, line
            if restore.holes:
                yield restore.log.layout, Risk.WRONG_DATA, _describe_holes(restore)

    def _describe_emptiness(self, restore: Restore) -> str:
        if not restore.has_left_out_all:
            return ""
        line = f"none of the {len(restore.writes):,} acknowledged writes is back after the restore"
        checks = [one for one in self.history.own_data if one.store == restore.log.layout.name]
        if self._whole:  # a store may rightly be left out, if it has none of the user's data
            return "" if checks else line
        folder = restore.backup.folder
        if folder is not None and not folder.new_files:
            return f"{line}, and the backup wrote nothing to {folder.path}"
        has_own_data = any(check.changes for check in checks)
        if restore.backup.interruption and not self._has_brought_own_data:
            return line
        return "" if has_own_data and restore.backup.own_losses is not None else line

    @property
    def _has_brought_own_data(self) -> bool:
        """Whether a restore brought back user data beyond what a fresh installation creates."""
        changes = (change for check in self.history.own_data for change in check.changes)
        restored = (one for one in changes if one.was_restored or not one.was_seeded)
        return any(change.kept for change in restored)

    def _describe_total_loss(self) -> str:
        if (backup := self._whole) is None or self._has_any_write:
            return ""
        if backup.folder and not backup.folder.new_files:
            return f"the backup wrote nothing to {backup.folder.path}"
        has_anything = backup.restored_files or self._has_brought_own_data
        return "" if has_anything or not backup.interruption else _NOTHING_BACK

    def _find_doubts(self) -> Iterator[str]:
        if survivors := "".join([one.backup.survivors for one in self.restores][:1]):
            yield (
                f"data survived the disaster: {survivors}. If a node loads a backup when it "
                "starts, put that backup in place with `restore_files`"
            )
        if self.restores and not any(restore.overlap for restore in self.restores):
            yield "no write overlapped the backup; raise the store's `rate`"
        if self._whole is None:
            for restore in self._of_stores:
                yield from _doubt_without_writes(restore)
        elif not self._has_any_write:
            if not (self._whole.restored_files or self._has_brought_own_data):
                yield f"{_NOTHING_BACK}. If the application has no data yet, use it first"
            yield from _doubt_age(self._whole, "the restored data")

    @property
    @override
    def doubt(self) -> str:
        doubts = list(self._find_doubts())
        if doubts:
            return doubts[0]
        if unrestored := self._name_seeded(was_restored=False):
            return (
                f"the restore did not write {unrestored}, which the new server had already, "
                f"{_FIRST_START}. So the backup may lack it, or fail to load it. "
                f"To find out, {_ADD_DATA}. If it needs no backup, list it under `exempt`"
            )
        return ""

    def _name_seeded(self, *, was_restored: bool | None) -> str:
        changes = [change for check in self.history.own_data for change in check.changes]
        seeded = [one for one in changes if one.was_seeded and one.was_restored is was_restored]
        return name_datasets([change.dataset for change in seeded]) if seeded else ""

    @override
    def describe_escapes(self) -> list[str]:
        return self.harm

    # -- what was checked --------------------------------------------------------------------------

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        lines = [line for restore in self.restores for line in self._measure(restore)]
        if (took_s := check_recovery(self.history).at_most_s) is not None and self._whole:
            lines.insert(0, f"the restore of everything took {format_duration(took_s)}")
        if unproven := self._name_seeded(was_restored=None):
            lines.append(
                f"this does not show that the backup has {unproven}, which the new server had "
                f"already, {_FIRST_START}. To test that, {_ADD_DATA}"
            )
        return self.harm, lines

    def _measure(self, restore: Restore) -> Iterator[str]:
        took_s = check_recovery(self.history).at_most_s
        is_timed_elsewhere = self._whole or restore.log.layout.is_application
        parts = [] if took_s is None or is_timed_elsewhere else [f"took {format_duration(took_s)}"]
        if restore.lost_s is not None and not restore.missing:
            parts.append("lost no write")
        elif restore.lost_s is not None:
            parts.append(f"lost the last {format_duration(restore.lost_s)} of writes")
        if parts:
            line = f"the restore {', and '.join(parts)}"
            yield about_store(self.history, restore.log.layout.name, line)
        if restore.has_left_out_all and not self.harm and restore in self._of_stores:
            line = f"its moment and the lost time were not checked: {_ONLY_OWN_DATA}"
            yield about_store(self.history, restore.log.layout.name, line)

    @override
    def find_gaps(self) -> dict[str, str]:
        gaps = {}
        if self.history.backup and self.history.backup.lacks_restart:
            gaps["a restart on the restored data"] = "the application took too long to work at all"
        if self._whole and not self._has_any_write:
            gaps["the time that the restore loses"] = "that needs `write` and `read`"
        for restore in self._of_stores:
            if restore.has_left_out_all:
                gaps["that the backup is of one moment, and the time it loses"] = _ONLY_OWN_DATA
            elif not restore.shards:
                gaps["that the backup is of one moment"] = "it is not known which shard has a write"
            if restore.backup.why_calm:
                gaps["a checkpoint during the backup"] = restore.backup.why_calm
        return gaps

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        known = [restore.lost_s for restore in self.restores if restore.lost_s is not None]
        return msgspec.structs.replace(check, lost_s=round(max(known), 3) if known else None)

    # -- what the other checkers answer ------------------------------------------------------------

    @property
    @override
    def unread(self) -> list[Problem]:
        return []

    @override
    def find_unreadable(self) -> list[Problem]:
        return []

    @override
    def read_times(self) -> list[float]:
        return []

    @override
    def require(self, promise: Promise) -> None:
        """Do nothing: promises, such as fresh reads, are never checked on a restored backup."""


def _describe_holes(restore: Restore) -> str:
    holes = restore.holes
    verb = "is" if len(holes) == 1 else "are"
    return (
        f"the backup is not of one moment: {count_of(len(holes), 'write')} {verb} missing, "
        f"although later ones are back; the first is {value_of(holes[0].key).decode()}"
    )


def _doubt_without_writes(restore: Restore) -> Iterator[str]:
    backup = restore.backup
    if not restore.has_left_out_all:
        return
    subject = "none of straybit's writes is back, and your own data"
    if backup.interruption:
        subject = f"the backup reported a success, although {backup.interruption}; {subject}"
    if not backup.own_losses:
        yield (
            f"{subject} was there before the restore, {_FIRST_START}. "
            f"To test the backup, {_ADD_DATA}"
        )
    yield from _doubt_age(backup, subject)


def _doubt_age(backup: BackupRecord, subject: str) -> Iterator[str]:
    if backup.folder is None:
        yield f"{subject} may be from an older backup. Set the `folder` of the backups"
    elif backup.folder.old_files:
        yield (
            f"{subject} may be from an older backup in {backup.folder.path}. "
            "Pass keep_old=False to rule that out"
        )
