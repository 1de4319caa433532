"""The faults of a storage node's host: a slow or full disk, and a wrong clock."""

from __future__ import annotations

import errno
from dataclasses import dataclass

from straybit_nodes import machine


@dataclass
class StorageHost:
    """A host with a slow disk or a wrong clock.

    Every read and write takes `delay_s` longer, and the clock is off by `offset_s`.
    The disk has `free` bytes left; None means no limit.
    `wait` and `write` must be called in the thread that does the work;
    while the disk is slow, never in the event loop.
    """

    delay_s: float = 0.0
    free: int | None = None
    offset_s: float = 0.0

    def now_ns(self) -> int:
        """Return this host's time in nanoseconds since 1970."""
        return max(0, machine.time_ns() + int(self.offset_s * 1e9))

    def wait(self) -> None:
        """Simulate the delay before a read or write."""
        if self.delay_s:
            machine.sleep(self.delay_s)

    def write(self, size: int) -> None:
        """Simulate the delay before `size` bytes are written.

        Raises OSError if the disk is full.
        """
        self.wait()
        if self.free is not None:
            if size >= self.free:
                raise OSError(errno.ENOSPC, "No space left on device")
            self.free -= size

    def list_faults(self) -> list[str]:
        """Return the active faults, one line each."""
        faults = {
            f"its disk is {self.delay_s:g} s slower": self.delay_s,
            f"its disk has {self.free} bytes free": self.free is not None,
            f"its clock is {self.offset_s:+g} s wrong": self.offset_s,
        }
        return [line for line, there in faults.items() if there]
