"""The order of a run's failures, and of the causes of each. It depends on no sentence."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import NamedTuple

from straybit.causes.kinds import CauseKind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.gaps import NO_START
from straybit.journal.records import Explanation, Finding


class Harm(NamedTuple):
    """One row of the table: a `risk`, and the kinds of cause that usually explain it."""

    risk: str
    kinds: tuple[CauseKind, ...] = ()
    needs_own_data: bool = False
    """Whether the row only matches if the risk has shown with the user's own data."""

    def matches(self, finding: Finding) -> bool:
        """Return whether a failure has shown this harm."""
        if self.needs_own_data and self.risk in finding.workload_risks:
            return False
        return self.risk in finding.risks


TABLE = (
    Harm(NO_START, (CauseKind.NO_START_ON_OWN_DATA,)),
    Harm(Risk.LOST_OLD_DATA, needs_own_data=True),
    Harm(Risk.WRONG_DATA, needs_own_data=True),
    Harm(Risk.SPREAD),
    Harm(
        Risk.NO_RECOVERY,
        (
            CauseKind.OTHER_MAJOR_VERSION,
            CauseKind.NO_RESTART_POLICY,
            CauseKind.CLEAN_EXIT_IS_FINAL,
            CauseKind.STARTS_BEFORE_OWNER,
            CauseKind.STARTS_TOO_EARLY,
            CauseKind.LEFTOVER_FILE,
            CauseKind.JOB_FAILS_AGAIN,
            CauseKind.CALLS_OLD_ADDRESS,
            CauseKind.UPDATE_FAILS,
            CauseKind.MIGRATION_CANNOT_RESUME,
            CauseKind.RESTORE_BREAKS_START,
            CauseKind.RESTORE_LACKS_FILES,
            CauseKind.BLOCKED_CALL,
            CauseKind.CALLER_STAYS_BROKEN,
            CauseKind.CALLER_LOSES_SUBSCRIPTION,
            CauseKind.PROXY_MISSES_STORE,
        ),
    ),
    Harm(Risk.LOST_WRITES, needs_own_data=True),
    # A store that has only lost straybit's writes may be a cache.
    Harm(
        Risk.LOST_OLD_DATA,
        (
            CauseKind.MOUNT_CHANGED,
            CauseKind.DATA_IN_NO_VOLUME,
            CauseKind.DATA_LEFT_BEHIND,
            CauseKind.DATA_LOCATION_CHANGED,
            CauseKind.WIPED_AT_START,
            CauseKind.MIGRATION_RESUMES_WRONGLY,
            CauseKind.FRAGILE_DATASET,
            CauseKind.SIGNAL_NOT_PASSED_ON,
            CauseKind.SIGNAL_NOT_HANDLED,
            CauseKind.BACKUP_FAILS_SILENTLY,
            CauseKind.BACKUP_SPOILS_LAST_ONE,
            CauseKind.BACKUP_MIXES_MOMENTS,
            CauseKind.BACKUP_IS_OLD,
            CauseKind.BACKUP_COPIES_LIVE_SQLITE,
            CauseKind.BACKUP_LACKS_SQLITE_LOG,
            CauseKind.BACKUP_HAS_OLDER_FILES,
            CauseKind.BACKUP_OMITS_DATA,
            CauseKind.RESTORE_OMITS_NODE,
        ),
    ),
    Harm(Risk.WRONG_DATA),
    Harm(
        Risk.LOST_WRITES,
        (
            CauseKind.OVERWRITTEN_IN_PLACE,
            CauseKind.UNSYNCED_SQLITE,
            CauseKind.UNSYNCED_FILE,
            CauseKind.UNSYNCED_RENAME,
            CauseKind.JOB_NOT_QUEUED,
            CauseKind.QUEUE_LOSES_JOBS,
            CauseKind.JOB_ACKNOWLEDGED_EARLY,
            CauseKind.ANSWERS_BEFORE_COMMIT,
            CauseKind.WRITES_NOT_SHOWN,
            CauseKind.TWO_LEADERS,
            CauseKind.STORE_WEAKNESS,
        ),
    ),
    Harm(Risk.CRASH, (CauseKind.ONLY_COPY_DAMAGED, CauseKind.NODE_EXITED)),
    Harm(Risk.NO_FAILOVER),
    Harm(Risk.LATE_RECOVERY, (CauseKind.JOB_REDELIVERED_LATE, CauseKind.CALLER_STARTS_SLOWLY)),
)
"""Worst first. A failure has the place of the first row that matches, and a cause that of its kind.

The rows for the user's own data have no kinds, since any cause that has hit it comes first.
"""
_KINDS = [*(kind for harm in TABLE for kind in harm.kinds), CauseKind.UNRECORDED]
_RARE_FAULTS = frozenset({"BitRot", "BitFlip"})
"""Every machine reboots, and every service is updated. Few ever have a damaged byte."""


class Rank(NamedTuple):
    """The place of a failure. The lowest comes first, and the members count in their order."""

    needs_rare_fault: bool
    harm: int
    cause_count: int
    """Among equals, the failure with the fewest causes has the clearest sentence."""
    worst_kind: int


def rank_finding(finding: Finding, faults: Collection[str]) -> Rank:
    """Return the place of a failure that has followed these kinds of fault."""
    rows = (row for row, harm in enumerate(TABLE) if harm.matches(finding))
    kinds = (_KINDS.index(cause.kind) for cause in finding.explanations)
    return Rank(
        needs_rare_fault=not _RARE_FAULTS.isdisjoint(faults),
        harm=next(rows, len(TABLE)),
        cause_count=len(finding.explanations),
        worst_kind=min(kinds, default=0),
    )


def rank_causes(causes: Iterable[Explanation]) -> list[Explanation]:
    """Return the causes of one failure in order: those that have hit the user's data first."""
    return sorted(causes, key=lambda cause: (not cause.has_hit_own_data, _KINDS.index(cause.kind)))
