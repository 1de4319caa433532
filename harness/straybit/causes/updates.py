"""The causes for which an update does not work, or loses data."""

from __future__ import annotations

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy

_RESUMABLE = Remedy(
    "take a backup before each update. Let the migration make its changes, and record them, "
    "in one transaction, or make each of its steps repeatable."
)


def fails_without_kill() -> Cause:
    """Return the cause for an interrupted update that also fails if nothing interrupts it."""
    return Cause(
        kind=CauseKind.UPDATE_FAILS,
        evidence="The update also fails without a kill, on the same data.",
        remedy=Remedy("correct the update first. The test without a kill shows how it fails."),
    )


def migration_cannot_resume(service: str, kill: str, *, has_control: bool) -> Cause:
    """Return the cause for a service that stays down after a `kill`, which is a phrase.

    With `has_control`, the same update has worked without a kill.
    """
    control = "straybit could not try the same update without a kill, so see that test first."
    if has_control:
        control = "Without a kill, the same update works on the same data."
    return Cause(
        kind=CauseKind.MIGRATION_CANNOT_RESUME,
        services=(service,),
        evidence=(
            f"The migration cannot resume: straybit killed {kill}, "
            f"and the next `up` did not finish it. {control}"
        ),
        remedy=_RESUMABLE,
    )


def migration_resumes_wrongly(kills: str) -> Cause:
    """Return the cause for data that is harmed after some `kills`, which is a clause."""
    return Cause(
        kind=CauseKind.MIGRATION_RESUMES_WRONGLY,
        evidence=(
            "If the update keeps the data without a kill, "
            f"its migration does not resume correctly: {kills}."
        ),
        remedy=_RESUMABLE,
    )
