"""The steady writes and reads of keys that are written once."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from functools import partial

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.protocol import Conditions

WRITE_INTERVAL_S = 0.2
WRITES_PER_READ = 3
SLOW_WRITE_S = 1.0
SLOW_WRITE_FACTOR = 4
"""How many times longer than the quickest one a write must take to count as hanging."""
MAX_WRITES_IN_FLIGHT = 12
"""The most writes in progress through each node."""
CHEAP_SLOW_WRITE_S = 0.5
CHEAP_WRITES_IN_FLIGHT = 20
"""The most writes in progress through each node of a store that takes a load.

Each write that hangs holds a connection.
"""
RECENT_KEYS = 2
"""How many of the latest keys a read asks for, if each takes a request."""
RECENT_UNDER_LOAD = 10
"""Under extra load, a read asks for this many latest regular keys, and as many of any kind."""
REST_PER_READ = 3
"""How many times as long as an application took to answer a read the next one waits.

Reads without a pause would keep a slow application busy, and so delay its recovery.
"""


class SteadyKeys:
    """The default workload's background traffic: one write and one read at a time per node.

    It uses the given `nodes`, and writes only while `may_write` returns true.

    If a write hangs during a fault, a second one starts, since waiting could hide a failover.
    Without a fault, more writes would only keep a slow node from recovering. So they then start
    only on a store whose writes are cheap enough for extra load.
    """

    def __init__(
        self,
        keys: UniqueKeys,
        pacer: Pacer,
        conditions: Conditions,
        may_write: Callable[[], bool],
        nodes: Collection[str],
    ) -> None:
        self._keys = keys
        self._conditions = conditions
        self._may_write = may_write
        promised = keys.steady_so_far().promised.values()
        quickest_s = min((write.ended - write.began for write in promised), default=0)
        self._is_cheap = keys.store.load is not None
        slow_s, max_in_flight = SLOW_WRITE_S, MAX_WRITES_IN_FLIGHT
        if self._is_cheap:
            slow_s, max_in_flight = CHEAP_SLOW_WRITE_S, CHEAP_WRITES_IN_FLIGHT
        self._slow_s = max(slow_s, SLOW_WRITE_FACTOR * quickest_s)
        writers = (*keys.layout.writers, *keys.layout.proxies)
        self._writers = {node: pacer.lane(max_in_flight) for node in writers if node in nodes}
        self._readers = {node: pacer.lane(1) for node in keys.path.readers if node in nodes}
        self._last_fault_at = -math.inf
        self._next_read_at = dict.fromkeys(self._readers, -math.inf)

        lightness = conditions.lightness if keys.path.reads_singly else 1
        self.interval_s = WRITE_INTERVAL_S * conditions.slow_motion * lightness

    def tick(self, number: int) -> None:
        """Start the workload's next background writes and, on every few calls, its reads."""
        keys = self._keys
        is_resting = self._conditions.is_resting() and keys.path.write in keys.store.probed_kinds
        if self._conditions.must_wait() or is_resting:
            return
        now = keys.clock.now()
        self._begin_writes(now)
        if number % WRITES_PER_READ == 0:
            for node, lane in self._readers.items():
                has_retired = node not in keys.store.nodes
                if not has_retired and now >= self._next_read_at[node]:
                    lane.start(partial(self._read_recent, node), now)

    def _begin_writes(self, now: float) -> None:
        if self._is_cheap or self._conditions.has_fault():
            self._last_fault_at = now
        backlog = self._keys.store.backlog
        if not self._may_write() or (backlog and (backlog.is_paused or not backlog.is_done(now))):
            return
        hangs_if_begun_by = min(self._last_fault_at, now - self._slow_s)
        for node, lane in self._writers.items():
            is_due = all(began <= hangs_if_begun_by for began in lane.in_flight)
            if is_due and node in (*self._keys.store.nodes, *self._keys.layout.proxies):
                lane.start(partial(self._keys.write, node), now)

    def _read_recent(self, node: str) -> None:
        keys = self._keys
        only = None
        if (backlog := keys.store.backlog) and backlog.delay_s:
            due_at = keys.clock.now() - backlog.patience_s
            writes = keys.so_far().promised.values()
            only = [write.key for write in writes if write.ended < due_at][-RECENT_KEYS:]
        elif keys.path.reads_singly:
            only = keys.acknowledged[-RECENT_KEYS:]
        elif keys.store.load is not None:
            latest = [*keys.steady[-RECENT_UNDER_LOAD:], *keys.acknowledged[-RECENT_UNDER_LOAD:]]
            only = list(dict.fromkeys(latest))
        began = keys.clock.now()
        if keys.read(node, TrialStage.FAULT, only) and keys.layout.is_application:
            ended = keys.clock.now()
            self._next_read_at[node] = ended + REST_PER_READ * (ended - began)
