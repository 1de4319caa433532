"""Write to one store and read from it, and record each operation."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from contextlib import closing
from functools import partial
from typing import Protocol, TypeVar

import msgspec

from straybit.chaos.workload.ledger import ReadVerdict, judge_value
from straybit.chaos.workload.operations import DataRead, DataWrite, StoreHistory, WriteResult
from straybit.chaos.workload.pacer import Scheduler
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.values import make_key, value_of
from straybit.quoting import gate
from straybit.target import Time

T = TypeVar("T")

SEED_WRITES = 6
"""How many acknowledged writes exist before each fault."""
SURVEY_WRITES = 40
"""How many writes tell a replica from a shard.

A node that holds three quarters of all data shows all of them once in 100,000 times.
"""
SURVEY_TIMEOUT_S = 15.0
"""How long a store may take to accept those writes, and again to copy them."""
RETRY_INTERVAL_S = 0.1
RECENT_KEYS = 2
"""How many of the latest objects a read during a fault asks for."""
MAX_FAILURES_IN_A_ROW = 3
"""After this many objects that cannot be read, a read gives up on its node."""
CONFIRMING_READS = 15
"""A balancer that picks one of three replicas at random avoids one this often in 0.2% of cases."""
READS_AFTER_RELAPSE = 100
"""The same after a confirmation has failed, since each further attempt is another chance."""
MAX_EXAMPLES = 10
MAX_ERROR_LENGTH = 200


class WorkloadClock(Time, Scheduler, Protocol):
    """A system's clock, which also runs concurrent work."""


