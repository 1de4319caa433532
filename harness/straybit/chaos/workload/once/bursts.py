"""The load: many clients that write new keys at once.

Theory of operation.
All clients begin each burst together, and share its writes. Unless the rate is fixed, a burst also
ends after a part of its interval. So a slow machine gets fewer writes, and always has the rest of
the time for the nodes and the probes.
A client only uses a node whose last write was acknowledged. The steady writes find out when a node
takes them again, so followers and nodes that are down cost nothing.
"""

from __future__ import annotations

import math
import threading
from functools import partial

from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.protocol import Conditions
from straybit.chaos.workload.stores.load import Load

CLIENTS_PER_NODE = 8
INTERVAL_S = 0.2
BUSY_SHARE = 0.6
MAX_RATE = 1200.0
"""The most writes a second, for all stores together, unless a rate is fixed."""
WRITE_BYTES = 190
"""The mean size of a key with its value."""
STORM_TIMEOUT_S = 2.0
"""A write may hang long after a failover. Its client would miss the next faults of a storm."""
AFTER_FAULT_S = 20.0
"""The load of a trial ends this long after a fault. A broken cluster would use up its data."""


class Bursts:
    """Writes to one store until the pacer is closed, or the load is used up."""

    def __init__(self, keys: UniqueKeys, load: Load, conditions: Conditions) -> None:
        self._keys = keys
        self._load = load
        self._conditions = conditions
        self._per_burst = INTERVAL_S * _choose_rate(load, conditions)
        self._timeout_s = None
        if conditions.storm_s is not None:
            self._timeout_s = STORM_TIMEOUT_S * conditions.slow_motion
        self._busy_s = INTERVAL_S * (BUSY_SHARE if load.rate is None else 1)
        self._began = keys.clock.now()
        self._sent = 0.0
        self._rests_from = math.inf
        self._lock = threading.Lock()

    def start(self, pacer: Pacer) -> None:
        """Start the clients."""
        for node in self._keys.layout.writers * CLIENTS_PER_NODE:
            pacer.repeat(partial(self._send_burst, node), after_s=0)

    def _send_burst(self, node: str) -> float:
        """Return the time until the next one."""
        clock = self._keys.clock
        number = math.floor((clock.now() - self._began) / INTERVAL_S + 1e-6)
        began = self._began + number * INTERVAL_S
        while clock.now() < began + self._busy_s and self._may_write(node) and self._take(number):
            self._keys.write(node, is_load=True, timeout_s=self._timeout_s)
        return began + INTERVAL_S - clock.now()

    def _may_write(self, node: str) -> bool:
        keys, conditions = self._keys, self._conditions
        if self._load.is_used_up:
            limit = f"{self._load.max_megabytes:g} MB for a run"
            keys.layout.why_light = f"the load had reached its limit of {limit}"
        is_stopped = keys.layout.why_light or keys.layout.why_stopped
        must_rest = conditions.must_wait() or conditions.is_resting() or self._is_long_after_fault()
        return node in keys.accepting and not (is_stopped or must_rest)

    def _is_long_after_fault(self) -> bool:
        now = self._keys.clock.now()
        if self._conditions.has_fault() and self._conditions.storm_s is None:
            self._rests_from = now + AFTER_FAULT_S * self._conditions.slow_motion
        return now >= self._rests_from

    def _take(self, number: int) -> bool:
        """Claim a write of a burst. What earlier ones have missed is not made up for."""
        with self._lock:
            self._sent = max(self._sent, math.floor(number * self._per_burst))
            if self._sent + 1 > (number + 1) * self._per_burst:
                return False
            self._sent += 1
            return True


def _choose_rate(load: Load, conditions: Conditions) -> float:
    """In a storm, the data that a run may write has to last until the end."""
    if load.rate is not None:
        return load.rate
    rate = MAX_RATE / (conditions.store_count * conditions.slow_motion)
    if conditions.storm_s:
        return min(rate, load.max_megabytes * 1e6 / WRITE_BYTES / conditions.storm_s)
    return rate
