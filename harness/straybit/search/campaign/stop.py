"""Conditions that end a campaign early: a number of outcomes of a kind, or a time limit."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

import msgspec

from straybit.outcome import Outcome


class Stop(msgspec.Struct, frozen=True):
    """Limits by outcome, and a time limit in seconds.

    Without limits, a campaign runs its whole plan.
    """

    limits: dict[Outcome, int] = {}
    within_s: float | None = None

    def reason(self, counts: Counter[Outcome], elapsed_s: float) -> str:
        """Return why to stop now, or an empty string to continue."""
        for outcome, limit in self.limits.items():
            if counts[outcome] >= limit:
                return f"{counts[outcome]} {outcome.label}, as asked for"
        if self.within_s is not None and elapsed_s >= self.within_s:
            return f"the time limit of {self.within_s:g} s was reached"
        return ""


def read_stop(texts: Iterable[str], within_s: float | None) -> Stop:
    """Parse limits such as `SPREAD=10`. `SPREAD` alone means `SPREAD=1`. Raises ValueError."""
    limits: dict[Outcome, int] = {}
    for text in texts:
        name, _, number = text.partition("=")
        if name not in set(Outcome):
            raise ValueError(f"{name!r} is not an outcome; choose from {', '.join(Outcome)}")
        if number and not (number.isascii() and number.isdigit() and int(number) > 0):
            raise ValueError(f"{text!r} is not OUTCOME or OUTCOME=N, where N is at least 1")
        limits[Outcome(name)] = int(number or 1)
    return Stop(limits, within_s)
