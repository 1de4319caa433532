"""The processes of this machine, with the processor time of each.

The table is read every second during a trial. Where there is a /proc it is read directly,
because psutil takes several times as long, and the system under test would lose that time.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec
import psutil

PROC = Path("/proc")
TICKS_PER_S = os.sysconf("SC_CLK_TCK")


class ProcessEntry(msgspec.Struct, frozen=True):
    """One process. On Linux, `ticks` includes the processor time of children that have exited."""

    name: str
    parent: int
    group: int
    ticks: int


def read_processes(proc: Path, on_process: Callable[[], object]) -> dict[int, ProcessEntry]:
    """Return all visible processes by their id. Call `on_process` before reading each."""
    has_proc = (proc / "stat").exists()
    processes = {}
    for pid in psutil.pids():
        on_process()
        process = _read_stat(proc, pid) if has_proc else _ask_psutil(pid)
        if process is not None:
            processes[pid] = process
    return processes


def read_waited_s(proc: Path, pid: int) -> float | None:
    """Return how long a process has waited for a processor, or None if the kernel does not say."""
    fields = _read(f"{proc}/{pid}/schedstat").split()
    return int(fields[1]) / 1e9 if fields else None


def _ask_psutil(pid: int) -> ProcessEntry | None:
    if pid == 0:  # the kernel of macOS; `getpgid` would answer for this process
        return None
    try:
        process = psutil.Process(pid)
        with process.oneshot():
            ticks = 0
            with suppress(psutil.AccessDenied):  # macOS shows other users' times only to root
                times = process.cpu_times()
                seconds = times.user + times.system + times.children_user + times.children_system
                ticks = round(seconds * TICKS_PER_S)
            return ProcessEntry(process.name(), process.ppid(), os.getpgid(pid), ticks)
    except (psutil.Error, OSError):  # it has just exited
        return None


def _read_stat(proc: Path, pid: int) -> ProcessEntry | None:
    # The name is in parentheses, and may itself contain spaces and parentheses; see proc(5).
    head, _, tail = _read(f"{proc}/{pid}/stat").rpartition(")")
    fields = tail.split()
    if not fields:
        return None
    return ProcessEntry(
        name=head.partition("(")[2],
        parent=int(fields[1]),
        group=int(fields[2]),
        ticks=sum(map(int, fields[11:15])),  # utime, stime, cutime, cstime
    )


def _read(path: str) -> str:
    """Return the text of a small file, or an empty string if its process has just exited."""
    try:
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib takes longer than the reading
            return file.read(4096).decode(errors="replace")
    except OSError:
        return ""
