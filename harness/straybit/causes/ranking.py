"""The order of a run's failures, and of the causes of each. It depends on no sentence."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from enum import Enum, auto
from typing import NamedTuple

from straybit.causes.kinds import CauseKind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.gaps import NO_START
from straybit.journal.records import Explanation, Finding


class _Shown(Enum):
    """The data with which some harm must have shown."""

    WITH_OWN_DATA = auto()
    IN_ANY_WAY = auto()


_WORST_FIRST = (
    (NO_START, _Shown.IN_ANY_WAY),
    (Risk.LOST_OLD_DATA, _Shown.WITH_OWN_DATA),
    (Risk.WRONG_DATA, _Shown.WITH_OWN_DATA),
    (Risk.SPREAD, _Shown.IN_ANY_WAY),
    (Risk.NO_RECOVERY, _Shown.IN_ANY_WAY),
    (Risk.LOST_WRITES, _Shown.WITH_OWN_DATA),
    # A store that has only lost straybit's writes may be a cache.
    (Risk.LOST_OLD_DATA, _Shown.IN_ANY_WAY),
    (Risk.WRONG_DATA, _Shown.IN_ANY_WAY),
    (Risk.LOST_WRITES, _Shown.IN_ANY_WAY),
    (Risk.CRASH, _Shown.IN_ANY_WAY),
    (Risk.NO_FAILOVER, _Shown.IN_ANY_WAY),
    (Risk.LATE_RECOVERY, _Shown.IN_ANY_WAY),
)
"""The first row that matches a failure decides its place."""
_RARE_FAULTS = frozenset({"BitRot", "BitFlip"})
"""Every machine reboots, and every service is updated. Few ever have a damaged byte."""
_PLACES = {kind: place for place, kind in enumerate(CauseKind)}


class Rank(NamedTuple):
    """The place of a failure. The lowest comes first, and the members count in their order."""

    needs_rare_fault: bool
    harm: int
    cause_count: int
    """Among equals, the failure with the fewest causes has the clearest sentence."""
    worst_kind: int


def rank_finding(finding: Finding, faults: Collection[str]) -> Rank:
    """Return the place of a failure that has followed these kinds of fault."""
    rows = (row for row, (risk, shown) in enumerate(_WORST_FIRST) if _has(finding, risk, shown))
    kinds = (_PLACES[cause.kind] for cause in finding.explanations)
    return Rank(
        needs_rare_fault=not _RARE_FAULTS.isdisjoint(faults),
        harm=next(rows, len(_WORST_FIRST)),
        cause_count=len(finding.explanations),
        worst_kind=min(kinds, default=0),
    )


def _has(finding: Finding, risk: str, shown: _Shown) -> bool:
    if shown is _Shown.WITH_OWN_DATA and risk in finding.workload_risks:
        return False
    return risk in finding.risks


def rank_causes(causes: Iterable[Explanation]) -> list[Explanation]:
    """Return the causes of one failure in order: those that have hit the user's data first."""
    return sorted(causes, key=lambda cause: (not cause.has_hit_own_data, _PLACES[cause.kind]))
