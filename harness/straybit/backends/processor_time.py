"""Measure the share of processor time that other programs take.

The figures come from /proc. Without /proc, the share is always 0.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec

PROC = Path("/proc")
ENGINE_PREFIXES = ("containerd", "dockerd")
"""How the process names of container engines begin.

What runs in containers may be part of the system under test.
"""
KERNEL_THREAD_PARENT = "kthreadd"
"""The parent of the kernel's threads.

Their work, such as writing to disk, is mostly done for the system under test.
"""
MAX_AVERAGE_QUEUE_LENGTH = 2.0
"""Run queue length above which neighbours count as other programs. See `ProcessorTime`."""


class ProcessorTime(msgspec.Struct, frozen=True):
    """Processor time since the machine started, in ticks, as measured at the monotonic time `at`.

    `busy` and `idle` are totals. The other fields are by process id:
    `ours` has this process, container engines, the kernel, and their descendants.
    `neighbours` has the rest of this process group, such as other workers of pytest-xdist,
    and their descendants. The time of a process includes that of children that have exited.
    `waited_s` has the seconds that this process and its descendants waited for a processor.
    """

    busy: int = 0
    idle: int = 0
    ours: Mapping[int, int] = {}
    neighbours: Mapping[int, int] = {}
    waited_s: Mapping[int, float] = {}
    at: float = 0.0

    def others_since(self, before: ProcessorTime) -> float:
        """Return the share of all processors, from 0 to 1, that other programs took since `before`.

        Neighbours are always busy in a parallel run,
        so they count only if our processes had to queue.
        """
        busy = self.busy - before.busy
        idle = self.idle - before.idle
        ticks_before = {**before.ours, **before.neighbours}
        ours = _growth(self.ours, ticks_before)
        waited_s = _growth(self.waited_s, before.waited_s)
        if waited_s <= MAX_AVERAGE_QUEUE_LENGTH * (self.at - before.at):
            ours += _growth(self.neighbours, ticks_before)
        return max(0, busy - ours) / max(1, busy + idle)

    def idle_since(self, before: ProcessorTime) -> float:
        """Return the share of all processors, from 0 to 1, that was idle since `before`.

        Return 1 if that is unknown.
        """
        busy = self.busy - before.busy
        idle = self.idle - before.idle
        return idle / (busy + idle) if busy + idle else 1.0


def _growth(now: Mapping[int, float], before: Mapping[int, float]) -> float:
    return sum(max(0, value - before.get(pid, 0)) for pid, value in now.items())


def measure_time(
    proc: Path = PROC, *, on_process: Callable[[], object] = lambda: None
) -> ProcessorTime:
    """Return the processor time spent so far. Call `on_process` before reading each process."""
    try:
        totals = (proc / "stat").read_text().splitlines()[0].split()[1:9]
    except OSError:
        return ProcessorTime()
    user, nice, system, idle, io_wait, *other_busy = map(int, totals)

    processes = _read_processes(proc, on_process)
    parents = {pid: process.parent for pid, process in processes.items()}
    own_group = os.getpgrp()
    group = {pid for pid, process in processes.items() if process.group == own_group}
    helpers = {pid for pid, process in processes.items() if process.is_kernel_or_engine}
    descendants = _with_descendants({os.getpid()}, parents)
    ours = descendants | _with_descendants(helpers, parents)
    neighbours = _with_descendants(group, parents) - ours

    waited_s = {}
    for pid in descendants:
        on_process()
        if fields := _read(f"{proc}/{pid}/schedstat").split():
            waited_s[pid] = int(fields[1]) / 1e9
    return ProcessorTime(
        busy=user + nice + system + sum(other_busy),
        idle=idle + io_wait,
        ours={pid: processes[pid].ticks for pid in ours},
        neighbours={pid: processes[pid].ticks for pid in neighbours},
        waited_s=waited_s,
        at=time.monotonic(),
    )


class _Process(msgspec.Struct, frozen=True):
    name: str
    parent: int
    group: int
    ticks: int

    @property
    def is_kernel_or_engine(self) -> bool:
        return self.name.startswith((KERNEL_THREAD_PARENT, *ENGINE_PREFIXES))


def _read_processes(proc: Path, on_process: Callable[[], object]) -> dict[int, _Process]:
    """Return all processes by their id. See proc(5) for the format."""
    processes = {}
    for entry in os.listdir(proc):  # noqa: PTH208 - pathlib takes longer than the reading
        if not entry.isdigit():
            continue
        on_process()
        # The name is in parentheses, and may itself contain spaces and parentheses.
        head, _, tail = _read(f"{proc}/{entry}/stat").rpartition(")")
        if fields := tail.split():
            processes[int(entry)] = _Process(
                name=head.partition("(")[2],
                parent=int(fields[1]),
                group=int(fields[2]),
                ticks=sum(map(int, fields[11:15])),  # utime, stime, cutime, cstime
            )
    return processes


def _read(path: str) -> str:
    """Return the text of a small file, or an empty string if its process has just exited."""
    try:
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib takes longer than the reading
            return file.read(4096).decode(errors="replace")
    except OSError:
        return ""


def _with_descendants(roots: set[int], parents: Mapping[int, int]) -> set[int]:
    """Return the processes in `roots` that exist, and all their descendants."""
    family = roots & parents.keys()
    while True:
        children = {pid for pid, parent in parents.items() if parent in family}
        if children <= family:
            return family
        family |= children
