"""Join the lanes and the notes of several trials. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from straybit.journal.data_checks import DataCheck, WriteLane
from straybit.quoting.excerpts import one_line
from straybit.report.suite.anomalies import notes_on_isolation


def join_lanes(checks: Iterable[DataCheck]) -> list[WriteLane]:
    """Return one lane for each node of several trials."""
    by_node = defaultdict(list)
    for check in checks:
        for lane in check.lanes:
            by_node[lane.kind, lane.node].append(lane)
    return [
        WriteLane(
            node=node,
            kind=kind,
            acknowledged=sum(lane.acknowledged for lane in lanes),
            failed=sum(lane.failed for lane in lanes),
            lost=sum(lane.lost for lane in lanes),
            runs=tuple(run for lane in lanes for run in lane.runs),
        )
        for (kind, node), lanes in by_node.items()
    ]


def notes_on_data(checks: Sequence[DataCheck]) -> list[str]:
    """Return each of their remarks on the user's data and on isolation once."""
    amounts: dict[str, str] = {}
    gaps: list[str] = []
    for check in checks:
        amounts |= check.own_amounts
        gaps += filter(None, [check.own_data, *check.own_doubts])
    notes = [*amounts.values(), *dict.fromkeys(gaps), *notes_on_isolation(checks)]
    return list(map(one_line, notes))
