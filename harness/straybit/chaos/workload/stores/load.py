"""How hard the workload may write to a store whose operations are cheap."""

from __future__ import annotations

from dataclasses import dataclass

MAX_MEGABYTES = 100.0
MAX_RATE = 1200.0
"""The most writes a second, for all stores together, unless a rate is fixed."""
AFTER_FAULT_S = 20.0
"""The load of a trial ends this long after a fault. A broken cluster would use up its data."""


@dataclass(eq=False)
class Load:
    """The writes beside the steady ones, during a whole run.

    `rate` is the number in a second. Without it, the machine decides.
    """

    rate: float | None = None
    max_megabytes: float = MAX_MEGABYTES
    written_bytes: int = 0

    @property
    def is_used_up(self) -> bool:
        """Whether the run has written all the data that it may."""
        return self.written_bytes >= self.max_megabytes * 1e6

    def describe_limit(self) -> str:
        """Say why a load that is used up has ended."""
        return f"the load had reached its limit of {self.max_megabytes:g} MB for a run"
