"""The workload: steady writes and reads through every node, in the background."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from functools import partial

from straybit.workload.load import Signal, WorkerPool
from straybit.workload.operations import StoreHistory
from straybit.workload.session import StoreSession, WorkloadClock
from straybit.workload.stores import DataStore
from straybit.workload.values import prefix_of, searchable_run

WRITE_INTERVAL_S = 0.2
WRITES_PER_READ = 3
SLOW_WRITE_S = 1.0
SLOW_WRITE_FACTOR = 4
"""A write hangs if it takes this long, and this many times as long as the quickest before it."""
MAX_WRITES_IN_FLIGHT = 12
"""The limit for each node."""
MAX_WRITES = 100_000
"""The workload of one trial stops writing to a store after this many attempts."""


class _Lane:
    """Starts one kind of operation through one node, usually one at a time.

    A write that hangs because of a fault could hide a failover, so another one begins beside it.
    At any other time, more work would only keep a slow node from recovering.
    """

    def __init__(self, operate: Callable[[], None], *, hangs_after_s: float = math.inf) -> None:
        self._operate = operate
        self._hangs_after_s = hangs_after_s
        self._in_flight: list[float] = []

    def start(self, workers: WorkerPool, now: float, *, last_fault_at: float) -> None:
        in_flight = tuple(self._in_flight)
        all_hang = all(at <= min(last_fault_at, now - self._hangs_after_s) for at in in_flight)
        if all_hang and len(in_flight) < MAX_WRITES_IN_FLIGHT:
            self._in_flight.append(now)
            workers.submit(partial(self._run, now))

    def _run(self, began: float) -> None:
        try:
            self._operate()
        finally:
            self._in_flight.remove(began)


class Workload:
    """The workload of one trial. It begins no operation while `must_wait` returns true."""

    def __init__(
        self,
        stores: Sequence[DataStore],
        clock: WorkloadClock,
        *,
        must_wait: Callable[[], bool] = lambda: False,
        has_fault: Callable[[], bool] = lambda: False,
        slow_motion: int = 1,
    ) -> None:
        self.sessions = [StoreSession(store, clock) for store in stores]
        self.must_wait = must_wait
        self._has_fault = has_fault
        self._clock = clock
        self._interval_s = WRITE_INTERVAL_S * slow_motion
        self._running: ExitStack | None = None

    @property
    def histories(self) -> list[StoreHistory]:
        """The operations on each store."""
        return [session.history for session in self.sessions]

    @property
    def is_running(self) -> bool:
        """Whether it works in the background."""
        return self._running is not None

    def seed(self, timeout_s: float) -> tuple[str, ...]:
        """Store some data before the fault, and return what is wrong."""
        return tuple(filter(None, (session.seed(timeout_s) for session in self.sessions)))

    def mark_new_writes(self) -> str:
        """Return a text with which every value begins from now on, and no earlier one."""
        run = searchable_run(self.sessions[0].store.new_run())
        for session in self.sessions:
            session.run = run
        return prefix_of(run)

    def write_everywhere(self) -> None:
        """Write once through each node, and wait for the results."""
        for session in self.sessions:
            session.write_everywhere()

    def write_unless_waiting(self) -> None:
        """Call `write_everywhere`, unless that could take a fault."""
        if not self.must_wait():
            self.write_everywhere()

    def start(self) -> None:
        """Begin to work in the background; safe to call twice."""
        if self._running is not None:
            return
        self._running = ExitStack()
        stop = self._clock.event()
        for session in self.sessions:
            size = len(session.store.clients) * (MAX_WRITES_IN_FLIGHT + 1)
            workers = self._open_workers(self._running, size)
            self._open_workers(self._running, 1).submit(partial(self._pace, session, workers, stop))
        self._running.callback(stop.set)

    def stop(self) -> None:
        """Begin no more operations, and wait for those in progress; safe to call twice."""
        running, self._running = self._running, None
        if running is not None:
            running.close()

    def _open_workers(self, stack: ExitStack, size: int) -> WorkerPool:
        return stack.enter_context(closing(self._clock.workers(size, "straybit-workload")))

    def _pace(self, session: StoreSession, workers: WorkerPool, stop: Signal) -> None:
        history = session.history
        quickest_s = min((write.ended - write.began for write in history.acknowledged), default=0)
        slow_s = max(SLOW_WRITE_S, SLOW_WRITE_FACTOR * quickest_s)
        writers = [
            _Lane(partial(session.write, node), hangs_after_s=slow_s) for node in history.writers
        ]
        readers = [_Lane(partial(session.read_recent, node)) for node in session.store.readers]
        last_fault_at = -math.inf
        ticks = itertools.count()
        while not stop.wait(self._interval_s) and len(history.writes) < MAX_WRITES:
            if self.must_wait():
                continue
            now = self._clock.now()
            if self._has_fault():
                last_fault_at = now
            lanes = writers if next(ticks) % WRITES_PER_READ else writers + readers
            for lane in lanes:
                lane.start(workers, now, last_fault_at=last_fault_at)
