"""Write without pauses just before a power failure, or a kill beside an application.

In the time that a kill takes, a store's timer could otherwise sync the latest writes.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial

from straybit.chaos.workload.pacer import Lane, Signal, WorkloadClock
from straybit.chaos.workload.unique_values import UniqueValues

WRITERS = 3
"""How many writers each store gets, unless more of its nodes take writes."""
MAX_WRITERS = 64
"""The most writers for all stores together, including those whose last write hangs."""
PAUSE_S = 0.005
MAX_THROUGH_APPLICATION = 200
"""The most hurried writes through an application. Each may take a process to read back."""


@contextmanager
def hurrying(written: Sequence[UniqueValues], lane: Lane, clock: WorkloadClock) -> Iterator[None]:
    """Write to each store as fast as possible during the `with` block, just before a fault.

    Leaving the block waits for no write, since the last ones hang.
    Object stores are skipped: their syncs would also make the names of all earlier files durable.
    """
    has_ended = clock.event()
    try:
        for unique in written:
            if not (unique.store.stores_objects or unique.layout.why_stopped):
                _hurry(unique, lane, has_ended)
        yield
    finally:
        has_ended.set()


def _hurry(unique: UniqueValues, lane: Lane, has_ended: Signal) -> None:
    def keep_writing(node: str) -> None:
        backlog = unique.store.backlog
        limit = len(unique.acknowledged) + MAX_THROUGH_APPLICATION if backlog else math.inf
        while not has_ended.wait(PAUSE_S) and len(unique.acknowledged) < limit:
            if not (backlog and backlog.excess_s(unique.clock.now())):
                unique.write(node)

    latest = {write.node: write for write in unique.so_far().writes}
    nodes = [node for node, write in latest.items() if write.is_ok]
    under_way = len(unique.acknowledged) + WRITERS
    for node in itertools.islice(itertools.cycle(nodes), max(WRITERS, len(nodes))):
        lane.start(partial(keep_writing, node), unique.clock.now())
    unique.clock.wait_until(lambda: len(unique.acknowledged) >= under_way, 1.0, every_s=0.01)
