"""Repeat the readings of some files until they are all of one moment.

Each reading tells whether its files have changed since the one before. If all say no, the moment
is when that round began. The busy ones are read first, and the others only once those have rested.
So an application only has to rest for as long as it takes to read what it writes to.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping

Reading = Callable[[], str | None]
"""Copies what has changed, and returns one such path. It returns None if nothing has."""


def await_rest(
    readings: Mapping[str, Reading], timeout_s: float, now: Callable[[], float] = time.monotonic
) -> dict[str, str]:
    """Return nothing once a round has seen no change, or else the last changes by their reading.

    Each must have been made once before.
    """
    busy: set[str] = set()
    deadline = now() + timeout_s
    while True:
        changes = _read({name: readings[name] for name in readings if name in busy})
        changes = changes or _read({name: readings[name] for name in readings if name not in busy})
        # A large application may need all that time only to show what is busy.
        if not changes or (now() > deadline and busy.issuperset(changes)):
            return changes
        busy.update(changes)


def _read(readings: Mapping[str, Reading]) -> dict[str, str]:
    results = {name: read() for name, read in readings.items()}
    return {name: path for name, path in results.items() if path is not None}
