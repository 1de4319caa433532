"""The workload: steady writes and reads through every node, in the background."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Collection, Sequence
from contextlib import closing
from functools import partial
from typing import TypeVar

from straybit.chaos.workload.mixed.preparation import open_sessions
from straybit.chaos.workload.mixed.session import MixedSession
from straybit.chaos.workload.mixed.traffic import MAX_OPERATIONS_PER_S, start_clients
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.session import StoreSession, WorkloadClock
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.values import prefix_of, searchable_run

T = TypeVar("T")

WRITE_INTERVAL_S = 0.2
WRITES_PER_READ = 3
SLOW_WRITE_S = 1.0
SLOW_WRITE_FACTOR = 4
"""A write hangs if it takes this long, and this many times as long as the quickest before it."""
MAX_WRITES_IN_FLIGHT = 12
"""The limit for each node."""
MAX_WRITES = 100_000
"""By default, the workload of one trial stops writing to a store after this many attempts."""
LIGHT_FACTOR = 3
"""How much slower a light workload is, where each key takes its own requests to read back.

At the full pace, a storm on MinIO spent most of its time reading.
"""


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
        max_writes: int = MAX_WRITES,
        is_light: bool = False,
    ) -> None:
        self._lightness = LIGHT_FACTOR if is_light else 1
        self._max_writes = max_writes
        self._stores = stores
        self.sessions = [StoreSession(store, clock) for store in stores if not store.is_only_mixed]
        self.mixed: list[MixedSession] = []
        self.must_wait = must_wait
        self.rests_from = math.inf
        """When stores with probes of their own get no more steady work, until the next `start`."""
        self._has_fault = has_fault
        self._clock = clock
        self._slow_motion = slow_motion
        self._interval_s = WRITE_INTERVAL_S * slow_motion
        self._pacer: Pacer | None = None
        self._last_fault_at = -math.inf

    @property
    def acknowledged_count(self) -> int:
        """The number of writes that all stores have acknowledged."""
        return sum(len(session.acknowledged) for session in self.sessions)

    @property
    def is_running(self) -> bool:
        """Whether it works in the background."""
        return self._pacer is not None

    def seed(self, timeout_s: float) -> tuple[str, ...]:
        """Store some data before the fault, and return what is wrong."""
        problems = tuple(filter(None, self._on_each(lambda session: session.seed(timeout_s))))
        if not problems:
            for session in self.sessions:
                session.adopt_oldest_writes()
        return problems

    def add_mixed(self, *, cut_off: Collection[str], dice: random.Random) -> None:
        """Add the mixed workload, after `seed`. Raises TargetError if a store cannot take it."""
        layouts = {session.store: session.layout for session in self.sessions}
        for store in self._stores:
            if store.connect is not None:
                self.mixed += open_sessions(store, layouts.get(store), self._clock, cut_off=cut_off)
        for session in self.mixed:
            session.dice.seed(dice.random())

    def mark_new_writes(self) -> str:
        """Return a text with which every value begins from now on, and no earlier one."""
        run = searchable_run(self.sessions[0].store.new_run())
        for session in self.sessions:
            session.run = run
        return prefix_of(run)

    def use_checksum(self, checksum: str) -> None:
        """Send this checksum with all further uploads."""
        for session in self.sessions:
            if session.store.clients_with is not None:
                session.writing_clients = session.store.clients_with(checksum)

    def write_everywhere(self) -> None:
        """Write once through each node, and wait for the results."""
        self._on_each(StoreSession.write_everywhere)

    def audit(self, *, skip: Collection[str]) -> None:
        """Read all acknowledged writes through every node that is not in `skip`."""
        self._on_each(lambda session: session.audit(skip=skip))

    def confirm(self) -> None:
        """Make sure that the last audit has not passed by luck."""
        self._on_each(StoreSession.confirm)

    def write_for_flip(self) -> None:
        """Call `write_everywhere`, and let `confirm` read these writes."""
        written = self._on_each(StoreSession.write_everywhere)
        for session, keys in zip(self.sessions, written, strict=True):
            session.exposed = keys

    def write_unless_waiting(self) -> None:
        """Call `write_everywhere`, unless that could take a fault."""
        if not self.must_wait():
            self.write_everywhere()

    def start(self) -> None:
        """Begin to work in the background; safe to call twice."""
        if self._pacer is None:
            self.rests_from = math.inf
            self._pacer = Pacer(self._clock)
            for session in self.sessions:
                self._pace(session, self._pacer)
            for mixed in self.mixed:
                start_clients(
                    mixed,
                    self._pacer,
                    must_wait=self.must_wait,
                    has_fault=self._has_fault,
                    slowdown=self._slow_motion * len(self.mixed),
                    max_writes=self._max_writes,
                    max_per_s=MAX_OPERATIONS_PER_S / self._lightness,
                )

    def stop(self) -> None:
        """Begin no more operations, and wait for those in progress; safe to call twice."""
        pacer, self._pacer = self._pacer, None
        if pacer is not None:
            pacer.close()

    def _on_each(self, work: Callable[[StoreSession], T]) -> list[T]:
        """Work on all stores at once, unless one's requests could upset another's rotation."""
        if len(self.sessions) <= 1 or any(session.store.has_rotation for session in self.sessions):
            return list(map(work, self.sessions))
        with closing(self._clock.workers(len(self.sessions), "straybit-workload")) as workers:
            return workers.each(work, self.sessions)

    def _pace(self, session: StoreSession, pacer: Pacer) -> None:
        """Keep one write and one read going through each node.

        A write that hangs because of a fault could hide a failover, so another begins beside it.
        At any other time, more work would only keep a slow node from recovering.
        """
        layout = session.layout
        promised = session.so_far().promised.values()
        quickest_s = min((write.ended - write.began for write in promised), default=0)
        slow_s = max(SLOW_WRITE_S, SLOW_WRITE_FACTOR * quickest_s)
        writers = {node: pacer.lane(MAX_WRITES_IN_FLIGHT) for node in layout.writers}
        readers = {node: pacer.lane(1) for node in session.store.readers}

        def tick(number: int) -> None:
            now = self._clock.now()
            if self.must_wait() or (now >= self.rests_from and session.store.has_own_probe):
                return
            session.check_limits(self._max_writes)
            if self._has_fault():
                self._last_fault_at = now
            hangs_if_begun_by = min(self._last_fault_at, now - slow_s)
            for node, lane in () if layout.why_stopped else writers.items():
                if all(began <= hangs_if_begun_by for began in lane.in_flight):
                    lane.start(partial(session.write, node), now)
            if number % WRITES_PER_READ == 0:
                for node, lane in readers.items():
                    lane.start(partial(session.read_recent, node), now)

        interval_s = self._interval_s * (self._lightness if session.store.reads_singly else 1)
        pacer.every(interval_s, tick, after_s=interval_s)
