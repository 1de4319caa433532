"""Measure the share of processor time that other programs take.

Time that no visible process accounts for counts as that of other programs.
In a CI job's container, that includes the time of the engine and its containers.
This can turn a missed deadline into no verdict, but never into a pass.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec
import psutil

from straybit.backends.process_table import PROC, TICKS_PER_S, read_processes, read_waited_s

QUOTA_FILES = (Path("/sys/fs/cgroup/cpu.stat"), Path("/sys/fs/cgroup/cpu/cpu.stat"))
"""Where a container finds how often it used up its CPU quota, with cgroups v2 and v1."""
ENGINE_PREFIXES = ("containerd", "dockerd", "com.docker.", "com.apple.Virtua")
"""How the process names of container engines begin, and of their virtual machines on macOS.

What runs in containers may be part of the system under test.
"""
KERNEL_THREAD_PARENT = "kthreadd"
"""The parent of the kernel's threads.

Their work, such as writing to disk, is mostly done for the system under test.
"""
MAX_AVERAGE_QUEUE_LENGTH = 2.0
"""Run queue length above which neighbours count as other programs. See `ProcessorTime`."""
MIN_IDLE_SHARE = 0.05
"""Idle share below which the processors count as fully busy."""
MAX_THROTTLED_SHARE = 0.5
"""A container that uses up its CPU quota in a larger share of the periods has no idle time."""


class ProcessorTime(msgspec.Struct, frozen=True):
    """Processor time since the machine started, in ticks, as measured at the monotonic time `at`.

    `busy` and `idle` are totals. The other fields are by process id:
    `ours` has this process, container engines, the kernel, and their descendants.
    `neighbours` has the rest of this process group, such as other workers of pytest-xdist,
    and their descendants.
    `waited_s` has the seconds that this process and its descendants waited for a processor;
    it is empty if the kernel does not say.
    `periods` counts the periods of a container's CPU quota, and `throttled` those that used it up.
    """

    busy: int = 0
    idle: int = 0
    ours: Mapping[int, int] = {}
    neighbours: Mapping[int, int] = {}
    waited_s: Mapping[int, float] = {}
    at: float = 0.0
    periods: int = 0
    throttled: int = 0

    def others_since(self, before: ProcessorTime) -> float:
        """Return the share of all processors, from 0 to 1, that other programs took since `before`.

        Neighbours are always busy in a parallel run,
        so they count only if our processes had to queue.
        """
        busy = self.busy - before.busy
        idle = self.idle - before.idle
        ticks_before = {**before.ours, **before.neighbours}
        ours = _growth(self.ours, ticks_before)
        if not self._has_queued_since(before):
            ours += _growth(self.neighbours, ticks_before)
        return max(0, busy - ours) / max(1, busy + idle)

    def neighbours_since(self, before: ProcessorTime) -> float:
        """Return the share of all processors, from 0 to 1, that neighbours took since `before`."""
        total = self.busy - before.busy + self.idle - before.idle
        return _growth(self.neighbours, {**before.ours, **before.neighbours}) / max(1, total)

    def idle_since(self, before: ProcessorTime) -> float:
        """Return the share of all processors, from 0 to 1, that was idle since `before`.

        Return 1 if that is unknown, and 0 if a CPU quota kept this process from using them.
        """
        periods = self.periods - before.periods
        if self.throttled - before.throttled > MAX_THROTTLED_SHARE * periods:
            return 0.0
        busy = self.busy - before.busy
        idle = self.idle - before.idle
        return idle / (busy + idle) if busy + idle else 1.0

    def _has_queued_since(self, before: ProcessorTime) -> bool:
        if not self.waited_s:
            return self.idle_since(before) <= MIN_IDLE_SHARE
        waited_s = _growth(self.waited_s, before.waited_s)
        return waited_s > MAX_AVERAGE_QUEUE_LENGTH * (self.at - before.at)


def _growth(now: Mapping[int, float], before: Mapping[int, float]) -> float:
    return sum(max(0, value - before.get(pid, 0)) for pid, value in now.items())


def measure_time(
    proc: Path = PROC, *, on_process: Callable[[], object] = lambda: None
) -> ProcessorTime:
    """Return the processor time spent so far. Call `on_process` before reading each process."""
    try:
        busy, idle = _read_totals()
    except OSError:
        return ProcessorTime()
    periods, throttled = _read_quota()

    processes = read_processes(proc, on_process)
    parents = {pid: process.parent for pid, process in processes.items()}
    own_group = os.getpgrp()
    group = {pid for pid, process in processes.items() if process.group == own_group}
    helpers = {pid for pid, process in processes.items() if _is_kernel_or_engine(process.name)}
    descendants = _with_descendants({os.getpid()}, parents)
    ours = descendants | _with_descendants(helpers, parents)
    neighbours = _with_descendants(group, parents) - ours

    waited_s = {}
    for pid in descendants:
        on_process()
        if (seconds := read_waited_s(proc, pid)) is not None:
            waited_s[pid] = seconds
    return ProcessorTime(
        busy=busy,
        idle=idle,
        ours={pid: processes[pid].ticks for pid in ours},
        neighbours={pid: processes[pid].ticks for pid in neighbours},
        waited_s=waited_s,
        at=time.monotonic(),
        periods=periods,
        throttled=throttled,
    )


def _read_totals() -> tuple[int, int]:
    """Return the busy and the idle ticks of all processors."""
    times = psutil.cpu_times()
    only_on_linux = (getattr(times, name, 0.0) for name in ("irq", "softirq", "steal"))
    busy_s = times.user + times.nice + times.system + sum(only_on_linux)
    idle_s = times.idle + getattr(times, "iowait", 0.0)
    return round(busy_s * TICKS_PER_S), round(idle_s * TICKS_PER_S)


def _read_quota() -> tuple[int, int]:
    """Return the number of periods and of throttled periods, or zeros if there is no quota."""
    for path in QUOTA_FILES:
        with suppress(OSError, KeyError, ValueError):
            counts = dict(line.split() for line in path.read_text().splitlines())
            return int(counts["nr_periods"]), int(counts["nr_throttled"])
    return 0, 0


def _is_kernel_or_engine(name: str) -> bool:
    return name.startswith((KERNEL_THREAD_PARENT, *ENGINE_PREFIXES))


def _with_descendants(roots: set[int], parents: Mapping[int, int]) -> set[int]:
    """Return the processes in `roots` that exist, and all their descendants."""
    family = roots & parents.keys()
    while True:
        children = {pid for pid, parent in parents.items() if parent in family}
        if children <= family:
            return family
        family |= children
