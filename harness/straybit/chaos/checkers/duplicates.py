"""Whether a read has shown a write more often than it does without a fault."""

from __future__ import annotations

import math
from collections import defaultdict

from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.values import value_of


def describe_duplicates(store: StoreLog) -> str:
    """Return a line about the writes that a store applied more than once, or an empty string."""
    usual: dict[str, int] = defaultdict(lambda: 1)
    repeated: dict[str, tuple[str, int]] = {}
    for read in store.listings:
        for key, count in (read.repeats or {}).items():
            if read.stage is TrialStage.BASELINE:
                usual[read.node] = max(count, usual[read.node])
            elif count > usual[read.node] and read.node in store.layout.readers:
                repeated.setdefault(key, (read.node, count))
    if not repeated:
        return ""
    key, (node, count) = min(repeated.items())
    verb = "was" if len(repeated) == 1 else "were"
    return (
        f"{len(repeated):,} of {len(store.writes):,} writes {verb} duplicated: "
        f"a read through {node} showed {value_of(key).decode()} {_times(count)} "
        f"instead of {_times(usual[node])}"
    )


def why_uncounted(store: StoreLog, history: TrialHistory) -> str:
    """Return why finding no duplicated writes in a trial proves nothing, or an empty string."""
    if all(read.unread for read in store.audit.values()):
        return "nothing was read back"
    for period in history.periods:
        ended = math.inf if period.ended is None else period.ended
        if any(period.began <= write.ended and write.began <= ended for write in store.writes):
            return ""
    if not history.periods:
        return ""
    return "no write was sent during the fault; hold it for longer, with trial.watch"


def _times(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")
