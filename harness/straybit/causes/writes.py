"""The causes for which an application loses writes that it has acknowledged."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy

_SYNC = Remedy(
    "call fsync on the file, and then on its folder, before you answer. "
    "If the code is not yours and has no setting for that, run `chattr -R +S` on the host, "
    "on the folder that has all such files. Then each write there waits for the disk. "
    "The test cannot see that attribute, so give it the `cluster.accept_risk` from its failure."
)
_REPLACE = Remedy(
    "write to a temporary file in the same folder, call fsync on it, rename it over the old one, "
    "and call fsync on the folder. Answer only after that."
)
_COMMIT_FIRST = Remedy("answer only after the commit has succeeded.")
_KEEP_JOBS = (
    "make both the queue and each job durable, and wait until the store confirms the job. "
    "If that takes a new queue, let the workers empty the old one before you delete it."
)
_FORGIVEN = (
    "Some file systems forgive that: ext4 with its default options writes such a file early, "
    "and straybit's disks do not."
)


class WrittenPath(NamedTuple):
    """The file or folder in which a `container` of a `service` keeps the writes."""

    service: str
    container: str
    path: str


def _in_file(kind: CauseKind, file: WrittenPath, evidence: str, remedy: Remedy) -> Cause:
    return Cause(
        kind=kind, services=(file.service,), subject=file.path, evidence=evidence, remedy=remedy
    )


# -- files -----------------------------------------------------------------------------------------


def unsynced_sqlite(file: WrittenPath) -> Cause:
    """Return the cause for commits of SQLite that a power failure has undone."""
    evidence = f"{file.container} had not synced its last commits to {file.path}."
    remedy = Remedy("set `PRAGMA synchronous = FULL` on each connection; without a WAL, `EXTRA`.")
    return _in_file(CauseKind.UNSYNCED_SQLITE, file, evidence, remedy)


def unsynced_append(file: WrittenPath) -> Cause:
    """Return the cause for a file that only grows, and has lost its end."""
    evidence = f"{file.container} does not sync what it appends to {file.path}."
    return _in_file(CauseKind.UNSYNCED_FILE, file, evidence, _SYNC)


def unsynced_edit(file: WrittenPath) -> Cause:
    """Return the cause for a file whose old bytes change. It may have a journal of its own."""
    evidence = f"{file.container} does not sync what it changes in {file.path}."
    unless_journaled = (
        "That is only enough if the format of the file survives half a write, as that of a "
        f"database does. Otherwise, {_REPLACE.text}"
    )
    cause = _in_file(CauseKind.UNSYNCED_FILE, file, evidence, _SYNC)
    return replace(cause, alternatives=(unless_journaled,))


def unsynced_new_files(
    folder: WrittenPath, lost: Sequence[str], *, writers: Sequence[str], are_gone: bool, row: str
) -> Cause:
    """Return the cause for new files that are gone or empty. `row` is where their ids still are."""
    fate = "gone" if are_gone else "empty"
    writer = " or ".join(writers)
    if row:
        loss = f"the row is still in {row}, but its file is {fate}, since {writer} never synced it"
    else:
        loss = f"the files of the latest writes are {fate}, since {writer} never synced them"
    return _in_file(CauseKind.UNSYNCED_FILE, folder, f"{loss}: {_name_first(lost)}.", _SYNC)


def _name_first(paths: Sequence[str]) -> str:
    return f"{paths[0]} and others" if len(paths) > 1 else paths[0]


def unsynced_before_rename(file: WrittenPath) -> Cause:
    """Return the cause for a file that is empty after its rename."""
    evidence = f"{file.container} renames a new file to {file.path} without a sync. {_FORGIVEN}"
    return _in_file(CauseKind.UNSYNCED_FILE, file, evidence, _REPLACE)


def unsynced_rename(file: WrittenPath) -> Cause:
    """Return the cause for a rename that a power failure has undone."""
    evidence = (
        f"{file.container} renames a new file to {file.path}, "
        "but does not sync the folder, so the power failure undid that."
    )
    remedy = Remedy("call fsync on the file before you rename it, and on its folder afterwards.")
    return _in_file(CauseKind.UNSYNCED_RENAME, file, evidence, remedy)


def overwritten_without_sync(file: WrittenPath) -> Cause:
    """Return the cause for a file that each write empties, and that a power failure has hit."""
    evidence = (
        f"{file.container} overwrites {file.path} in place: it empties the file, and writes it "
        "again. A sync alone is not enough, since a crash in between loses all its content."
    )
    return _in_file(CauseKind.OVERWRITTEN_IN_PLACE, file, evidence, _REPLACE)


def overwritten_in_place(
    file: WrittenPath, *, had_full_disk: bool, is_only_possible: bool = False
) -> Cause:
    """Return the cause for a file that has lost its old content without getting the new."""
    event = "on the full disk" if had_full_disk else "when it was stopped"
    evidence = (
        f"{file.container} empties {file.path} before it writes the new content, "
        f"and could not finish that {event}."
    )
    cause = _in_file(CauseKind.OVERWRITTEN_IN_PLACE, file, evidence, _REPLACE)
    return replace(cause, is_only_possible=is_only_possible)


def kept_in_no_volume(file: WrittenPath, *, place: str, remedy: Remedy) -> Cause:
    """Return the cause for writes that a container keeps in a `place` that does not last."""
    evidence = f"{file.container} keeps them in {file.path}, which is {place}."
    return _in_file(CauseKind.DATA_IN_NO_VOLUME, file, evidence, remedy)


def never_written(file: WrittenPath) -> Cause:
    """Return the cause for acknowledged writes that never came to their file."""
    evidence = f"{file.container} had answered, but they never reached {file.path}."
    remedy = Remedy("answer only after the write or the commit has succeeded.")
    return _in_file(CauseKind.ANSWERS_BEFORE_COMMIT, file, evidence, remedy)


# -- stores ----------------------------------------------------------------------------------------


def never_sent(service: str, store: str) -> Cause:
    """Return the cause for acknowledged writes that never came to their store."""
    return _before_commit(
        service, store, f"{service} had answered, but never sent them to {store}."
    )


def never_committed(service: str, store: str, *, was_store_stopped: bool) -> Cause:
    """Return the cause for writes that were sent to a store which has lost none of its own."""
    sent = f"{service} had sent them to {store}"
    evidence = f"{sent}, but answered before they were committed."
    if was_store_stopped:
        evidence = (
            f"{sent}, which has kept straybit's own writes. "
            f"So {service} answers before its commit, or commits with weaker settings."
        )
    return _before_commit(service, store, evidence)


def _before_commit(service: str, store: str, evidence: str) -> Cause:
    return Cause(
        kind=CauseKind.ANSWERS_BEFORE_COMMIT,
        services=(service,),
        subject=store,
        evidence=evidence,
        remedy=_COMMIT_FIRST,
    )


def writes_not_shown(row: str, *, reads_all: bool) -> Cause:
    """Return the cause for ids that are still in a table, which `row` names, but are not shown."""
    remedy = "find out why the application no longer shows them."
    if reads_all:
        remedy = "if `read` prints only one page of a list, let it ask for one id."
    return Cause(
        kind=CauseKind.WRITES_NOT_SHOWN,
        subject=row,
        evidence=f"the ids are still in {row}, but `read` does not show them.",
        remedy=Remedy(remedy),
    )


def writes_not_passed_on(file: WrittenPath) -> Cause:
    """Return the cause for ids that are still in a file, such as a broker's, but are not shown."""
    return Cause(
        kind=CauseKind.WRITES_NOT_SHOWN,
        subject=file.path,
        evidence=(
            f"the last missing id is still in {file.path} of {file.service}, "
            "but `read` does not show it."
        ),
        remedy=Remedy(
            f"if a worker gets the writes from {file.service}, let it connect and subscribe again. "
            "Otherwise, find out why the application no longer shows them."
        ),
    )


