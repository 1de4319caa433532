"""Which nodes have led during a trial, in a store where only a leader acknowledges writes."""

from __future__ import annotations

import itertools
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.chaos.checkers.ledger import write_logs
from straybit.chaos.history.operations import Operation
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import StoreSurvey

MAX_GAP_S = 1.0
"""The longest gap between two writes in which a node is taken to have stayed the leader.

In a longer one, it may have lost the lead and won it back.
"""


@dataclass(frozen=True)
class Handover:
    """A change of a shard's leader from `old` to `new`.

    `overlap_s` is how long both led at once, or None if they did not.
    """

    old: str
    new: str
    overlap_s: float | None


def find_handovers(history: TrialHistory, survey: StoreSurvey) -> list[Handover] | None:
    """Infer a store's changes of leader from which nodes accepted the workload's writes.

    Return None if the writes cannot show who leads.
    """
    log = next((one for one in write_logs(history) if one.layout.name == survey.name), None)
    if log is None or not survey.only_leaders_write:
        return None
    is_sharded = any(node.is_sharded for node in survey.nodes.values())
    holders = log.layout.holders
    by_node = defaultdict(list)
    for write in sorted(log.writes, key=lambda write: write.began):
        if write.is_ok and write.node not in log.layout.proxies:
            by_node[write.node].append(write)

    handovers = []
    for old, new in itertools.combinations(by_node, 2):
        are_replicas = {old, new} <= set(log.layout.replicas) or new in holders.get(old, ())
        if are_replicas or not is_sharded:
            times = [*_amid(by_node[old], by_node[new]), *_amid(by_node[new], by_node[old])]
            handovers.append(Handover(old, new, max(times) - min(times) if times else None))
    return handovers


def _amid(writes: Sequence[Operation], others: Sequence[Operation]) -> Iterator[float]:
    """Yield the times at which two nodes both accepted writes, as if both were leaders.

    Those are the start and end of each write to the first node that fell
    between two writes to the second.
    """
    starts = [other.began for other in others]
    ends = sorted(other.ended for other in others)
    for write in writes:
        before, after = bisect_left(ends, write.began) - 1, bisect_left(starts, write.ended)
        if before >= 0 and after < len(starts) and starts[after] - ends[before] <= MAX_GAP_S:
            yield from (write.began, write.ended)
