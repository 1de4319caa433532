"""The load: many clients that write new keys at once.

Theory of operation.
All clients begin each burst together, and share its writes. Unless the rate is fixed, a burst also
ends after a part of its interval. So a slow machine gets fewer writes, and always has the rest of
the time for the nodes and the probes.
A client only uses a node whose last write was acknowledged. The steady writes find out when a node
takes them again, so followers and nodes that are down cost nothing.

The latest writes are the easiest to lose. So in a storm, each kill meets a *rush*:
for a moment, the clients send batches without any pause.
While a storm checks a round, the bursts pause. They would meet no fault, and slow the reads down.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from functools import partial

from straybit.chaos.workload.connections.load import AFTER_FAULT_S, MAX_RATE, Load, fit_rate
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.protocol import Conditions

CLIENTS_PER_NODE = 8
INTERVAL_S = 0.2
BUSY_SHARE = 0.6
RUSH_S = 0.2
"""How long before a kill the clients begin to write at full speed.

A client that rests joins with its next burst.
"""
MAX_RUSH_BYTES = 1_000_000
HEAD_START_S = 10.0
"""By how many seconds a storm's load may be ahead of writing its bytes at an even rate."""
STORM_TIMEOUT_S = 2.0
"""The time limit for a write of the load in a storm.

A write may hang long after a failover, and its client would miss the next faults.
"""


class Bursts:
    """Puts a store under load with bursts of writes, until stopped or at its limit of data."""

    def __init__(self, keys: UniqueKeys, load: Load, conditions: Conditions) -> None:
        self._keys = keys
        self._load = load
        self._conditions = conditions
        divisor = conditions.store_count * conditions.slow_motion
        wanted = MAX_RATE / divisor if load.rate is None else load.rate
        rate, keys.layout.why_light = fit_rate(wanted, keys.store.room, storm_s=conditions.storm_s)
        self._per_burst = INTERVAL_S * rate
        self._may_rush = conditions.storm_s is not None and load.rate is None and rate == wanted
        self._timeout_s = None
        if conditions.storm_s is not None:
            self._timeout_s = STORM_TIMEOUT_S * conditions.slow_motion
        self._busy_s = INTERVAL_S * (BUSY_SHARE if load.rate is None else 1)
        self._began = keys.clock.now()
        self._sent = 0.0
        self._rests_from = math.inf
        self._rushes_until_bytes = 0
        self._bytes_before = load.written_bytes
        self._lock = threading.Lock()
        self.is_paused = False

    def start(self, pacer: Pacer, nodes: Collection[str]) -> None:
        """Start the background clients that send bursts of writes through the given nodes."""
        writers = [node for node in self._keys.layout.writers if node in nodes]
        for node in writers * CLIENTS_PER_NODE:
            pacer.repeat(partial(self._send_burst, node), after_s=0)

    @contextmanager
    def rushing(self) -> Iterator[None]:
        """Write to a store at full speed in the `with` block, so that a kill interrupts writes.

        This applies only in a storm, and only if nothing limits the rate of writes.
        """
        if self._is_long_after_fault():  # the next one of a plan must meet the load, too
            self._rests_from = math.inf
            self._keys.clock.pause(RUSH_S)
        if self._may_rush:
            self._rushes_until_bytes = self._load.written_bytes + MAX_RUSH_BYTES
            self._keys.clock.pause(RUSH_S)
        try:
            yield
        finally:
            self._rushes_until_bytes = 0

    def _send_burst(self, node: str) -> float:
        """Send one client's part of a burst of writes; return the seconds until the next burst."""
        clock = self._keys.clock
        number = math.floor((clock.now() - self._began) / INTERVAL_S + 1e-6)
        began = self._began + number * INTERVAL_S
        while self._may_write(node):
            is_rush = self._is_rushing()
            is_due = clock.now() < began + self._busy_s and not self._is_ahead(0)
            if not (is_rush or (is_due and self._take(number))):
                break
            size = self._keys.write_load(node, self._timeout_s, is_batch=is_rush)
            with self._lock:
                self._load.written_bytes += size
        return began + INTERVAL_S - clock.now()

    def _is_rushing(self) -> bool:
        has_bytes_left = self._load.written_bytes < self._rushes_until_bytes
        return has_bytes_left and not self._is_ahead(MAX_RUSH_BYTES)

    def _is_ahead(self, margin_bytes: int) -> bool:
        """Return whether a storm's extra writes would reach their limit of bytes before it ends."""
        load, storm_s = self._load, self._conditions.storm_s
        if not storm_s or load.rate is not None:
            return False
        share = (self._keys.clock.now() - self._began + HEAD_START_S) / (storm_s + 2 * HEAD_START_S)
        allowed_bytes = share * (load.max_megabytes * 1e6 - self._bytes_before)
        return load.written_bytes - self._bytes_before > allowed_bytes + margin_bytes

    def _may_write(self, node: str) -> bool:
        keys, conditions = self._keys, self._conditions
        why_ended = self._load.why_ended(keys.store.room) if self._per_burst else ""
        if why_ended:
            keys.layout.why_light = why_ended
        is_stopped = why_ended or keys.layout.why_stopped or self.is_paused
        must_rest = conditions.must_wait() or conditions.is_resting() or self._is_long_after_fault()
        return node in keys.accepting and not (is_stopped or must_rest)

    def _is_long_after_fault(self) -> bool:
        now = self._keys.clock.now()
        if self._conditions.has_fault() and self._conditions.storm_s is None:
            self._rests_from = now + AFTER_FAULT_S * self._conditions.slow_motion
        return now >= self._rests_from

    def _take(self, number: int) -> bool:
        """Count one more write in a burst of load, or return False if the burst has had its share.

        A burst does not make up for writes that earlier ones did not send.
        """
        with self._lock:
            self._sent = max(self._sent, math.floor(number * self._per_burst))
            if self._sent + 1 > (number + 1) * self._per_burst:
                return False
            self._sent += 1
            return True
