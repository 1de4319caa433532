"""The one workload that runs at a time during a test."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial

from straybit.chaos.checkers.ledger import check_ledger
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.workload.earlier_data import EarlierData
from straybit.chaos.workload.mixed.clients import Kind
from straybit.chaos.workload.mixed.preparation import open_sessions
from straybit.chaos.workload.runner import MAX_WRITES, Workload
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import DataStore

MIXED = "mixed"
SEED_TIMEOUT_S = 15.0
"""How long a system without a fault may take to store the first data, and again to copy it."""


@dataclass(frozen=True)
class WorkloadStart:
    """A workload that is running, or why there is none. With `is_doubt`, there is no verdict."""

    workload: Workload | None = None
    why_none: str = ""
    is_doubt: bool = False


_TURNED_OFF = WorkloadStart(why_none="--straybit-max-writes=0 turns the workload off")


class Workloads:
    """Creates a workload for each trial and each timed recovery, once there are `stores`."""

    def __init__(self, clock: WorkloadClock, log: FaultLog, slow_motion: int) -> None:
        self.clock = clock
        self._log = log
        self._slow_motion = slow_motion
        self.stores: Callable[[], Sequence[DataStore]] = tuple
        self.current: Workload | None = None
        self.max_writes = MAX_WRITES
        """The limit for each trial and store. With 0, there is no workload."""
        self.seed_timeout_s = SEED_TIMEOUT_S * slow_motion
        self.dice = random.Random(0)
        """Chooses the operations of the mixed workload."""
        self.is_replayable = False
        """Whether `straybit replay` runs the same workload."""
        self.check_last: Callable[[Workload | None], None] = lambda _: None
        """Gets the last workload before its writes are forgotten, unless a fault is active."""
        self._earlier: EarlierData | None = None
        self._reservation = threading.Lock()
        log.without_workload = self._paused

    @property
    def can_mix(self) -> bool:
        """Whether any store can have the mixed workload."""
        return any(store.connect for store in self.stores())

    @property
    def has_data(self) -> bool:
        """Whether any writes may still be read back."""
        return self.current is not None or self._earlier is not None

    def leave_out_unmixable(self) -> dict[str, str]:
        """Try a test's own clients, which need not overwrite. Return why they cannot be mixed."""
        reasons = {}
        for store in self.stores():
            has_overwritten = any(Kind.PUT in kinds for kinds in store.working_kinds.values())
            if store.connect and not store.outlives_test and not has_overwritten:
                try:
                    open_sessions(store, None, self.clock, cut_off=())
                except TargetError as error:
                    store.connect = None
                    reasons["the mixed workload"] = str(error)
        return reasons

    @contextmanager
    def keeping_data(self, seed: int) -> Iterator[EarlierData]:
        """Let each workload of the block be light, and also read data of the earlier ones."""
        self.check_and_end()
        self._earlier = EarlierData(seed)
        try:
            yield self._earlier
        finally:
            self._earlier = None
            self.seed_timeout_s = SEED_TIMEOUT_S * self._slow_motion

    def require(self, name: str | None) -> None:
        """Raise UnsupportedError unless a trial can have the workload of this name."""
        if name not in (None, MIXED):
            raise UnsupportedError(f'there is no workload {name!r}; pass "{MIXED}", or nothing')
        if name and self.max_writes and not self.can_mix:
            raise UnsupportedError(
                "the mixed workload needs `s3`, or `put` and `get`, in x-straybit, "
                "or the fixture straybit_clients"
            )

    @contextmanager
    def reserved(self, *, is_mixed: bool = False) -> Iterator[Callable[[], WorkloadStart]]:
        """End the current workload for a new trial, and yield what begins the trial's own."""
        if not self._reservation.acquire(blocking=False):
            yield lambda: WorkloadStart(why_none="that is left to the surrounding trial")
            return
        try:
            self.check_and_end()
            yield partial(self.begin, is_mixed=is_mixed)
        finally:
            self._reservation.release()

    def begin(self, *, is_mixed: bool = False) -> WorkloadStart:
        """Replace the current workload by one that has stored some data."""
        self.check_and_end()
        if not self.max_writes:
            return _TURNED_OFF
        if not (stores := self.stores()):
            return WorkloadStart()
        if self._log.selects_messages():
            return WorkloadStart(why_none="a toxic was waiting for other requests")
        must_work = not self._log.active
        workload = self._create(stores)
        for session in workload.sessions:
            session.leave_out(self._log.cut_off())
        if problems := workload.seed(self.seed_timeout_s if must_work else 1.0):
            return WorkloadStart(why_none=problems[0], is_doubt=must_work)
        if is_mixed:
            workload.add_mixed(cut_off=self._log.cut_off(), dice=self.dice)
        if self._earlier is not None:
            self._earlier.hand_to(workload)
        return self._start(workload)

    def resume(self) -> WorkloadStart:
        """Replace the current workload by one that takes over its intact writes.

        This is for a system that is broken already, and so cannot store any first data.
        """
        earlier = self.current
        self.end()
        if not self.max_writes:
            return _TURNED_OFF
        if earlier is None:
            reason = "straybit did not see the fault begin" if self.stores() else ""
            return WorkloadStart(why_none=reason)
        workload = self._create([session.store for session in earlier.sessions])
        for session, previous in zip(workload.sessions, earlier.sessions, strict=True):
            store = previous.so_far()
            ledger = check_ledger(store)
            damaged = {write.key for write in (*ledger.lost, *ledger.changed)}
            session.take_over(store, without=damaged)
        return self._start(workload)

    def check_and_end(self) -> None:
        """Like `end`, but raise TrialFailed for harm that no trial has judged."""
        workload = self.current
        self.end()
        if not self._log.active:
            self.check_last(workload)

    def end(self) -> None:
        """Stop the current workload, and forget its writes."""
        workload, self.current = self.current, None
        if workload is not None:
            workload.stop()
            if self._earlier is not None:
                self._earlier.add(workload)

    def _create(self, stores: Sequence[DataStore]) -> Workload:
        return Workload(
            stores,
            self.clock,
            must_wait=self._log.selects_messages,
            has_fault=lambda: bool(self._log.active),
            slow_motion=self._slow_motion,
            max_writes=self.max_writes,
            is_light=self._earlier is not None,
        )

    def _start(self, workload: Workload) -> WorkloadStart:
        self.current = workload
        workload.start()
        return WorkloadStart(workload)

    @contextmanager
    def _paused(self) -> Iterator[None]:
        workload = self.current
        if workload is None or not workload.is_running:
            yield
            return
        workload.stop()
        try:
            yield
        finally:
            workload.start()
