"""Name what is wrong with a backup, as far as its restore shows it. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence

from straybit.chaos.checkers.data.own import OwnDataFindings, name_datasets
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.data.restore import RestoreFindings
from straybit.chaos.checkers.own_data import DatasetHarm
from straybit.chaos.checkers.restores import Restore, find_restores
from straybit.chaos.durations import format_duration
from straybit.chaos.history.advice import CauseLine, RemedyLine, possible_cause
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.stores.facts import BackupFacts
from straybit.targets.compose.evidence.own_data_advice import explain_places, suggest_exemption
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes

_OWN_TOOL = "use the store's own tool, in a way that takes one snapshot of all data."
_RENAME = (
    "Write to a temporary name and rename it at the end, "
    "so that a failed backup never replaces a good one."
)
_FAIL_LOUDLY = (
    "let the command fail if any part of it does. A pipe has the status of its last program, "
    f"unless the script begins with `set -o pipefail`. {_RENAME}"
)


_Cause = tuple[CauseLine, str]
"""A sentence, and its remedy."""
_FindFacts = Callable[[Sequence[str]], BackupFacts | None]
"""Returns those of the software on some nodes."""


def explain_restore(
    history: TrialHistory,
    risks: Sequence[Risk],
    find_facts: _FindFacts,
    suggest_volumes: SuggestVolumes,
) -> Iterator[str]:
    """Yield the causes of these risks, and their remedies."""
    if not set(risks) - {Risk.LATE_RECOVERY}:
        return
    restores = find_restores(history)
    backup = history.backup or restores[0].backup
    own_harms = [harm for harm in OwnDataFindings(history).proven if harm.risk in risks]
    causes = _diagnose_backup(history, backup, find_facts)
    if cause := next(causes, None):
        yield from _explain(cause)
    elif own_harms:
        yield from _explain_omissions(history, backup, own_harms, suggest_volumes)
    else:
        yield from _explain(_guess(restores, find_facts))


def _explain(cause: _Cause) -> Iterator[str]:
    yield cause[0]
    yield RemedyLine(cause[1])


def _snapshot_advice(restore: Restore, find_facts: _FindFacts) -> str:
    facts = find_facts(restore.log.layout.writers)
    return (facts and facts.mixed_moments) or _OWN_TOOL


def _diagnose_backup(
    history: TrialHistory, backup: BackupRecord, find_facts: _FindFacts
) -> Iterator[_Cause]:
    """Yield what is wrong with the backup as a whole, the one with the best evidence first."""
    restores = find_restores(history)
    stores = [one for one in restores if not one.log.layout.is_application]
    has_any_write = any(restore.log.restored for restore in restores)
    is_complete = has_any_write and not any(one.holes or _is_old(one) for one in stores)
    has_only_own_data = not (has_any_write or RestoreFindings(history).harm) and any(
        change.kept for check in history.own_data for change in check.changes
    )
    if backup.interruption and not (is_complete or has_only_own_data):
        cause = f"the backup reported a success, although {backup.interruption}."
        yield CauseLine(cause), _FAIL_LOUDLY
    if backup.later_failure and not (is_complete or has_only_own_data):
        cause = f"the backup that failed when {backup.later_failure} has spoiled the last good one."
        yield (
            CauseLine(cause),
            f"keep the last good backup until the next one is complete. {_RENAME}",
        )
    for restore in stores:
        if restore.holes:
            cause = "the backup read parts of the data at different times."
            yield CauseLine(cause), _snapshot_advice(restore, find_facts)
        if _is_old(restore):
            yield _diagnose_age(restore, find_facts(restore.log.layout.writers))
    if not has_any_write and backup.folder and not backup.folder.new_files:
        yield CauseLine("the backup failed, and did not say so."), _FAIL_LOUDLY


def _is_old(restore: Restore) -> bool:
    return bool(restore.log.restored and restore.age_s)


def _explain_omissions(
    history: TrialHistory,
    backup: BackupRecord,
    harms: Sequence[DatasetHarm],
    suggest_volumes: SuggestVolumes,
) -> Iterator[str]:
    for check in history.own_data:
        if not (own := [harm for harm in harms if harm.store == check.store]):
            continue
        yield from explain_places(own, check, suggest_volumes)
        if in_volumes := [harm for harm in own if not harm.place]:
            yield from _explain(_diagnose_omission(check, in_volumes))
        yield from suggest_exemption(own, check)
    if backup.interruption:
        yield (
            f"This backup reported a success, although {backup.interruption}. "
            f"If the test without an interruption passes, {_FAIL_LOUDLY}"
        )
    if backup.later_failure:
        yield (
            f"A later backup failed when {backup.later_failure}. If the test without an "
            f"interruption passes, that has spoiled this one. {_RENAME}"
        )


def _diagnose_omission(check: OwnDataCheck, harms: Sequence[DatasetHarm]) -> _Cause:
    if any(change.damage for change in check.changes):
        return (
            CauseLine("the backup has copied a database of SQLite while it was written."),
            "take it with `sqlite3 FILE '.backup COPY'`, or with `VACUUM INTO`.",
        )
    proven = [one for one in check.files.folders if one.evidence] if check.files else []
    if proven and all(folder.is_recent for folder in proven):
        return (
            CauseLine(f"the backup has newer rows than its copy of {proven[0].folder}."),
            "back up the database first, and the files after it.",
        )
    by_kind = defaultdict(list)
    for harm in harms:
        by_kind[harm.dataset.kind].append(harm.dataset)
    names = ", ".join(map(name_datasets, by_kind.values()))
    where = f" in {check.service}" if check.service else ""
    return (
        CauseLine(
            f"the backup leaves out all or part of {names}{where}, "
            "or the restore fails to load that."
        ),
        "back up all of it, and let the restore stop at its first error.",
    )


def _guess(restores: Sequence[Restore], find_facts: _FindFacts) -> _Cause:
    for restore in restores:
        is_application = restore.log.layout.is_application
        if restore.has_left_out_all or (is_application and restore.age_s):
            return (
                possible_cause("the backup leaves that data out, or a command failed unnoticed."),
                f"back up all of it. Also {_FAIL_LOUDLY}",
            )
        if not (restore.was_read or is_application):
            cause = possible_cause("the backup has files of different times, or lacks some.")
            return cause, _snapshot_advice(restore, find_facts)
    return (
        possible_cause("the restore leaves out a node, or its place in the cluster."),
        "let the commands restore every node, and connect it to the others.",
    )


def _diagnose_age(restore: Restore, facts: BackupFacts | None) -> _Cause:
    """A lag varies a little, and was measured just before the backup."""
    age = f"the backup lacks the last {format_duration(restore.age_s)} before it began"
    lags_s = restore.backup.lags_s
    if lagging := [node for node in lags_s if lags_s[node] >= restore.age_s / 2]:
        evidence = f"{lagging[0]} was {format_duration(lags_s[lagging[0]])} behind"
        return (
            CauseLine(f"{age}, as one from a lagging replica does: {evidence}."),
            "back up the leader, or wait until the replica has caught up.",
        )
    remedy = (facts and facts.too_old) or "wait until the store has written a new snapshot."
    return CauseLine(f"{age}, as a copy of an earlier file does."), remedy
