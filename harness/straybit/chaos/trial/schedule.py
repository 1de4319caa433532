"""When the timed steps of a plan begin and end. This module does no I/O."""

from __future__ import annotations

import itertools
import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.plan import BoundStep

_ENDS, _BEGINS, _ENDS_AT_ONCE = range(3)
"""The order of changes that have the same time."""
_DIGITS = 6
_ROUNDING_S = 10**-_DIGITS


@dataclass(frozen=True)
class PlanChange:
    """An entry in a trial's schedule: the faults that begin, or end, at one moment."""

    at_s: float
    faults: Sequence[Fault]
    is_end: bool
    awaits_recovery: bool = False
    """Whether this change is a wait for the recovery from the faults.

    The clock then starts again.
    """


class Schedule:
    """The queue of moments at which a trial's faults have yet to begin or end.

    `slow_motion` is a factor that stretches their times.
    """

    def __init__(self, plan: Iterable[BoundStep], slow_motion: int) -> None:
        self.changes: deque[PlanChange] = deque()
        timed = [step for step in plan if step.is_timed]
        place = attrgetter("part", "turn")
        for _, steps in itertools.groupby(sorted(timed, key=place), place):
            if self.changes:
                latest = self.changes[-1].faults
                self.changes.append(PlanChange(0.0, latest, is_end=False, awaits_recovery=True))
            self.changes += _list_changes(steps, slow_motion)
        self._zero: float | None = None

    def due(self, now: Callable[[], float]) -> Iterator[PlanChange]:
        """Yield the scheduled starts and ends of faults whose time has come.

        The schedule's clock stands still while each of them is handled.
        """
        if self._zero is None:
            self._zero = now()
        while self.changes and now() >= self._zero + self.changes[0].at_s - _ROUNDING_S:
            change = self.changes.popleft()
            yield change
            self._zero = now() - change.at_s

    def skip_wait(self) -> None:
        """Make the next scheduled start or end of a fault due now."""
        self._zero = -math.inf


def _list_changes(steps: Iterable[BoundStep], slow_motion: int) -> list[PlanChange]:
    by_moment: dict[tuple[float, int], list[Fault]] = defaultdict(list)
    for step in steps:
        at_s = round(step.at_s, _DIGITS)
        by_moment[at_s, _BEGINS].append(step.fault)
        until_s = round(step.at_s + (step.for_s or 0), _DIGITS)
        if until_s > at_s:
            by_moment[until_s, _ENDS].append(step.fault)
        elif step.for_s is not None or step.fault.comes_last:
            by_moment[at_s, _ENDS_AT_ONCE].append(step.fault)
    return [
        PlanChange(at_s * slow_motion, by_moment[at_s, order], is_end=order != _BEGINS)
        for at_s, order in sorted(by_moment)
    ]
