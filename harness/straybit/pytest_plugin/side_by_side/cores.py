"""How many workers the processors have time for."""

from __future__ import annotations

import math
import os
from dataclasses import dataclass

import psutil

from straybit.backends.containers.engine import EngineError, ask_docker

COPIES_PER_CORE = 2
"""How many copies one core can serve, since a test waits for most of its time."""
MAX_WORKERS = 8
"""The most workers of a run. With more, a drafted suite would still wait for its storm."""
SAMPLE_S = 0.3
"""How long the CPU load is sampled, if the load average of the last minute matters."""


@dataclass(frozen=True, kw_only=True)
class Cores:
    """The number of CPU cores that copies of the application could use, and how many are busy."""

    total: int
    busy: float = 0.0

    @property
    def workers(self) -> int:
        """How many tests, each on its own copy, the idle CPU cores can run in parallel."""
        return _count_workers(self.total - self.busy)

    def describe_load(self) -> str:
        """Return a message if other programs' CPU load reduces the number of parallel tests.

        Return an empty string if it does not.
        """
        if self.workers == _count_workers(self.total):
            return ""
        return f"other programs keep {self.busy:.1f} of {self.total} cores busy. -n overrides that"


def _count_workers(cores: float) -> int:
    return min(MAX_WORKERS, max(1, math.ceil(COPIES_PER_CORE * cores)))


def measure_cores() -> Cores | None:
    """Measure how many CPU cores parallel tests could use, and how many of them are busy.

    Return None without a Docker engine. Call this before the run puts its own load on the machine.
    """
    try:
        engine_cores = int(ask_docker(["info", "--format={{.NCPU}}"]))
    except (EngineError, ValueError):
        return None
    own_cores = os.cpu_count() or 1
    total = min(engine_cores, own_cores)
    idle = min(total, own_cores - _measure_load(own_cores))
    return Cores(total=total, busy=total - idle)


def _measure_load(cores: int) -> float:
    """Return how many cores are busy, both now and on the average of the last minute.

    The average alone would count a build that has ended, and the sample alone a short burst.
    """
    average, _, _ = os.getloadavg()
    if average < 1 / COPIES_PER_CORE:
        return average
    return min(average, cores * psutil.cpu_percent(SAMPLE_S) / 100)
