"""The work that an application still has to do for the writes that it has acknowledged."""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field

UTILIZATION = 0.7
"""The share of the workers' time that the workload's regular writes may take."""
MAX_BACKLOG_S = 5.0
"""How many seconds of work the workers may have left after writes at full speed."""
MIN_PATIENCE_S = 3.0
PATIENCE_FACTOR = 3


@dataclass(eq=False)
class Backlog:
    """An estimate of the acknowledged writes that an application's workers have yet to finish.

    It is based on measurements without a fault. Thread-safe.
    """

    delay_s: float = 0.0
    """How long it takes until a write can be read; 0 if the next read has it."""
    rate: float = math.inf
    """How many writes the workers finish in a second."""
    queue: str = ""
    """The service in which a write waits for a worker, if that was seen."""
    find_held: Callable[[Collection[str]], Mapping[str, str]] = lambda _: {}
    """Returns the given keys that still wait in a store, each with a clause that says where."""
    names_files: bool = False
    """Whether each write only creates or renames files, and does so before its reply."""
    is_paused: bool = field(default=False, init=False)
    """Whether the workload's background writes must wait."""
    _done_at: float = field(default=-math.inf, init=False)
    _lock: threading.Lock = field(default_factory=threading.Lock, init=False)

    @property
    def has_workers(self) -> bool:
        """Whether the application was seen to finish writes in the background, after its reply."""
        return bool(self.queue) or self.rate < math.inf

    @property
    def patience_s(self) -> float:
        """How many seconds straybit waits for an application's workers to finish another write."""
        return max(MIN_PATIENCE_S, PATIENCE_FACTOR * self.delay_s)

    def time_for(self, count: int) -> float:
        """Return how long to wait until an application has made `count` writes readable."""
        return PATIENCE_FACTOR * (self.delay_s + count / self.rate)

    def add(self, now: float) -> None:
        """Add a newly acknowledged write to the estimate of an application's pending work."""
        with self._lock:
            self._done_at = max(now, self._done_at) + 1 / (UTILIZATION * self.rate)

    def is_done(self, now: float) -> bool:
        """Return whether an application's background workers should have no writes left by now."""
        return self._done_at <= now

    def excess_s(self, now: float) -> float:
        """Return how long the next write must wait, so that an application's backlog stays small.

        That wait applies even while the workload writes at full speed.
        """
        return max(0.0, self._done_at - now - MAX_BACKLOG_S)
