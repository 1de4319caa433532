"""The lists of one trial or one round of a storm, and the log of their transactions."""

from __future__ import annotations

import itertools
import random
import threading
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from straybit.chaos.history.operations import Operation, Origin, Transact, TrialStage
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.connections.transactions import Committed, ListStep, Transactor
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.recorder import OperationLog, Recorder

HOT_LISTS = 6
LIFETIMES = (12, 4, 4, 4)
"""The numbers of appends, in turn, after which a list is replaced by a new one.

Most are short, because an insert takes other paths than an update, as in PostgreSQL 12.3's bug.
"""
MAX_STEPS = 4
APPEND_BYTES = 100
"""The bytes that an append may cost a store, with the new version of its row."""

_Step = tuple[int, int | None]


class Series:
    """Runs and logs the transactions of one trial or storm round. Thread-safe.

    The transactions read and append to lists of numbers in the store.
    Each instance has its own lists, so that it can be judged alone.
    """

    def __init__(self, store: Store, clock: WorkloadClock, level: str) -> None:
        self.log = OperationLog()
        self.count = 0
        self._store = store
        self._level = level
        self._run = store.new_run()
        self._recorder = Recorder(self.log, clock.now, Origin.TRANSACTIONS, store=store.name)
        self._keys = itertools.count(1)
        self._hot = list(itertools.islice(self._keys, HOT_LISTS))
        self._appends: dict[int, int] = {}
        self._lock = threading.Lock()

    @property
    def written(self) -> list[int]:
        """The keys of the lists of numbers to which the workload's transactions tried to append."""
        with self._lock:
            return list(self._appends)

    def draw(self, dice: random.Random, *, may_write: bool) -> list[_Step]:
        """Choose the steps of a random transaction: reads of stored lists, and appends to them.

        All transactions append to lists in the same order. Otherwise, each deadlock would idle two
        clients until the store notices it, which takes PostgreSQL a second.
        """
        count = dice.randint(1, MAX_STEPS)
        is_append = [may_write and dice.random() < 1 / 2 for _ in range(count)]
        with self._lock:
            self.count += 1
            keys = [self._hot[min(dice.choices(range(HOT_LISTS), k=2))] for _ in range(count)]
            in_order = sorted(itertools.compress(keys, is_append))
            appends = iter([(key, self._next_value(key)) for key in in_order])
        pairs = zip(keys, is_append, strict=True)
        return [next(appends) if writes else (key, None) for key, writes in pairs]

    def _next_value(self, key: int) -> int:
        value = self._appends[key] = self._appends.get(key, 0) + 1
        if value == LIFETIMES[key % len(LIFETIMES)]:
            self._replace(key)
        return value

    def retire(self, steps: Iterable[_Step]) -> None:
        """Stop using the stored lists of numbers that a failed transaction may have left locked.

        Later transactions append to new lists instead.
        """
        with self._lock:
            for key, _ in steps:
                self._replace(key)

    def _replace(self, key: int) -> None:
        if key in self._hot:
            self._hot[self._hot.index(key)] = next(self._keys)

    def run(self, node: str, steps: Sequence[_Step], timeout_s: float | None) -> Operation:
        """Run and log a transaction through a node. Raises the client's errors."""
        if appends := sum(value is not None for _, value in steps):
            self._store.room.take(appends, appends * APPEND_BYTES)
        recorder = replace(self._recorder, node=node)
        return self._send(
            recorder, steps, timeout_s, lambda one, named: one.transact(named, self._level)
        )

    def read_last(self, node: str, keys: Sequence[int]) -> Operation:
        """After a recovery, read the lists of numbers that the workload's transactions wrote.

        Raises the client's errors.
        """

        def read(connection: Transactor, steps: Sequence[ListStep]) -> Committed:
            return connection.read_lists([name for name, _ in steps])

        recorder = replace(self._recorder, node=node, stage=TrialStage.RECOVERY)
        return self._send(recorder, [(key, None) for key in keys], None, read)

    def _send(
        self,
        recorder: Recorder,
        steps: Sequence[_Step],
        timeout_s: float | None,
        send: Callable[[Transactor, Sequence[ListStep]], Committed],
    ) -> Operation:
        named = [(f"sblist{self._run:08x}n{key}", value) for key, value in steps]
        with self._store.connection(recorder.node, timeout_s) as connection:
            request = Transact(tuple(steps))
            return recorder.transact(request, lambda: send(Transactor.of(connection), named))
