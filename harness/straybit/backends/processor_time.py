"""The share of processor time that other programs take on this machine, from /proc.

0 where there is no /proc.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec

PROC = Path("/proc")
ENGINES = ("containerd", "dockerd")
"""Beginnings of the names of container engines.

What runs in containers may be part of the system under test.
"""
KERNEL = "kthreadd"
"""The parent of the kernel's threads.

They write and reclaim what the system under test has used.
"""
QUEUED = 2.0
"""Average number of our processes that wait for a processor,
above which neighbours count as other programs.
"""


class Spent(msgspec.Struct, frozen=True):
    """Processor time since the machine started, in ticks:
    `busy` and `idle` in all, and by process id.

    `ours` are this process, container engines, the kernel, and all that these started.
    `neighbours` are the rest of this process group and all that they started,
    such as other workers of pytest-xdist.
    The time of a process includes that of its children that have ended.
    `waited_s` is how long this process and its descendants had waited
    for a processor at the monotonic time `at`.
    """

    busy: int = 0
    idle: int = 0
    ours: Mapping[int, int] = {}
    neighbours: Mapping[int, int] = {}
    waited_s: Mapping[int, float] = {}
    at: float = 0.0

    def others_since(self, before: Spent) -> float:
        """Return the share of all processors, from 0 to 1, that other programs took since `before`.

        Neighbours are always busy in a parallel run,
        so they count only if our processes had to queue.
        """
        busy, idle = self.busy - before.busy, self.idle - before.idle
        have_queued = _growth(self.waited_s, before.waited_s) > QUEUED * (self.at - before.at)
        known = {**before.ours, **before.neighbours}
        ours = _growth(self.ours, known) + (0 if have_queued else _growth(self.neighbours, known))
        return max(0, busy - ours) / max(1, busy + idle)

    def idle_since(self, before: Spent) -> float:
        """Return the share of all processors, from 0 to 1, that was idle since `before`.

        1 if that is unknown.
        """
        busy, idle = self.busy - before.busy, self.idle - before.idle
        return idle / (busy + idle) if busy + idle else 1.0


def _growth(now: Mapping[int, float], before: Mapping[int, float]) -> float:
    return sum(max(0, value - before.get(pid, 0)) for pid, value in now.items())


def measure_time(proc: Path = PROC, *, on_process: Callable[[], object] = lambda: None) -> Spent:
    """Return the processor time spent so far. Call `on_process` before reading each process."""
    try:
        user, nice, system, idle, waiting, *rest = map(
            int, (proc / "stat").read_text().splitlines()[0].split()[1:9]
        )
    except OSError:
        return Spent()
    parents, ticks, group, helpers = {}, {}, set(), set()
    for pid in map(int, filter(str.isdigit, os.listdir(proc))):  # noqa: PTH208 - pathlib takes longer than the reading
        on_process()
        head, _, tail = _read(f"{proc}/{pid}/stat").rpartition(")")
        if fields := tail.split():
            parents[pid] = int(fields[1])
            ticks[pid] = sum(map(int, fields[11:15]))
            if int(fields[2]) == os.getpgrp():
                group.add(pid)
            if head.partition("(")[2].startswith((KERNEL, *ENGINES)):
                helpers.add(pid)
    own = _with_descendants({os.getpid()}, parents)
    ours = own | _with_descendants(helpers, parents)
    waited_s = {}
    for pid in own:
        on_process()
        if fields := _read(f"{proc}/{pid}/schedstat").split():
            waited_s[pid] = int(fields[1]) / 1e9
    return Spent(
        busy=user + nice + system + sum(rest),
        idle=idle + waiting,
        ours={pid: ticks[pid] for pid in ours},
        neighbours={pid: ticks[pid] for pid in _with_descendants(group, parents) - ours},
        waited_s=waited_s,
        at=time.monotonic(),
    )


def _read(path: str) -> str:
    """Return the text of a small file, or an empty string if its process has just ended."""
    try:
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib takes longer than the reading
            return file.read(4096).decode(errors="replace")
    except OSError:
        return ""


def _with_descendants(roots: set[int], parents: Mapping[int, int]) -> set[int]:
    """Return those of `roots` that exist, and every process that descends from one."""
    found = roots & parents.keys()
    while children := {pid for pid, parent in parents.items() if parent in found} - found:
        found |= children
    return found
