"""How much of a delay a busy machine can explain.

A limit counts only the time that the system really had: the time that has passed,
without what was lost in that same period to stalls and to other programs.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable

import msgspec

from straybit.chaos.history.records import MachineLoad, TrialHistory
from straybit.lost_time import MAX_LOST_SHARE, OVERLOAD_SHARE, LostTime
from straybit.target import QUIET_S

MAX_SLOWDOWN = 1 / (1 - MAX_LOST_SHARE)
"""The largest factor by which a busy machine is assumed to slow a system down."""
TOLERANCE_S = 1e-6
"""The difference below which two times count as equal. A pause may end a little early."""


class Slowdown(msgspec.Struct, frozen=True):
    """How much a busy test machine slowed down one time span.

    `stall_s` is the machine's longest stall, and `factor` the slowdown during the rest.
    """

    factor: float = 1.0
    stall_s: float = 0.0

    def net_s(self, seconds: float) -> float:
        """Return how long a time span of `seconds` would have lasted on an idle machine."""
        return (seconds - self.stall_s) / self.factor


def measure_slowdown(load: MachineLoad, seconds: float, *, since: float) -> Slowdown:
    """Return how much a busy machine slowed down the `seconds` that began at `since`."""
    if load.losses is None:
        return _worst_slowdown(load)
    losses = _clip(load.losses, since, since + seconds)
    if not losses:
        return Slowdown()
    stall_s = max((loss.ended - loss.began for loss in losses if loss.share == 1), default=0.0)
    running_s = seconds - stall_s
    net_s = max(seconds - _total_s(losses), running_s / MAX_SLOWDOWN)
    return Slowdown(running_s / net_s if running_s > TOLERANCE_S else 1.0, stall_s)


def _worst_slowdown(load: MachineLoad) -> Slowdown:
    """Estimate how much machine load slowed a trial, as if the peak load had lasted throughout."""
    share = OVERLOAD_SHARE if load.overload else 0.0
    if not load.excuse:
        return Slowdown(1 / (1 - share))
    share = max(share, min(load.taken, MAX_LOST_SHARE))
    return Slowdown(1 / (1 - share), load.late_s)


def _clip(losses: Iterable[LostTime], since: float, until: float) -> list[LostTime]:
    return [
        LostTime(max(loss.began, since), min(loss.ended, until), loss.share)
        for loss in losses
        if max(loss.began, since) < min(loss.ended, until)
    ]


def _total_s(losses: list[LostTime]) -> float:
    """Return the total seconds that the test machine lost to stalls and other programs.

    Where such periods overlap, only the largest loss counts.
    """
    waiting = sorted(losses, key=lambda loss: loss.began, reverse=True)
    edges = sorted({edge for loss in losses for edge in (loss.began, loss.ended)})
    active: list[LostTime] = []
    total_s = 0.0
    for began, ended in itertools.pairwise(edges):
        while waiting and waiting[-1].began <= began:
            active.append(waiting.pop())
        active = [loss for loss in active if loss.ended > began]
        total_s += (ended - began) * max((loss.share for loss in active), default=0.0)
    return total_s


# -- waits -----------------------------------------------------------------------------------------


def load_for_waits(history: TrialHistory) -> MachineLoad:
    """Return the measured machine load for which a trial's timeouts should be extended.

    Return no load for a system that collapses under load, since more time would not help.
    """
    return MachineLoad() if history.traits.collapses_under_load else history.load


def time_left_s(load: MachineLoad, timeout_s: float, *, since: float, at: float) -> float:
    """Return the seconds left of a timeout, whose clock stops for time lost to machine load."""
    elapsed_s = at - since
    left_s = timeout_s - measure_slowdown(load, elapsed_s, since=since).net_s(elapsed_s)
    return left_s if left_s > TOLERANCE_S else 0.0


# -- verdicts --------------------------------------------------------------------------------------


def excusable_slowdown(history: TrialHistory, seconds: float, *, since: float) -> Slowdown:
    """Return the slowdown that load on the test machine can explain in a given time span.

    A system that collapses under load stays slow afterwards.
    For such a system, any load explains the largest possible slowdown.
    """
    load = history.load
    if history.traits.collapses_under_load and load.excuse:
        return Slowdown(MAX_SLOWDOWN, load.late_s)
    return measure_slowdown(load, seconds, since=since)


def net_time_s(history: TrialHistory, seconds: float, *, since: float) -> float:
    """Return the shortest time that a period of `seconds` might take on an idle machine."""
    return excusable_slowdown(history, seconds, since=since).net_s(seconds)


def excuse_delay(history: TrialHistory, took_s: float, *, since: float, limit_s: float) -> str:
    """Describe the machine load that explains why a time limit was missed, or return ""."""
    if history.load.crowding:
        return history.load.crowding
    if net_time_s(history, took_s, since=since) > limit_s:
        return ""
    return history.load.excuse or history.load.overload


def excuse_absence(history: TrialHistory, waited_s: float, *, since: float, limit_s: float) -> str:
    """Describe the machine load that explains why a wait has not succeeded yet, or return ""."""
    if history.load.crowding:
        return history.load.crowding
    if history.traits.collapses_under_load:
        return history.load.excuse
    is_early = time_left_s(history.load, limit_s, since=since, at=since + waited_s) > 0
    return history.load.excuse if is_early else ""


def has_stalled(history: TrialHistory) -> bool:
    """Return whether the test machine stalled long enough for a trial to miss brief damage."""
    return history.load.late_s > QUIET_S * history.traits.slow_motion
