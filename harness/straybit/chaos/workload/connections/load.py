"""How hard the workload may write to a store whose operations are cheap."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.chaos.workload.connections.room import Room

MAX_MEGABYTES = 100.0
MAX_RATE = 1200.0
"""The most writes a second, for all stores together, unless a rate is fixed."""
AFTER_FAULT_S = 20.0
"""How long after a fault a trial stops its extra writes.

Otherwise, a broken cluster would use up the limit on their data.
"""
MIN_SUPPLY_S = 120.0
"""How long a store's free room must last; the load slows down to fit.

Later tests need some of it, too.
"""


@dataclass(eq=False)
class Load:
    """The extra writes that put a store under load, and how much they have written in a run.

    They come on top of the workload's few regular writes. `rate` is their number per second.
    Without it, the machine's speed decides.
    """

    rate: float | None = None
    max_megabytes: float = MAX_MEGABYTES
    written_bytes: int = 0

    def why_ended(self, room: Room) -> str:
        """Return why straybit must stop its extra write load on a store, or an empty string.

        The load ends at its limit of bytes for a run, or when the store has little space left.
        """
        if self.written_bytes >= self.max_megabytes * 1e6:
            return f"the load had reached its limit of {self.max_megabytes:g} MB for a run"
        spare = room.spare()
        return "" if spare.writes else f"the load had ended, to stay well below {spare.limit}"


def fit_rate(wanted: float, room: Room, *, storm_s: float | None) -> tuple[float, str]:
    """Return the write rate that a store's free space allows, up to the `wanted` one.

    Also return a note for the report if that rate is lower than wanted, or else "".
    """
    spare = room.spare()
    rate = spare.writes / max(MIN_SUPPLY_S, storm_s or 0.0)
    if rate >= wanted:
        return wanted, ""
    return rate, f"the load had only {rate:,.0f} writes a second, to stay well below {spare.limit}"
