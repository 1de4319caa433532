"""Write without pauses just before a power failure, or a kill beside an application.

In the time that a kill takes, a store's timer could otherwise sync the latest writes.

An application that names a new file with each write is the exception. The sync of its next write
would also make that name durable, so a power failure must follow its last write.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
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
def exposing(written: Sequence[UniqueValues], lane: Lane, clock: WorkloadClock) -> Iterator[None]:
    """Write to each store so that a power failure in the `with` block can lose the most."""
    naming = [one for one in written if one.store.backlog and one.store.backlog.names_files]
    with ExitStack() as stack:
        stack.enter_context(hurrying([one for one in written if one not in naming], lane, clock))
        for unique in naming:
            stack.enter_context(_after_last_write(unique))
        yield


@contextmanager
def _after_last_write(unique: UniqueValues) -> Iterator[None]:
    """Write through an application once more, and then not at all during the `with` block."""
    backlog = unique.store.backlog
    assert backlog is not None
    backlog.is_paused = True
    try:
        for node in () if unique.layout.why_stopped else _list_accepting(unique):
            unique.write(node)
        yield
    finally:
        backlog.is_paused = False


def _list_accepting(unique: UniqueValues) -> list[str]:
    """Return the nodes of a store that have acknowledged their latest write."""
    latest = {write.node: write for write in unique.so_far().writes}
    return [node for node, write in latest.items() if write.is_ok]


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
            if not (backlog and (backlog.is_paused or backlog.excess_s(unique.clock.now()))):
                unique.write(node)

    nodes = _list_accepting(unique)
    under_way = len(unique.acknowledged) + WRITERS
    for node in itertools.islice(itertools.cycle(nodes), max(WRITERS, len(nodes))):
        lane.start(partial(keep_writing, node), unique.clock.now())
    unique.clock.wait_until(lambda: len(unique.acknowledged) >= under_way, 1.0, every_s=0.01)
