"""How a check divides its time between tests, and between recording and flipping.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Mapping

RUNS_BEFORE_FLIPS = 5
"""How often a test runs before its first flip, including the start of its process."""

RECORDING_SHARE = 0.5
"""Share of the time for recording tests, if they take as long as usual."""

FLIPPING_SHARE = 0.4
"""Share of the time that is always reserved for flips."""

PER_TEST_SHARE = 0.15
"""Share of the time that recording one test may take, on top of ten times its usual duration."""

CONFIRMING_SHARE = 0.1
"""Share of the time for repeating findings at the end."""


def affordable(took_s: Mapping[str, float], time_s: float) -> tuple[str, ...]:
    """Return as many tests as can be recorded within `time_s`, but at least one.

    `took_s` has the duration of each test. The fastest are chosen, and keep their order.
    """
    left_s = RECORDING_SHARE * time_s
    chosen: set[str] = set()
    for test in sorted(took_s, key=took_s.__getitem__):
        left_s -= RUNS_BEFORE_FLIPS * took_s[test]
        if chosen and left_s < 0:
            break
        chosen.add(test)
    return tuple(test for test in took_s if test in chosen)
