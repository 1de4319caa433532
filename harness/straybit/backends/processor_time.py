"""The share of processor time that other programs take on this machine, from /proc; 0 where there is no /proc."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import msgspec

PROC = Path("/proc")
ENGINES = ("containerd", "dockerd")
"""Beginnings of the names of container engines. What runs in containers may be part of the system under test."""
KERNEL = "kthreadd"
"""The parent of the kernel's threads. They write and reclaim what the system under test has used."""


class Spent(msgspec.Struct, frozen=True):
    """Processor time since the machine started, in ticks: `busy` and `idle` in all, and `ours` by process id.

    Our processes are those of this process group, container engines, the kernel, and all that these started.
    The time of a process includes that of its children that have ended.
    """

    busy: int = 0
    idle: int = 0
    ours: dict[int, int] = {}

    def others_since(self, before: Spent) -> float:
        """Return the share of all processors, from 0 to 1, that other programs took since `before`."""
        busy, idle = self.busy - before.busy, self.idle - before.idle
        ours = sum(max(0, ticks - before.ours.get(pid, 0)) for pid, ticks in self.ours.items())
        return max(0, busy - ours) / max(1, busy + idle)

    def idle_since(self, before: Spent) -> float:
        """Return the share of all processors, from 0 to 1, that was idle since `before`; 1 if that is unknown."""
        busy, idle = self.busy - before.busy, self.idle - before.idle
        return idle / (busy + idle) if busy + idle else 1.0


def spent(proc: Path = PROC, *, on_process: Callable[[], object] = lambda: None) -> Spent:
    """Return the processor time spent so far. Call `on_process` before reading each process."""
    try:
        user, nice, system, idle, waiting, *rest = map(int, (proc / "stat").read_text().splitlines()[0].split()[1:9])
    except OSError:
        return Spent()
    parents, ticks, ours = {}, {}, set()
    for pid in map(int, filter(str.isdigit, os.listdir(proc))):  # noqa: PTH208 - pathlib takes longer than the reading
        on_process()
        try:
            with open(f"{proc}/{pid}/stat", "rb", buffering=0) as file:  # noqa: PTH123 - as above
                head, _, tail = file.read(4096).decode(errors="replace").rpartition(")")
        except OSError:
            continue  # the process has just ended
        fields = tail.split()
        parents[pid] = int(fields[1])
        ticks[pid] = sum(map(int, fields[11:15]))
        if int(fields[2]) == os.getpgrp() or head.partition("(")[2].startswith((KERNEL, *ENGINES)):
            ours.add(pid)
    for pid in parents:
        line = [pid]
        while line[-1] in parents and line[-1] not in ours:
            line.append(parents[line[-1]])
        if line[-1] in ours:
            ours.update(line)
    return Spent(user + nice + system + sum(rest), idle + waiting, {pid: ticks[pid] for pid in ours})
