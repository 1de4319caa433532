"""Slow motion: how much of it a machine needs, and what it does to toxics.

In slow motion, the model's timers, its clients' deadlines, its faults and its budgets
all take longer by one factor. The model behaves as before, and needs less processor time.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

MAX_FACTOR = 8
"""The slowest motion that straybit chooses by itself."""
SPIN_S = 0.1
"""The processor time of one measurement. It spans many time slices of the scheduler."""
MAX_SPINS = 5
"""How many times the processor's load is measured at most.

The best result counts, so that a short burst of load changes nothing.
"""
IDLE_SHARE = 0.75
"""The share of a processor above which a thread has that processor almost to itself."""
SHARED_SHARE = 0.6
"""The share of a processor below which a thread always competes with another one."""

_DURATIONS = {
    "delay": ("delay",),
    "hold": ("timeout",),
    "latency": ("latency", "jitter"),
    "outage": ("duration",),
    "reset_peer": ("timeout",),
    "slicer": ("delay",),
    "slow_close": ("delay",),
    "stall": ("delay",),
    "timeout": ("timeout",),
}
"""The attributes of each toxic that are times."""


def measure_share() -> float:
    """Return the share of a processor, from 0 to 1, that a busy thread gets right now."""
    began = time.monotonic()
    used_before_s = time.thread_time()
    while time.thread_time() - used_before_s < SPIN_S:
        pass
    return SPIN_S / max(SPIN_S, time.monotonic() - began)


def choose_factor(measure: Callable[[], float] = measure_share) -> int:
    """Return the factor by which to slow the model of S3 down, given this machine's load."""
    best_share = 0.0
    for _ in range(MAX_SPINS):
        best_share = max(best_share, measure())
        if best_share > IDLE_SHARE:
            return 1
    return 2 if best_share > SHARED_SHARE else 4


def slow_down_toxic(kind: str, attributes: Mapping[str, Any], factor: int) -> dict[str, Any]:
    """Scale the times and rates of a proxy fault for a system that is slowed down by `factor`."""
    slowed = dict(attributes)
    for name, value in attributes.items():
        if not isinstance(value, int | float):
            continue  # the proxy will refuse it, if it should be a number
        if name in _DURATIONS.get(kind, ()):
            slowed[name] = value * factor
        elif (kind, name) == ("bandwidth", "rate") and value > 0:
            slowed[name] = max(1, value // factor)
    return slowed
