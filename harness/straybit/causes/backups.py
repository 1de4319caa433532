"""The causes for which a restore does not bring the data, or the application, back."""

from __future__ import annotations

import shlex

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy
from straybit.chaos.durations import format_duration

_OWN_TOOL = "use the store's own tool, in a way that takes one snapshot of all data."
_RENAME = (
    "Write to a temporary name and rename it at the end, "
    "so that a failed backup never replaces a good one."
)
_FAIL_LOUDLY = (
    "let the command fail if any part of it does. A pipe has the status of its last program, "
    f"unless the script begins with `set -o pipefail`. {_RENAME}"
)
_LOST_MOUNTS = (
    "back up all that it needs to start. If a folder comes from your repository instead, "
    "mount it read-only, or add it to `folder`."
)


# -- the backup as a whole -------------------------------------------------------------------------


def fails_silently(interruption: str = "") -> Cause:
    """Return the cause for a bad backup that reported a success, in spite of any `interruption`."""
    evidence = "the backup failed, and did not say so."
    if interruption:
        evidence = f"the backup reported a success, although {interruption}."
    return Cause(
        kind=CauseKind.BACKUP_FAILS_SILENTLY, evidence=evidence, remedy=Remedy(_FAIL_LOUDLY)
    )


def doubt_interrupted(interruption: str) -> str:
    """Return the line about an interruption that may explain what a restore lacks."""
    return (
        f"This backup reported a success, although {interruption}. "
        f"If the test without an interruption passes, {_FAIL_LOUDLY}"
    )


def spoils_last_one(interruption: str) -> Cause:
    """Return the cause for a good backup that a later, failed one has spoiled."""
    return Cause(
        kind=CauseKind.BACKUP_SPOILS_LAST_ONE,
        evidence=f"the backup that failed when {interruption} has spoiled the last good one.",
        remedy=Remedy(f"keep the last good backup until the next one is complete. {_RENAME}"),
    )


def doubt_spoiled(interruption: str) -> str:
    """Return the line about a later backup whose failure may explain what a restore lacks."""
    return (
        f"A later backup failed when {interruption}. If the test without an "
        f"interruption passes, that has spoiled this one. {_RENAME}"
    )


def mixes_moments(store: str, *, store_remedy: str, is_only_possible: bool = False) -> Cause:
    """Return the cause for a backup that is not of one moment. `store_remedy` may be empty."""
    evidence = "the backup read parts of the data at different times."
    if is_only_possible:
        evidence = "the backup has files of different times, or lacks some."
    return Cause(
        kind=CauseKind.BACKUP_MIXES_MOMENTS,
        subject=store,
        evidence=evidence,
        is_only_possible=is_only_possible,
        remedy=Remedy(store_remedy or _OWN_TOOL),
    )


def is_from_lagging_replica(store: str, age_s: float, *, replica: str, lag_s: float) -> Cause:
    """Return the cause for a backup that is about as old as the lag of a replica."""
    lag = f"{replica} was {format_duration(lag_s)} behind"
    return Cause(
        kind=CauseKind.BACKUP_IS_OLD,
        subject=store,
        evidence=f"{_describe_age(age_s)}, as one from a lagging replica does: {lag}.",
        remedy=Remedy(
            f"back up a node that has all writes, or wait until {replica} has caught up."
        ),
    )


def is_of_earlier_file(store: str, age_s: float, *, store_remedy: str) -> Cause:
    """Return the cause for an old backup that no lag explains. `store_remedy` may be empty."""
    return Cause(
        kind=CauseKind.BACKUP_IS_OLD,
        subject=store,
        evidence=f"{_describe_age(age_s)}, as a copy of an earlier file does.",
        remedy=Remedy(store_remedy or "wait until the store has written a new snapshot."),
    )


def _describe_age(age_s: float) -> str:
    return f"the backup lacks the last {format_duration(age_s)} before it began"


def may_omit_data(store: str) -> Cause:
    """Return the possible cause for a restore without any of the writes to a store."""
    return Cause(
        kind=CauseKind.BACKUP_OMITS_DATA,
        subject=store,
        evidence="the backup leaves that data out, or a command failed unnoticed.",
        is_only_possible=True,
        remedy=Remedy(f"back up all of it. Also {_FAIL_LOUDLY}"),
    )


def may_omit_node() -> Cause:
    """Return the possible cause for a restored cluster that does not work."""
    return Cause(
        kind=CauseKind.RESTORE_OMITS_NODE,
        evidence="the restore leaves out a node, or its place in the cluster.",
        is_only_possible=True,
        remedy=Remedy("let the commands restore every node, and connect it to the others."),
    )


