"""All workloads of one trial or storm, on all its stores."""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from typing import TypeVar

from straybit.chaos.history.survey import StoreSurvey
from straybit.chaos.workload import hurry
from straybit.chaos.workload.capabilities import Rusher, ValueWriter
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.pacer import Lane, Pacer, WorkloadClock
from straybit.chaos.workload.protocol import Conditions, Workload, on_each
from straybit.chaos.workload.unique_values import UniqueValues

T = TypeVar("T")
W = TypeVar("W", bound=Workload)


class WorkloadSet:
    """The workloads of one trial or storm, which are started and stopped together."""

    def __init__(
        self, workloads: Sequence[Workload], clock: WorkloadClock, conditions: Conditions
    ) -> None:
        self._workloads = workloads
        self._clock = clock
        self._conditions = replace(conditions, is_resting=lambda: clock.now() >= self.rests_from)
        self._pacer: Pacer | None = None
        self._hurried: Lane | None = None
        self.must_wait = conditions.must_wait
        self.rests_from = math.inf
        """The time from which stores that the probes write to get no background requests.

        `start` resets it.
        """
        self.goes_on = False
        """Whether a storm needs these workloads for another round."""
        self.surveys: tuple[StoreSurvey, ...] = ()
        self.data_watches: list[DataWatch] = []

    def __iter__(self) -> Iterator[Workload]:
        return iter(self._workloads)

    def unique_values(self) -> list[UniqueValues]:
        """Return the values that workloads have written to each store, for faults to target."""
        return [writer.values for writer in ValueWriter.among(self)]

    def stored_values(self) -> list[UniqueValues]:
        """Return the values that workloads wrote directly to stores, not through an application."""
        return [values for values in self.unique_values() if not values.layout.is_application]

    def single_servers(self) -> set[str]:
        """Return the names of the nodes that are the only server of a store with a workload."""
        stores = (workload.store for workload in self if workload.store.is_single_server)
        return {node for store in stores for node in store.nodes}

    def by_type(self) -> list[list[Workload]]:
        """Return the workloads in groups, one for each type of workload."""
        return [list(workloads) for _, workloads in itertools.groupby(self, type)]

    @property
    def is_running(self) -> bool:
        """Whether the workloads are running in the background."""
        return self._pacer is not None

    def start(self) -> None:
        """Start the workloads in the background; safe to call twice."""
        self.rests_from = math.inf
        if self._pacer is not None:
            return
        self._pacer = Pacer(self._clock)
        counts = Counter(map(type, self))
        for workload in self:
            conditions = replace(self._conditions, store_count=counts[type(workload)])
            workload.start(self._pacer, conditions)

    def stop(self) -> None:
        """Stop the background workloads, and wait for their open requests; safe to call twice."""
        self._close_pacer()
        for workload in self:
            workload.stop()

    def _close_pacer(self) -> None:
        pacer, self._pacer = self._pacer, None
        self._hurried = None
        if pacer is not None:
            pacer.close()

    def release(self) -> None:
        """Stop the workloads at the end of a trial, unless a storm has another round to run."""
        if not self.goes_on:
            self.stop()

    def yield_to_audit(self) -> None:
        """Stop the workloads' background requests before their data is read back.

        If a storm has another round to run, the requests go on. They still stop if a balancer uses
        a store's servers in turn, since they could then make the reads miss a server.
        """
        if not self.goes_on or any(workload.store.has_rotation for workload in self):
            self._close_pacer()

    @contextmanager
    def rushing(self) -> Iterator[None]:
        """Make the workloads write faster in the `with` block, so that a kill interrupts writes."""
        with ExitStack() as stack:
            for workload in Rusher.among(self):
                stack.enter_context(workload.rushing())
            yield

    def exposing(self) -> AbstractContextManager[None]:
        """Return a context manager in which each store has writes that a power failure can lose.

        Like the other background writes, these are awaited when the workloads stop.
        """
        self.start()
        assert self._pacer is not None
        self._hurried = self._hurried or self._pacer.lane(hurry.MAX_WRITERS)
        return hurry.exposing(self.unique_values(), self._hurried, self._clock)

    def write_now(self) -> None:
        """Make the workloads write once through each node, and wait for the results."""
        for workloads in self.by_type():
            on_each_store(lambda writer: writer.write_now(), ValueWriter.among(workloads))

    def write_unless_waiting(self) -> None:
        """Make the workloads write once through each node, unless a pending flip could hit that.

        Such a flip is meant to corrupt a message of other traffic, and not the workload's write.
        """
        if not self.must_wait():
            self.write_now()


def on_each_store(work: Callable[[W], T], workloads: Sequence[W]) -> list[T]:
    """Call `work` for each store's workload concurrently, and return the results.

    If a balancer rotates any store's servers, make one call after the other, so as not to disturb
    that rotation.
    """
    if not workloads:
        return []
    in_turn = any(workload.store.has_rotation for workload in workloads)
    return on_each(work, workloads, workloads[0].clock, in_turn=in_turn)
