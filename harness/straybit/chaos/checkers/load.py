"""How much of a delay a busy machine can explain."""

from __future__ import annotations

from straybit.chaos.history.records import TrialHistory
from straybit.target import QUIET_S

MAX_SLOWDOWN = 4.0
"""The largest factor by which a busy machine is assumed to slow a system down."""
OVERLOAD_SLOWDOWN = 2.0
"""The factor for processors that are never idle, even if the system itself keeps them busy."""


def stretch(history: TrialHistory, seconds: float) -> float:
    """Return how long something may have taken here that takes `seconds` on an idle machine."""
    load = history.load
    slowdown = OVERLOAD_SLOWDOWN if load.overload else 1.0
    if not load.excuse:
        return seconds * slowdown
    if history.traits.collapses_under_load:
        slowdown = MAX_SLOWDOWN
    share_left = max(1 - load.taken, 1 / MAX_SLOWDOWN)
    return seconds * max(slowdown, 1 / share_left) + load.late_s


def patience_s(history: TrialHistory, timeout_s: float) -> float:
    """Return how long to wait for an event before the machine cannot explain its absence."""
    return timeout_s if history.traits.collapses_under_load else stretch(history, timeout_s)


def excuse_delay(history: TrialHistory, took_s: float, *, limit_s: float) -> str:
    """Return the load that explains why an event came too late, or an empty string."""
    if took_s > stretch(history, limit_s):
        return ""
    return history.load.excuse or history.load.overload


def excuse_absence(history: TrialHistory, waited_s: float, *, limit_s: float) -> str:
    """Return the load that explains why an event has not come yet, or an empty string."""
    if history.traits.collapses_under_load or waited_s < stretch(history, limit_s):
        return history.load.excuse
    return ""


def has_stalled(history: TrialHistory) -> bool:
    """Return whether the machine stood still for as long as a trial watches for damage."""
    return history.load.late_s > QUIET_S * history.traits.slow_motion
