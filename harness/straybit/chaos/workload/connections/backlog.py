"""The work that an application still has to do for the writes that it has acknowledged."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field

UTILIZATION = 0.7
"""The share of the workers' time that the steady writes take."""
MAX_BACKLOG_S = 5.0
"""How many seconds of work a rush of writes may leave for the workers."""
MIN_PATIENCE_S = 3.0
PATIENCE_FACTOR = 3


@dataclass(eq=False)
class Backlog:
    """An estimate of an application's pending work, from measurements without a fault.

    Thread-safe.
    """

    delay_s: float = 0.0
    """How long a write takes to show; 0 if the next read has it."""
    rate: float = math.inf
    """How many writes the workers finish in a second."""
    queue: str = ""
    """The service in which a write waits for a worker, if that was seen."""
    find_held: Callable[[Collection[str]], Mapping[str, str]] = lambda _: {}
    """Returns the given keys that still wait in a store, each with a clause that says where."""
    _done_at: float = field(default=-math.inf, init=False)
    _lock: threading.Lock = field(default_factory=threading.Lock, init=False)

    @property
    def has_workers(self) -> bool:
        """Whether anything has shown that a write is finished after its acknowledgement."""
        return bool(self.queue) or self.rate < math.inf

    @property
    def patience_s(self) -> float:
        """How long the workers may finish nothing, although they have work."""
        return max(MIN_PATIENCE_S, PATIENCE_FACTOR * self.delay_s)

    def time_for(self, count: int) -> float:
        """Return how long to wait for `count` writes to show."""
        return PATIENCE_FACTOR * (self.delay_s + count / self.rate)

    def add(self, now: float) -> None:
        """Add a write that was just acknowledged to the estimate."""
        with self._lock:
            self._done_at = max(now, self._done_at) + 1 / (UTILIZATION * self.rate)

    def is_done(self, now: float) -> bool:
        """Return whether the workers should have caught up, so that the next write is due."""
        return self._done_at <= now

    def excess_s(self, now: float) -> float:
        """Return how long the next write must wait, even at full speed, to limit the backlog."""
        return max(0.0, self._done_at - now - MAX_BACKLOG_S)
