"""The resources that one copy needs, and how many copies fit. This module does no I/O."""

from __future__ import annotations

import msgspec

from straybit.chaos.faults.disk_outage import format_size

DISK_RESERVE_BYTES = 10**9
MEMORY_RESERVE_BYTES = 500 * 10**6
"""The memory that the snapshot of the files and all copies must leave to the original."""
RANGE_RESERVE = 3
"""How many address ranges copies leave free, for the user and for the host's routes."""
MEMORY_GROWTH = 2
"""The factor by which a copy's memory may grow.

A copy is measured before its first test, whose data and restarts take more.
"""
HARNESS_BYTES = 300 * 10**6
"""The memory for straybit's own processes beside each copy."""
MAX_START_S = 30.0
"""How long the engine's cores may be busy if all copies start at once."""


class Footprint(msgspec.Struct, frozen=True, kw_only=True):
    """The memory, disk and CPU that one copy of an application needs, and what Docker has free.

    Sizes are in bytes. The free resources were measured while the first copy was running.

    `disk` is the most disk space that a copy can fill, and `start_s` the CPU time that its start
    takes. Each of its `networks` takes one of Docker's subnets.
    """

    memory: int
    disk: int
    start_s: float
    networks: int
    free_memory: int
    free_disk: int
    free_ranges: int
    cores: int
    calls_outside: bool = False
    """Whether copies could meet each other's data in a host of `may_call`."""
    has_writes: bool = False
    """Whether writes go through the application. Reading each of them back keeps a core busy."""

    def limit(self, wanted: int, *, is_automatic: bool, busy_cores: float = 0.0) -> tuple[int, str]:
        """Return how many copies may run at once, and the reason if that is fewer than `wanted`.

        If the user has chosen the number, only a lack of memory, disk or IP ranges reduces it.
        """
        memory = self.memory * MEMORY_GROWTH + HARNESS_BYTES
        spare_memory = self.free_memory + self.memory - MEMORY_RESERVE_BYTES
        spare_disk = self.free_disk - DISK_RESERVE_BYTES
        spare_ranges = self.free_ranges + self.networks - RANGE_RESERVE
        cores = max(1.0, self.cores - busy_cores)
        limits = [
            (wanted, ""),
            (spare_memory // memory, _lack("memory", memory, spare_memory)),
            (spare_disk // max(1, self.disk), _lack("disk", self.disk, spare_disk)),
            (spare_ranges // self.networks, _lack_of_ranges(self.networks, spare_ranges)),
        ]
        if is_automatic and self.calls_outside:
            limits.append((1, "the copies would share the hosts of `may_call`. -n overrides that"))
        if is_automatic and self.has_writes:
            reason = "writes through the application keep a core busy. -n overrides that"
            limits.append((round(cores), reason))
        if is_automatic and self.start_s:
            reason = (
                f"a copy takes {self.start_s:.0f} s of processor time to start. -n overrides that"
            )
            limits.append((int(cores * MAX_START_S / self.start_s), reason))
        count, reason = min(limits, key=lambda limit: max(1, limit[0]))
        return max(1, count), reason


def _lack_of_ranges(needed: int, spare: int) -> str:
    return (
        f"a copy needs {needed} of the engine's address ranges, and it can spare {max(0, spare)}. "
        "Remove networks that are not in use"
    )


def _lack(what: str, needed: int, spare: int) -> str:
    return (
        f"a copy may need {format_size(needed)} of {what}, "
        f"and the engine can spare {format_size(max(0, spare))}"
    )
