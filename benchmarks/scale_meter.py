"""What a command costs in time and memory, and how much of that is straybit's own. Linux only."""

from __future__ import annotations

import os
import re
import select
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile
from threading import Lock

import psutil

SAMPLE_INTERVAL_S = 0.05
TIMEOUT_S = 900.0


class WrongAnswerError(Exception):
    """A run did not do its work, so its cost means nothing."""


@dataclass(frozen=True)
class Cost:
    """`processor_s` includes all child processes. `own_s` and `own_mb` are straybit's alone."""

    wall_s: float
    processor_s: float
    own_s: float
    own_mb: float
    printed: bytes


class Meter:
    """Runs one command at a time.

    straybit's own processes are the command and its children that run a module of straybit,
    such as the proxy. Their memory is the sum of the peak of each.
    """

    def __init__(self) -> None:
        self._root: psutil.Process | None = None
        self._seconds: dict[int, float] = {}
        self._peaks_kb: dict[int, int] = {}
        self._sampling = Lock()

    def run(self, command: Sequence[str], environment: Mapping[str, str] = {}) -> Cost:
        """Run a command to its end. Raises WrongAnswerError if it fails."""
        self._seconds, self._peaks_kb = {}, {}
        with TemporaryFile() as out, TemporaryFile() as err:
            began = time.monotonic()
            process = subprocess.Popen(
                command, env={**os.environ, **environment}, stdout=out, stderr=err
            )
            self._root = psutil.Process(process.pid)
            self._sample_until_exit(process)
            wall_s = time.monotonic() - began
            self.own_s()
            self._root = None
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            out.seek(0)
            err.seek(0)
            if process.returncode != 0:
                complaint = err.read().decode(errors="replace").strip()[-500:]
                raise WrongAnswerError(f"exit code {process.returncode}: {complaint}")
            return Cost(
                wall_s=wall_s,
                processor_s=usage.ru_utime + usage.ru_stime,
                own_s=self.own_s(),
                own_mb=sum(self._peaks_kb.values()) * 1024 / 1e6,
                printed=out.read(),
            )

    def own_s(self) -> float:
        """Return the processor time of straybit's own processes so far."""
        with self._sampling:
            if root := self._root:
                self._sample(root)
                for child in root.children():
                    with suppress(psutil.Error, OSError):  # it has just exited
                        if re.search(r" -m straybit", " ".join(child.cmdline())):
                            self._sample(child)
            return sum(self._seconds.values())

    def _sample_until_exit(self, process: subprocess.Popen[bytes]) -> None:
        """Return when the process has exited, without reaping it."""
        deadline = time.monotonic() + TIMEOUT_S
        exited = os.pidfd_open(process.pid)
        while not select.select([exited], [], [], SAMPLE_INTERVAL_S)[0]:
            self.own_s()
            if time.monotonic() > deadline:
                process.kill()
        os.close(exited)

    def _sample(self, process: psutil.Process) -> None:
        times = process.cpu_times()
        self._seconds[process.pid] = times.user + times.system
        status = Path(f"/proc/{process.pid}/status").read_text()
        if peak := re.search(r"VmHWM:\s*(\d+) kB", status):
            self._peaks_kb[process.pid] = int(peak[1])
