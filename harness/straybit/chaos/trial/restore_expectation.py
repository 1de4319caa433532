"""What a test can expect of the writes that a restore has lost."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.restores import Restore, find_restores
from straybit.chaos.checkers.stores import about_store
from straybit.chaos.durations import format_duration
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.failures import fail, void


def check_lost_time(history: TrialHistory, limit_s: float) -> None:
    """Raise TrialFailed if restoring a backup lost more than `limit_s` seconds of writes.

    Raise InvalidTrial if the trial could not have revealed such a loss.
    """
    if not (restores := find_restores(history)):
        void(history, "straybit has written nothing, so the lost time is not known")
    for restore in restores:
        if restore.lost_s is None:
            reason = "the backup has none of straybit's writes, so the lost time is not known"
            void(history, about_store(history, restore.log.layout.name, reason))
        if restore.lost_s > limit_s:
            fail(history, "\n".join(_describe_excess(restore, restore.lost_s, limit_s)))
        if restore.exposed_s <= limit_s:
            void(
                history,
                f"the writes went on for only {format_duration(restore.exposed_s)} after the "
                f"backup, so even a restore without them would meet the limit of {limit_s:g} s. "
                "Call trial.watch for longer than that in the block",
            )


def _describe_excess(restore: Restore, lost_s: float, limit_s: float) -> Iterator[str]:
    yield (
        f"the restore lost the last {format_duration(lost_s)} of writes "
        f"({len(restore.missing):,} of {len(restore.writes):,}), expected at most {limit_s:g} s"
    )
    if restore.backup.archive:
        yield f"Likely cause: {restore.backup.archive}."
    elif restore.has_later_writes:
        yield "Possible cause: the log is archived too rarely."
    else:
        yield "Possible cause: the log is not archived, or the restore does not replay the archive."
