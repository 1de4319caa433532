"""Watch the machine: if it stalls or is busy with other programs,
healthy services look as if they had failed.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Self

from straybit.backends.processor_time import measure_time
from straybit.compat.clusters import WatchAttributes

TICK_S = 0.02
STALL = 0.6
"""Fraction of a timeout. After a longer stall, a timeout may have expired for no reason."""
LOOK_S = 1.0
"""Interval for measuring the processor time that other programs take."""
TAKEN = 0.3
"""Share of the processors.

If other programs take more, a timeout may have expired for no reason.
"""
SPARE = 0.05
"""Share of the processors. While less is idle, requests queue up for them."""
FULL_S = 3.0


def describe_stall(seconds: float) -> str:
    """Return the reason for a stall of this length, in words."""
    return f"the machine stalled for {seconds:.2f} s, as long as a timeout"


class HostWatch(WatchAttributes):
    """Measures how late a thread wakes up, and how much processor time other programs take.

    `late_s` is the longest delay, and so the longest stall of this machine;
    one of more than `stall_s` is an `excuse`.
    `taken` is the largest share of the processors that other programs took between two looks,
    `look_s` apart.
    `full_s` is the longest time without idle processors.
    `sleep` waits up to the given seconds and returns whether to stop; `clock` returns seconds.
    Both are for tests.
    """

    def __init__(
        self,
        stall_s: float,
        *,
        look_s: float = LOOK_S,
        sleep: Callable[[float], bool] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.stall_s = stall_s
        self._look_s = look_s
        self._stop = threading.Event()
        self._sleep = sleep or self._stop.wait
        self._clock = clock
        self._due = 0.0
        self._thread = threading.Thread(target=self._watch, name="straybit-host-watch", daemon=True)
        self.late_s = 0.0
        self.taken = 0.0
        self.full_s = 0.0

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    @property
    def excuse(self) -> str:
        """Why the machine may have caused a delay, in words; empty if it cannot have."""
        if self.late_s > self.stall_s:
            return describe_stall(self.late_s)
        return (
            f"other programs took {self.taken:.0%} of the processors" if self.taken > TAKEN else ""
        )

    @property
    def overload(self) -> str:
        """Why the machine may be too small for the system, in words; empty if it is not.

        A system whose servers all share this machine can fail for that reason alone.
        """
        return (
            f"the processors were fully busy for {self.full_s:.0f} s"
            if self.full_s >= FULL_S
            else ""
        )

    def _watch(self) -> None:
        before, looked = None, self._clock()
        idle_at = looked
        self._due = looked + TICK_S
        while not self._sleep(TICK_S):
            now = self._tick()
            if now - looked >= self._look_s:
                after = measure_time(on_process=self._tick)
                self._tick()
                self.taken = max(self.taken, after.others_since(before or after))
                if after.idle_since(before or after) > SPARE:
                    idle_at = now
                self.full_s = max(self.full_s, now - idle_at)
                before, looked = after, now

    def _tick(self) -> float:
        """Measure the delay since the last call, and return the time.

        Reading many processes takes long even without a stall,
        so this is also called between two processes.
        """
        now = self._clock()
        self.late_s = max(self.late_s, now - self._due)
        self._due = now + TICK_S
        return now
