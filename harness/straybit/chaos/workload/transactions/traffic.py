"""The clients of the workload of transactions.

All of them begin at the same ticks, so that they conflict even at a low rate.
While a node takes no writes, only one of its clients keeps trying, and reads in between.

Once a proxy has led its client to a replica, that client pauses until the fault ends.
Otherwise it could take each of a balancer's turns that go to the replica. The default workload's
writes would then all reach the leader, and `expect_available` would pass.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable
from functools import partial

from straybit.chaos.history.operations import TransactionLayout
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.load import fit_rate
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.connections.transactions import AbortedError, ReadOnlyError
from straybit.chaos.workload.pacer import Pacer, WorkloadClock
from straybit.chaos.workload.protocol import Conditions
from straybit.chaos.workload.transactions.series import Series

RATE = 700.0
"""The most transactions a second, unless the store's rate is fixed."""
CLIENTS = 8
MIN_CLIENTS_PER_NODE = 3
"""The least number of clients for each node, when several nodes share the clients."""
TIMEOUT_S = 3.0
IDLE_S = 0.1
"""The pause of a client whose node takes no writes, and of one that goes through a proxy."""
REPLICA_READS = 3
"""How many transactions only read on a replica, before the next one tries to write."""


class TransactionClients:
    """The background clients that run transactions on one store.

    `series` returns the object that chooses and logs the current round's transactions.
    """

    def __init__(
        self, store: Store, clock: WorkloadClock, series: Callable[[], Series], dice: random.Random
    ) -> None:
        self._store = store
        self._clock = clock
        self._series = series
        self._dice = dice
        self._accepting: set[str] = set()
        self._reads_left: dict[str, int] = {}
        self._misled_by: set[str] = set()
        """The proxies that have led a write to a replica."""

    def start(
        self,
        pacer: Pacer,
        layout: TransactionLayout,
        conditions: Conditions,
        may_run: Callable[[], bool],
    ) -> None:
        """Run the transaction clients in the background, until `pacer` is closed.

        Their rate is fitted to the store's free space, which the default workload uses, too.
        """
        load = self._store.load
        wanted = (load and load.rate) or RATE / (conditions.store_count * conditions.slow_motion)
        rate, layout.why_light = fit_rate(wanted, self._store.room, storm_s=conditions.storm_s)

        def take_turn(node: str, number: int, dice: random.Random) -> float:
            if number >= self._count_clients(node) or conditions.must_wait() or not may_run():
                return IDLE_S
            if node in self._misled_by and conditions.has_fault():
                return IDLE_S
            self._misled_by.discard(node)
            self._send(node, dice)
            if node not in self._accepting:
                return IDLE_S
            interval_s = sum(map(self._count_clients, tuple(self._accepting))) / max(1.0, rate)
            return interval_s - math.fmod(self._clock.now(), interval_s) if interval_s else IDLE_S

        for node in (*layout.writers, *layout.proxies):
            for number in range(1 if node in layout.proxies else CLIENTS):
                dice = random.Random(self._dice.random())
                pacer.repeat(partial(take_turn, node, number, dice), after_s=0)

    def _count_clients(self, node: str) -> int:
        if node not in self._accepting:
            return 1
        return max(MIN_CLIENTS_PER_NODE, CLIENTS // max(1, len(self._accepting)))

    def _send(self, node: str, dice: random.Random) -> None:
        series = self._series()
        reads_left = self._reads_left[node] = max(0, self._reads_left.get(node, 0) - 1)
        steps = series.draw(dice, may_write=not reads_left)
        try:
            transaction = series.run(node, steps, TIMEOUT_S)
        except AbortedError:
            return
        except Exception as error:  # the log has it
            self._accepting.discard(node)
            if isinstance(error, ReadOnlyError):
                self._reads_left[node] = REPLICA_READS + 1
                if node not in self._store.nodes:
                    self._misled_by.add(node)
            elif isinstance(error, TimeoutError) or not isinstance(error, RefusedError):
                series.retire(steps)
        else:
            if node in self._store.nodes and not transaction.is_from_replica:
                self._accepting.add(node)
