"""When the timed steps of a plan begin and end. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.plan import BoundStep

_ENDS, _BEGINS, _ENDS_AT_ONCE = range(3)
"""The order of changes that have the same time."""
_ROUNDING_S = 1e-6


@dataclass(frozen=True)
class PlanChange:
    """Faults that begin, or end, at one time of the plan."""

    at_s: float
    faults: Sequence[Fault]
    is_end: bool


class Schedule:
    """The changes that are still to come. `slow_motion` stretches their times."""

    def __init__(self, plan: Iterable[BoundStep], slow_motion: int) -> None:
        by_moment: dict[tuple[float, int], list[Fault]] = defaultdict(list)
        for step in filter(attrgetter("is_timed"), plan):
            by_moment[step.at_s, _BEGINS].append(step.fault)
            if step.for_s:
                by_moment[step.at_s + step.for_s, _ENDS].append(step.fault)
            elif step.for_s == 0 or step.fault.comes_last:
                by_moment[step.at_s, _ENDS_AT_ONCE].append(step.fault)
        self.changes = deque(
            PlanChange(at_s * slow_motion, by_moment[at_s, order], is_end=order != _BEGINS)
            for at_s, order in sorted(by_moment)
        )
        self._zero: float | None = None

    def due(self, now: Callable[[], float]) -> Iterator[PlanChange]:
        """Yield the changes whose time has come. The plan's clock stands still during each one."""
        if self._zero is None:
            self._zero = now()
        while self.changes and now() >= self._zero + self.changes[0].at_s - _ROUNDING_S:
            change = self.changes.popleft()
            yield change
            self._zero = now() - change.at_s