# -- queues ----------------------------------------------------------------------------------------


def job_not_queued(worker: str, queue: str, *, row: str) -> Cause:
    """Return the cause for a row whose job is neither done nor waiting."""
    return Cause(
        kind=CauseKind.JOB_NOT_QUEUED,
        services=(worker,),
        subject=queue,
        evidence=(
            f"the row is in {row}, but its job is neither done nor waiting. "
            f"So the outage of {queue} came before the job was queued, or {worker} gave up."
        ),
        remedy=Remedy("queue the job in the transaction of its row, and retry it after an error."),
    )


def queue_loses_jobs(worker: str, queue: str, *, loses_all_writes: bool) -> Cause:
    """Return the cause for waiting jobs. A store that `loses_all_writes` gets its own remedy."""
    return Cause(
        kind=CauseKind.QUEUE_LOSES_JOBS,
        services=(worker,),
        subject=queue,
        evidence=f"the jobs were waiting in {queue} for {worker}, and {queue} did not keep them.",
        remedy=None if loses_all_writes else Remedy(_KEEP_JOBS),
    )


def job_acknowledged_early(
    worker: str, queue: str, *, was_queue_stopped: bool, uses_celery: bool
) -> Cause:
    """Return the cause for jobs that a stopped worker had taken."""
    conclusion = "So it acknowledges a job before it runs."
    setting = "If the code is not yours, look for a setting that does that."
    if uses_celery:
        setting = "In Celery, set `task_acks_late`."
    remedy = f"acknowledge a job only when it is done. {setting}"
    if was_queue_stopped:
        conclusion = f"Either it acknowledges a job before it runs, or {queue} lost them."
        remedy += f" Also, {_KEEP_JOBS}"
    return Cause(
        kind=CauseKind.JOB_ACKNOWLEDGED_EARLY,
        services=(worker,),
        subject=queue,
        evidence=(
            f"the jobs left the queue in {queue}, and {worker} was stopped before it finished "
            f"them. {conclusion}"
        ),
        remedy=Remedy(remedy),
    )


def job_redelivered_late(*, uses_celery: bool) -> Cause:
    """Return the cause for writes that still wait in a queue."""
    setting = "; in Celery, it is `visibility_timeout`" if uses_celery else ""
    return Cause(
        kind=CauseKind.JOB_REDELIVERED_LATE,
        evidence=(
            "These writes are not lost. If a worker has taken a job and not finished it, many "
            f"queues deliver it again only after a timeout, often an hour. Shorten that{setting}."
        ),
    )
