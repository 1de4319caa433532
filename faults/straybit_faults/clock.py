"""Convert the times of another machine, such as Docker Desktop's, to this machine's clock.

Theory of operation.
The other clock is read between two readings of our own, so its offset lies in an interval
as wide as the round trip (Cristian's algorithm). The narrowest of a few intervals is used.
If it contains 0, both share a kernel, and times stay exactly as they are.
Otherwise the offset is the upper end, which makes the other machine's events look
as early as possible. An answer then never seems to arrive before it was sent.
"""

from __future__ import annotations

import time
from collections.abc import Callable

import msgspec

FIRST_READINGS = 12
"""Number of readings for a new offset. On a busy machine, most round trips are slow."""
LATER_READINGS = 3
"""Number of readings for checking an offset."""
MAX_STEP_S = 0.25
"""The largest change that is not a jump. Virtual machines correct their clocks in small steps."""
MAX_DRIFT = 0.001
"""The fastest drift that is not a jump: twice the rate at which Linux slews a clock."""


class ClockReading(msgspec.Struct, frozen=True):
    """Both clocks of a machine at one moment, in seconds."""

    monotonic: float
    unix: float


def read_clocks() -> ClockReading:
    """Return the clocks of this machine."""
    return ClockReading(time.monotonic(), time.time())


class ClockOffset(msgspec.Struct, frozen=True):
    """How far the other monotonic clock was ahead of ours at our time `at`.

    `epoch_s` is the other machine's Unix time at its monotonic time 0.
    """

    at: float
    at_least_s: float
    at_most_s: float
    epoch_s: float

    @property
    def error_s(self) -> float:
        """The uncertainty of the measurement."""
        return self.at_most_s - self.at_least_s

    def allows(self, offset_s: float) -> bool:
        """Return whether this can be the true offset."""
        return self.at_least_s <= offset_s <= self.at_most_s

    def jump_since(self, earlier: ClockOffset) -> float:
        """Return by how many seconds a clock has provably jumped, or 0."""
        ahead_s = self.at_least_s - earlier.at_most_s
        behind_s = earlier.at_least_s - self.at_most_s
        date_s = abs(self.epoch_s - earlier.epoch_s) - max(self.error_s, earlier.error_s)
        moved_s = max(ahead_s, behind_s, date_s)
        tolerance_s = MAX_STEP_S + MAX_DRIFT * (self.at - earlier.at)
        return moved_s if moved_s > tolerance_s else 0.0


class RemoteClock:
    """The clock of the machine on which a proxy runs. Until `follow`, that is this machine.

    Methods that measure raise the errors of the function that was passed to `follow`.
    """

    def __init__(self) -> None:
        self.offset_s = 0.0
        """How far the other monotonic clock is ahead of ours."""
        self._epoch_s = 0.0
        self._read: Callable[[], ClockReading] | None = None

    def follow(self, read: Callable[[], ClockReading]) -> ClockOffset:
        """Measure the clock that `read` reads, and convert its times from now on."""
        measured = _measure(read, FIRST_READINGS)
        self._read = read
        self.offset_s = 0.0 if measured.allows(0.0) else measured.at_most_s
        self._epoch_s = measured.epoch_s
        return measured

    def adjust(self) -> ClockOffset | None:
        """Correct for any drift or jump so far, and return the argument for `explain_jump`.

        Call this between experiments: times from before and after it may be out of order.
        """
        if self._read is None or not self.offset_s:
            return None
        measured = _measure(self._read, LATER_READINGS)
        self._epoch_s = measured.epoch_s
        return measured if measured.allows(self.offset_s) else self.follow(self._read)

    def explain_jump(self, since: ClockOffset | None) -> str:
        """Return a sentence if the clock has jumped since a call of `adjust`, otherwise ""."""
        if since is None or self._read is None:
            return ""
        jump_s = _measure(self._read, LATER_READINGS).jump_since(since)
        if not jump_s:
            return ""
        return f"the engine's clock jumped by {jump_s:.2f} s, as it does when a laptop sleeps"

    def from_monotonic(self, t: float) -> float:
        """Return our monotonic time for a monotonic time of the other machine."""
        return t - self.offset_s

    def from_unix(self, t: float) -> float:
        """Return our monotonic time for a past Unix time of the other machine."""
        epoch_s = self._epoch_s if self.offset_s else time.time() - time.monotonic()
        return min(self.from_monotonic(t - epoch_s), time.monotonic())

    def unix_now(self) -> float:
        """Return the other machine's current Unix time."""
        if not self.offset_s:
            return time.time()
        return time.monotonic() + self.offset_s + self._epoch_s


def _measure(read: Callable[[], ClockReading], count: int) -> ClockOffset:
    offsets = []
    for _ in range(count):
        before = time.monotonic()
        reading = read()
        after = time.monotonic()
        offsets.append(
            ClockOffset(
                at=after,
                at_least_s=reading.monotonic - after,
                at_most_s=reading.monotonic - before,
                epoch_s=reading.unix - reading.monotonic,
            )
        )
    return min(offsets, key=lambda offset: offset.error_s)
