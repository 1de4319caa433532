"""How a check divides its time between tests, and between recording and flipping; pure."""

from __future__ import annotations

from collections.abc import Mapping

RUNS = 5
"""How often a test runs before its first flip, including the start of its process."""

RECORDING = 0.5
"""Share of the time for recording tests, if they take as long as usual."""

FLIPPING = 0.4
"""Share of the time that is kept for flips in any case."""

WAITING = 0.15
"""Share of the time that one test may take to be recorded,
in addition to ten times its usual duration.
"""

LAST = 0.1
"""Share of the time for repeating findings at the end."""


def affordable(took_s: Mapping[str, float], time_s: float) -> tuple[str, ...]:
    """Choose as many tests as can be recorded in time, at least one, given how long each takes.

    Keep their order.
    """
    left_s = RECORDING * time_s
    chosen: set[str] = set()
    for test in sorted(took_s, key=took_s.__getitem__):
        left_s -= RUNS * took_s[test]
        if chosen and left_s < 0:
            break
        chosen.add(test)
    return tuple(test for test in took_s if test in chosen)
