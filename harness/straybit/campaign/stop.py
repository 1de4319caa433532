"""Conditions that end a campaign early:
the first outcome of a kind, a number of them, or a time limit. Pure.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

import msgspec

from straybit.outcome import Outcome

_UNITS = {"": 1.0, "s": 1.0, "m": 60.0, "h": 3600.0}


class Stop(msgspec.Struct, frozen=True):
    """Limits by outcome, and a time limit in seconds.

    Without limits, a campaign plays its whole plan.
    """

    limits: dict[Outcome, int] = {}
    within_s: float | None = None

    def reason(self, counts: Counter[Outcome], elapsed_s: float) -> str:
        """Return why to stop now; empty to continue."""
        for outcome, limit in self.limits.items():
            if counts[outcome] >= limit:
                return f"{counts[outcome]} {outcome}, as asked for"
        if self.within_s is not None and elapsed_s >= self.within_s:
            return f"{self.within_s:g} s are over"
        return ""


def read_stop(texts: Iterable[str], within: str | None) -> Stop:
    """Parse outcomes, such as `SPREAD` (the first) or `SPREAD=10`, and a duration, such as `5m`.

    Raises ValueError.
    """
    limits: dict[Outcome, int] = {}
    for text in texts:
        name, _, number = text.partition("=")
        if name not in set(Outcome):
            raise ValueError(f"{name!r} is not an outcome; choose from {', '.join(Outcome)}")
        if number and not (number.isascii() and number.isdigit() and int(number) > 0):
            raise ValueError(f"{text!r} is not OUTCOME or OUTCOME=N, N being 1 or more")
        limits[Outcome(name)] = int(number or 1)
    return Stop(limits, None if within is None else read_duration(within))


def read_duration(text: str) -> float:
    """Return the seconds of `90`, `90s`, `5m` or `1h`. Raises ValueError."""
    found = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?)([smh]?)", text)
    if found is None or not float(found[1]):
        raise ValueError(f"{text!r} is not a duration, such as 90s, 5m or 1h")
    return float(found[1]) * _UNITS[found[2]]
