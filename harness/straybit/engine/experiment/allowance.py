"""The limit of `--time` for a command that prepares an application before its first fault."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator
from contextlib import contextmanager

from straybit.backends.signals import TimeLimit, TimeLimitReached

MIN_PREPARATION_S = 30.0
"""The preparation may always take this long, so that a tiny limit lists what could be tried."""


class TimeAllowance:
    """The time that a command may take from now on. `None` means no limit."""

    def __init__(self, time_s: float | None) -> None:
        self._deadline = math.inf if time_s is None else time.monotonic() + time_s
        self._preparation = TimeLimit(None if time_s is None else max(time_s, MIN_PREPARATION_S))

    def left_s(self) -> float | None:
        """Return the time that is left."""
        if self._deadline == math.inf:
            return None
        return max(0.0, self._deadline - time.monotonic())

    @contextmanager
    def preparing(self) -> Iterator[None]:
        """Interrupt the block as Ctrl-C does if the time is over, and then raise ValueError."""
        try:
            with self._preparation.enforced():
                yield
        except TimeLimitReached:
            pass
        else:
            return
        # If this were raised in the handler, it would be reported as an interrupt.
        raise ValueError("The time was over before the first fault. Allow more with --time.")
