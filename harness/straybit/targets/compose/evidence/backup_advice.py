"""Name what is wrong with a backup, as far as its restore shows it. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence

from straybit.causes import backups
from straybit.causes.records import Advice, Cause
from straybit.chaos.checkers.data.own import OwnDataFindings, name_datasets
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.data.restore import RestoreFindings
from straybit.chaos.checkers.own_data import DatasetHarm
from straybit.chaos.checkers.restores import Restore, find_restores
from straybit.chaos.checkers.stores import nodes_of
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.stores.facts import BackupFacts
from straybit.targets.compose.evidence.own_data_advice import explain_places, suggest_exemption
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes

_FindFacts = Callable[[Sequence[str]], BackupFacts | None]
"""A function that returns what straybit knows about backups of the store on some nodes."""


def explain_restore(
    history: TrialHistory,
    risks: Sequence[Risk],
    find_facts: _FindFacts,
    suggest_volumes: SuggestVolumes,
) -> Iterator[Advice]:
    """Yield the likely causes of harm that the restore of a backup has shown, with remedies."""
    if not set(risks) - {Risk.LATE_RECOVERY}:
        return
    restores = find_restores(history)
    backup = history.backup or restores[0].backup
    own_harms = [harm for harm in OwnDataFindings(history).proven if harm.risk in risks]
    harmed = {harm.store for harm in own_harms}
    is_plain_copy = any(_lacks_log(one) for one in history.own_data if one.store in harmed)
    causes = _diagnose_backup(history, backup, find_facts)
    if not is_plain_copy and (cause := next(causes, None)):
        yield cause
    elif own_harms:
        yield from _explain_omissions(history, backup, own_harms, suggest_volumes)
    else:
        yield from _guess(history, restores, find_facts)


def _lacks_log(check: OwnDataCheck) -> bool:
    """Return whether a restored SQLite file is known to lack the commits in its write-ahead log."""
    return check.missing_log is not None and check.missing_log.is_plain_copy


def _doubt_logs(checks: Iterable[OwnDataCheck]) -> Iterator[str]:
    """Yield a warning for each restored SQLite file that may lack its write-ahead log's commits.

    After a later checkpoint, a backup that only copied the main file cannot be told from a good
    one.
    """
    for check in checks:
        if check.missing_log and not check.missing_log.is_plain_copy:
            yield backups.doubt_sqlite_log(check.missing_log.path)


def _mixes_moments(restore: Restore, find_facts: _FindFacts, *, is_only_possible: bool) -> Cause:
    layout = restore.log.layout
    facts = find_facts(layout.writers)
    remedy = facts.mixed_moments if facts else ""
    return backups.mixes_moments(
        layout.name, store_remedy=remedy, is_only_possible=is_only_possible
    )


def _diagnose_backup(
    history: TrialHistory, backup: BackupRecord, find_facts: _FindFacts
) -> Iterator[Cause]:
    """Yield what a test of a restore has shown to be wrong with the backup, the surest first."""
    restores = find_restores(history)
    stores = [one for one in restores if not one.log.layout.is_application]
    has_any_write = any(restore.log.restored for restore in restores)
    is_complete = has_any_write and not any(one.holes or _is_old(one) for one in stores)
    has_only_own_data = not (has_any_write or RestoreFindings(history).harm) and any(
        change.kept for check in history.own_data for change in check.changes
    )
    if backup.interruption and not (is_complete or has_only_own_data):
        yield backups.fails_silently(backup.interruption)
    if backup.later_failure and not (is_complete or has_only_own_data):
        yield backups.spoils_last_one(backup.later_failure)
    for restore in stores:
        if restore.holes:
            yield _mixes_moments(restore, find_facts, is_only_possible=False)
        if _is_old(restore):
            yield _diagnose_age(restore, find_facts(restore.log.layout.writers))
    if not has_any_write and backup.folder and not backup.folder.new_files:
        yield backups.fails_silently()


def _is_old(restore: Restore) -> bool:
    return bool(restore.log.restored and restore.age_s)


def _explain_omissions(
    history: TrialHistory,
    backup: BackupRecord,
    harms: Sequence[DatasetHarm],
    suggest_volumes: SuggestVolumes,
) -> Iterator[Advice]:
    for check in history.own_data:
        if not (own := [harm for harm in harms if harm.store == check.store]):
            continue
        yield from explain_places(own, check, suggest_volumes)
        if in_volumes := [harm for harm in own if not harm.place]:
            yield _diagnose_omission(check, in_volumes)
            yield from _doubt_logs([check])
        yield from suggest_exemption(own, check)
    if backup.interruption:
        yield backups.doubt_interrupted(backup.interruption)
    if backup.later_failure:
        yield backups.doubt_spoiled(backup.later_failure)


def _diagnose_omission(check: OwnDataCheck, harms: Sequence[DatasetHarm]) -> Cause:
    if (log := check.missing_log) and log.is_plain_copy:
        return backups.lacks_sqlite_log(check.owner, log.path, has_hit_own_data=True)
    for damaged in (change.dataset for change in check.changes if change.damage):
        return backups.copies_live_sqlite(check.owner, damaged.name)
    proven = [one for one in check.files.folders if one.evidence] if check.files else []
    if proven and all(folder.is_recent for folder in proven):
        return backups.has_older_files(check.owner, proven[0].folder)
    by_kind = defaultdict(list)
    for harm in harms:
        by_kind[harm.dataset.kind].append(harm.dataset)
    names = ", ".join(map(name_datasets, by_kind.values()))
    return backups.omits_data(names, subject=harms[0].dataset.name, service=check.service)


def _guess(
    history: TrialHistory, restores: Sequence[Restore], find_facts: _FindFacts
) -> Iterator[Advice]:
    """Yield possible causes of a failed restore that did bring back the application's own data."""
    for restore in restores:
        layout = restore.log.layout
        if layout.is_application and (restore.has_left_out_all or restore.age_s):
            yield from _guess_in_application(history.own_data, layout.name)
            return
        if restore.has_left_out_all:
            yield backups.may_omit_data(layout.name)
            return
        if not (restore.was_read or layout.is_application):
            yield _mixes_moments(restore, find_facts, is_only_possible=True)
            return
    has_cluster = any(len(nodes_of(restore.log.layout)) > 1 for restore in restores)
    yield backups.may_omit_node() if has_cluster else backups.may_lack_files()


def _guess_in_application(checks: Sequence[OwnDataCheck], store: str) -> Iterator[Advice]:
    for check in checks:
        if (log := check.missing_log) and log.is_plain_copy:
            yield backups.lacks_sqlite_log(check.owner, log.path, has_hit_own_data=False)
            return
    yield backups.may_omit_data(store)
    yield from _doubt_logs(checks)


def _diagnose_age(restore: Restore, facts: BackupFacts | None) -> Cause:
    """Return why a backup has old data: it came from a lagging replica, or is an earlier file.

    A lag of half the data's age is enough to blame the replica, since the lag varies, and was
    measured just before the backup.
    """
    store, age_s = restore.log.layout.name, restore.age_s
    for node, lag_s in restore.backup.lags_s.items():
        if lag_s >= age_s / 2:
            return backups.is_from_lagging_replica(store, age_s, replica=node, lag_s=lag_s)
    return backups.is_of_earlier_file(store, age_s, store_remedy=facts.too_old if facts else "")