# -- the user's own data ---------------------------------------------------------------------------


def copies_live_sqlite(owner: str, path: str) -> Cause:
    """Return the cause for a database of SQLite that is damaged after the restore."""
    return Cause(
        kind=CauseKind.BACKUP_COPIES_LIVE_SQLITE,
        services=(owner,),
        subject=path,
        evidence=f"the backup has copied the SQLite file {path} while it was written.",
        has_hit_own_data=True,
        remedy=Remedy(_ask_sqlite(path)),
    )


def lacks_sqlite_log(owner: str, path: str, *, has_hit_own_data: bool) -> Cause:
    """Return the cause for a restored file of SQLite that is a plain copy, without its log.

    If only straybit's writes are missing, the application may keep those somewhere else.
    """
    return Cause(
        kind=CauseKind.BACKUP_LACKS_SQLITE_LOG,
        services=(owner,),
        subject=path,
        evidence=(
            f"the restore has a plain copy of {path}, but not its write-ahead log {path}-wal, "
            "which has all commits since the last checkpoint."
        ),
        is_only_possible=not has_hit_own_data,
        has_hit_own_data=has_hit_own_data,
        remedy=Remedy(
            f"{_ask_sqlite(path)} Copying both files is only safe while the application is stopped."
        ),
    )


def doubt_sqlite_log(path: str) -> str:
    """Return the line about a log that the restore lacks, and that a good backup does not need."""
    return (
        f"The latest commits to {path} were in its write-ahead log {path}-wal. "
        f"If the backup only copies the first file, {_ask_sqlite(path)}"
    )


def _ask_sqlite(path: str) -> str:
    return (
        f"let SQLite write the backup: with `sqlite3 {shlex.quote(path)} '.backup COPY'`, "
        "with `VACUUM INTO`, or with the backup function of your library."
    )


def has_older_files(owner: str, folder: str) -> Cause:
    """Return the cause for restored rows that name files which the restore lacks."""
    return Cause(
        kind=CauseKind.BACKUP_HAS_OLDER_FILES,
        services=(owner,),
        subject=folder,
        evidence=f"the backup has newer rows than its copy of {folder}.",
        has_hit_own_data=True,
        remedy=Remedy("back up the database first, and the files after it."),
    )


def omits_data(datasets: str, *, subject: str, service: str = "") -> Cause:
    """Return the cause for data of the user that the restore lacks. `datasets` is its phrase."""
    where = f" in {service}" if service else ""
    return Cause(
        kind=CauseKind.BACKUP_OMITS_DATA,
        services=(service,) if service else (),
        subject=subject,
        evidence=(
            f"the backup leaves out all or part of {datasets}{where}, "
            "or the restore fails to load that."
        ),
        has_hit_own_data=True,
        remedy=Remedy("back up all of it, and let the restore stop at its first error."),
    )


# -- the start after the restore -------------------------------------------------------------------


def restore_breaks_start() -> Cause:
    """Return the cause for a restored application that only fails after one more restart."""
    return Cause(
        kind=CauseKind.RESTORE_BREAKS_START,
        evidence=(
            "the restore has brought back something that only matters at a start, such as an "
            "old password of the healthcheck. All worked until one more restart."
        ),
        remedy=Remedy(
            "restore only your own databases and accounts. If the test of `down` and `up` "
            "fails, too, fix that first."
        ),
    )


def may_lack_files() -> Cause:
    """Return the possible cause for a restored application without a cluster that does not work."""
    return Cause(
        kind=CauseKind.RESTORE_LACKS_FILES,
        evidence="the restore lacks something that a service needs.",
        is_only_possible=True,
        remedy=Remedy(_LOST_MOUNTS),
    )


def job_fails_after_restore(job: str, failure: str) -> Cause:
    """Return the cause for a job on a new machine. `failure` is a clause about its exit."""
    return Cause(
        kind=CauseKind.RESTORE_LACKS_FILES,
        services=(job,),
        evidence=f"on a new machine, `up` runs each job again, and {failure}.",
        remedy=Remedy(f"let that job succeed on the restored data, or {_LOST_MOUNTS}"),
    )


def exits_after_restore(service: str, container: str) -> Cause:
    """Return the cause for a service that exits on a new machine."""
    return Cause(
        kind=CauseKind.RESTORE_LACKS_FILES,
        services=(service,),
        evidence=f"{container} cannot run on what the restore has left.",
        remedy=Remedy(_LOST_MOUNTS),
    )