class StoreSession:
    """The operations of one trial on one store. `write` and `read_recent` are thread-safe."""

    def __init__(self, store: DataStore, clock: WorkloadClock) -> None:
        self.store = store
        self.history = StoreHistory(name=store.name, writers=store.writers)
        self._clock = clock
        self.run = store.new_run()
        self.writing_clients = store.clients
        self.exposed: Sequence[DataWrite] = ()
        """The writes that a flip has aimed at, even if they failed."""
        self._confirming_reads = CONFIRMING_READS
        self._numbers = itertools.count()
        self._acknowledged: list[str] = []
        self._readers = store.readers
        self._times_full = store.quota.times_full

    # -- operations --------------------------------------------------------------------------------

    def write(self, node: str) -> None:
        """Write a new key through a node."""
        key = make_key(self.run, next(self._numbers))
        began = self._clock.now()
        result = WriteResult.ACKNOWLEDGED
        reason = ""
        try:
            self.writing_clients[node].write(key, value_of(key))
        except Exception as error:
            result = WriteResult.UNKNOWN if isinstance(error, TimeoutError) else WriteResult.FAILED
            reason = _describe(error)
        self.history.writes.append(DataWrite(key, node, began, self._clock.now(), result, reason))
        if result is WriteResult.ACKNOWLEDGED:
            self._acknowledged.append(key)

    def check_limits(self, max_writes: int) -> None:
        """Set `why_stopped` in the history if the steady writes must end."""
        history = self.history
        is_full = self.store.quota.times_full > self._times_full
        if not history.why_stopped and (is_full or len(history.writes) >= max_writes):
            limit = "the store's quota" if is_full else f"its limit of {max_writes:,} writes"
            history.stopped_at = self._clock.now()
            history.why_stopped = f"the workload stopped at {limit}"

    def write_everywhere(self) -> None:
        """Write one key through each node."""
        self._on_each(self.write, self.history.writers)

    def read_recent(self, node: str) -> None:
        """Read the acknowledged writes through a node; if that is costly, only the latest."""
        first = -RECENT_KEYS if self.store.reads_singly else 0
        self._record(self._read(self._acknowledged[first:], node))

    def audit(self, *, skip: Collection[str] = ()) -> None:
        """Read all acknowledged writes through every node. No write may be in progress."""
        history = self.history
        history.left_down = tuple(node for node in self.store.readers if node in skip)
        history.deleted = tuple(sorted(self.store.quota.deleted.intersection(self._acknowledged)))
        for node in history.left_down:
            now = self._clock.now()
            unread = tuple(self._acknowledged)
            history.audit[node] = DataRead(node, now, now, unread=unread, error="it was left down")
        for read in self._read_all([node for node in self.store.readers if node not in skip]):
            self._record(read)
            history.audit[read.node] = _keep_losses(history.audit.get(read.node), read)

    def confirm(self) -> None:
        """Repeat the doubtful parts of a good audit, which may have met good replicas by luck."""
        nodes = [node for node, read in self.history.audit.items() if not read.error]
        self._on_each(self._confirm_through, nodes)

    def _confirm_through(self, node: str) -> None:
        missed = self._missed_by(node)
        keys = list(dict.fromkeys([*missed, *(write.key for write in self.exposed)]))
        required = set(self._acknowledged if node in self.history.replicas else ())
        for _ in range(self._confirming_reads if keys else 0):
            read = self._read(keys, node)
            missing = tuple(key for key in read.missing if key in required)
            if missing or read.changed:
                self._confirming_reads = READS_AFTER_RELAPSE
                self._record(msgspec.structs.replace(read, missing=missing))
            if missing:
                self.history.audit[node] = msgspec.structs.replace(read, missing=missing, unread=())
            if missing or read.changed or read.error:
                return

    def _missed_by(self, node: str) -> list[str]:
        """Return keys that a replica has lacked; if reads are costly, only the first and last."""
        if node not in self.history.replicas:
            return []
        lacked = {key for read in self.history.reads if read.node == node for key in read.missing}
        keys = [key for key in self._acknowledged if key in lacked]
        return [*keys[:1], *keys[-1:]] if self.store.reads_singly else keys

    def _record(self, read: DataRead) -> None:
        brief = msgspec.structs.replace(
            read,
            missing=read.missing[:MAX_EXAMPLES],
            changed=read.changed[:MAX_EXAMPLES],
            unread=read.unread[:1],
        )
        self.history.reads.append(brief)

    def _read_all(self, nodes: Sequence[str]) -> list[DataRead]:
        read = partial(self._read, tuple(self._acknowledged))
        if self.store.has_rotation:
            return list(map(read, nodes))
        return self._on_each(read, nodes)

    def _read(self, keys: Sequence[str], node: str) -> DataRead:
        began = self._clock.now()
        batches = [[key] for key in keys] if self.store.reads_singly else [list(keys)]
        judged: dict[ReadVerdict, list[str]] = {verdict: [] for verdict in ReadVerdict}
        unread = judged[ReadVerdict.ERROR]
        reason = ""
        failures = 0
        for batch in batches:
            if failures == MAX_FAILURES_IN_A_ROW:
                unread += batch
                continue
            try:
                values = self.store.clients[node].read(batch)
            except Exception as error:
                unread += batch
                reason = _describe(error)
                failures += 1
                continue
            failures = 0
            for key in batch:  # it was written once, and acknowledged before this read
                judged[judge_value(values.get(key), [value_of(key)])].append(key)
        deleted = self.store.quota.deleted
        missing = tuple(key for key in judged[ReadVerdict.LOST] if key not in deleted)
        changed = tuple(judged[ReadVerdict.WRONG])
        return DataRead(node, began, self._clock.now(), missing, changed, tuple(unread), reason)

    def _on_each(self, work: Callable[[str], T], nodes: Sequence[str]) -> list[T]:
        with closing(self._clock.workers(len(nodes) or 1, "straybit-workload")) as workers:
            return workers.each(work, nodes)

    # -- before any fault --------------------------------------------------------------------------

    def leave_out(self, nodes: Collection[str]) -> None:
        """Do not write through nodes that are down already, or wait for their first data."""
        self.history.writers = tuple(node for node in self.store.writers if node not in nodes)
        self._readers = tuple(node for node in self.store.readers if node not in nodes)

    def take_over(self, earlier: StoreHistory, *, without: Collection[DataWrite]) -> None:
        """Begin with the acknowledged writes of an earlier session, instead of new ones."""
        writes = [write for write in earlier.acknowledged if write not in without]
        older = [write for write in earlier.older_writes if write not in without]
        self.history = msgspec.structs.replace(
            earlier, older_writes=older, writes=writes, reads=[], audit={}
        )
        self._acknowledged = [write.key for write in (*older, *writes)]

    def survey(self) -> str:
        """Find out which nodes of the store are replicas. Return what is wrong, or ""."""
        if problem := self._write_some(SURVEY_WRITES, SURVEY_TIMEOUT_S):
            return problem
        # Only time tells a shard from a replica that is still catching up.
        reads = self._read_until(
            lambda reads: all(read.is_complete for read in reads), SURVEY_TIMEOUT_S
        )
        self.store.oldest_writes = self.history.acknowledged
        count = len(self._acknowledged)
        self.store.replicas = {read.node for read in reads if read.is_complete}
        self.store.shards = {read.node for read in reads if 0 < len(read.missing) < count}
        return self._why_unseen(reads)

    def seed(self, timeout_s: float) -> str:
        """Store some data, and see which nodes show it. Return what is wrong, or ""."""
        if problem := self._write_some(SEED_WRITES, timeout_s):
            return problem
        self._times_full = self.store.quota.times_full  # earlier trials may have filled it
        reads = self._read_until(lambda reads: not self._why_unseen(reads), timeout_s)
        complete = {read.node for read in reads if read.is_complete}
        self.history.replicas = tuple(sorted(self.store.replicas | (complete - self.store.shards)))
        self.history.readers = tuple(read.node for read in reads if not read.error)
        self.history.copies = self._count_copies(reads)
        return self._why_unseen(reads)

    def adopt_oldest_writes(self) -> None:
        """Expect the store's oldest writes to survive, too, if they are intact after `seed`.

        If a reset or an earlier fault has erased any, this session's writes take their place.
        """
        store = self.store
        if store.reads_singly or self._readers != store.readers:
            return
        keys = [write.key for write in store.oldest_writes]
        reads = self._on_each(partial(self._read, keys), self.history.readers)
        complete = {read.node for read in reads if read.is_complete}
        has_all_copies = self._count_copies(reads) >= self.history.copies
        is_changed = any(read.changed for read in reads)
        if has_all_copies and complete.issuperset(self.history.replicas) and not is_changed:
            self.history.older_writes = store.oldest_writes
            self._acknowledged = [*keys, *self._acknowledged]
        else:
            store.oldest_writes = self.history.acknowledged

    def has_kept_data(self) -> bool:
        """Return whether every acknowledged write is still there."""
        return not self._why_unseen(self._read_all(self._readers))

    def _write_some(self, count: int, timeout_s: float) -> str:
        if not self.history.writers:
            return "all nodes are down"
        deadline = self._clock.now() + timeout_s
        while (before := len(self._acknowledged)) < count:
            self.write_everywhere()
            if self._clock.now() >= deadline:
                break
            if len(self._acknowledged) == before:
                self._clock.pause(RETRY_INTERVAL_S)
        if self._acknowledged:
            return ""
        return f"no write is acknowledged: {self.history.writes[-1].error}"

    def _read_until(
        self, is_done: Callable[[Sequence[DataRead]], bool], timeout_s: float
    ) -> list[DataRead]:
        reads: list[DataRead] = []

        def read_and_check() -> bool:
            reads[:] = self._read_all(self._readers)
            return is_done(reads)

        self._clock.wait_until(read_and_check, timeout_s, every_s=RETRY_INTERVAL_S)
        return reads

    def _count_copies(self, reads: Sequence[DataRead]) -> int:
        """Return the smallest number of nodes that showed any one write."""
        lacking: Counter[str] = Counter()
        for read in reads:
            lacking.update((*read.missing, *read.changed, *read.unread))
        return len(reads) - max(lacking.values(), default=0)

    def _why_unseen(self, reads: Sequence[DataRead]) -> str:
        for read in reads:
            if read.changed:
                return f"a read through {read.node} returns another value than was written"
            if read.missing and read.node in self.store.replicas:
                return f"{read.node} no longer shows new writes"
        if self._count_copies(reads):
            return ""
        errors = [read.error for read in reads if read.error]
        return ": ".join(["no read shows a write that was acknowledged", *errors[:1]])


def survey(store: DataStore, clock: WorkloadClock) -> str:
    """Find out which nodes of a store are replicas. Return what is wrong, or an empty string."""
    problem = StoreSession(store, clock).survey()
    return problem and f"{store.name}: without any fault, {problem}"


def _keep_losses(earlier: DataRead | None, read: DataRead) -> DataRead:
    """Return a read in which a failure does not withdraw what an earlier one found missing."""
    if earlier is None or not read.unread:
        return read
    unread = set(read.unread)
    still_missing = [key for key in earlier.missing if key in unread]
    unread.difference_update(still_missing)
    missing = (*read.missing, *still_missing)
    return msgspec.structs.replace(read, missing=missing, unread=tuple(sorted(unread)))


def _describe(error: Exception) -> str:
    words = " ".join(str(error).split()) or type(error).__name__
    return gate.mask(words)[:MAX_ERROR_LENGTH]
