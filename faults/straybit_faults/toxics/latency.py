"""`latency`: delays data by `latency` +/- `jitter` milliseconds.

Bandwidth and order are unchanged.
"""

from __future__ import annotations

from collections import deque

from straybit_faults.toxics.base import Armed, Toxic, ToxicLine
from straybit_faults.toxics.holding import HoldingStage


class _LatencyStage(HoldingStage["Latency"]):
    room = 33_554_432  # bandwidth x delay: 3 s at 10 MB/s, as much as Toxiproxy's 1,024 chunks

    def __init__(self, armed: Armed[Latency], line: ToxicLine) -> None:
        super().__init__(armed, line)
        self.arrivals: deque[tuple[float, float]] = (
            deque()
        )  # time and random number of each piece in the queue
        self.last = 0.0  # when the last byte was passed on; the order is kept despite jitter

    def take(self, data: bytes | bytearray | memoryview) -> None:
        self.arrivals.append((self.line.now(), self.line.random() if self.toxic.jitter else 0.5))
        super().take(data)

    def advance(self) -> float | None:
        now = self.line.now()
        while self.queue:
            arrived, chance = self.arrivals[0]
            due = max(self.last, arrived + self.toxic.delay_s(chance))
            if due > now:
                return due
            self.last = due
            self.arrivals.popleft()
            self.hand_on(len(self.queue[0]))
        return None


class Latency(Toxic, kw_only=True):
    """Both are in milliseconds; a sum below 0 counts as 0.

    The end of the stream is not delayed further.
    """

    stage = _LatencyStage
    latency: int = 0
    jitter: int = 0

    def delay_s(self, chance: float) -> float:
        """Return the delay in seconds, given a random number in [0, 1)."""
        return max(0.0, self.latency + self.jitter * (2 * chance - 1)) / 1000
