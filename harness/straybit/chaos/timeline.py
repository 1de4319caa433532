"""When the faults of a test began and ended, so that a recovery can count from their end."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from straybit.journal.records import Recovery
from straybit.target import Time
from straybit.trial.other_faults import FaultEnd

MAX_HISTORY = 200
"""Number of faults, and of repairs, that are remembered for the report of one test."""


@dataclass
class FaultPeriod:
    """A fault, and when it began and ended on the system's clock."""

    fault: str
    began: float
    ended: float | None = None


@dataclass
class RepairPeriod:
    """The block of `expect_recovery`. Its `recovery` counts from `counted_from`."""

    began: float
    counted_from: float
    ended: float | None = None
    recovery: Recovery | None = None


class FaultTimeline:
    """Records faults by their description, such as `the pause of db`.

    `on_change` is called whenever a fault begins or ends.
    `faults` and `repairs` are the history that the test's report shows.
    """

    def __init__(self, clock: Time, on_change: Callable[[], None]) -> None:
        self._clock = clock
        self._on_change = on_change
        self._active: Counter[str] = Counter()
        self._ends: list[FaultEnd] = []
        self._untimed: FaultEnd | None = None
        self.faults: deque[FaultPeriod] = deque(maxlen=MAX_HISTORY)
        self.repairs: deque[RepairPeriod] = deque(maxlen=MAX_HISTORY)

    def begin(self, fault: str) -> None:
        """Record that a fault has begun."""
        self._active[fault] += 1
        self.faults.append(FaultPeriod(fault, self._clock.now()))
        self._on_change()

    def end(self, fault: str) -> None:
        """Record that a fault is about to be removed."""
        self._active -= Counter([fault])
        self._untimed = FaultEnd(fault, self._clock.now())
        self._ends.append(self._untimed)
        for period in reversed(self.faults):
            if period.fault == fault and period.ended is None:
                period.ended = self._untimed.at
                break
        self._on_change()

    @contextmanager
    def lasting(self, fault: str) -> Iterator[None]:
        """Record a fault that lasts as long as the block."""
        self.begin(fault)
        try:
            yield
        finally:
            self.end(fault)

    @contextmanager
    def repairing(self) -> Iterator[RepairPeriod]:
        """Record a repair that lasts as long as the block."""
        now = self._clock.now()
        repair = RepairPeriod(began=now, counted_from=now)
        self.repairs.append(repair)
        yield repair
        repair.ended = self._clock.now()
        if (fault_ended := self.recovering_since()) is not None:
            repair.counted_from = min(repair.began, fault_ended)

    def is_active(self, fault: str) -> bool:
        """Return whether a fault has begun and not ended."""
        return fault in self._active

    def ends_since(self, moment: float) -> list[FaultEnd]:
        """Return the ends of faults since `moment`, in order."""
        return [end for end in self._ends if end.at >= moment]

    def recovering_since(self) -> float | None:
        """Return when the last fault ended.

        Return None if one is still active, or if the system was seen working since then.
        """
        if self._active or self._untimed is None:
            return None
        return self._untimed.at

    def settle(self) -> None:
        """Record that no later recovery is from the faults that have ended so far."""
        self._untimed = None

    def clear(self) -> None:
        """Forget all faults."""
        self._active.clear()
        self._ends.clear()
        self.faults.clear()
        self.repairs.clear()
        self.settle()
