"""`bandwidth`: lets `rate` kilobytes (of 1,000 bytes) per second through."""

from __future__ import annotations

from straybit_faults.toxics.base import Toxic
from straybit_faults.toxics.holding import HoldingStage

TICK_S = 0.01
"""Maximum duration of one portion of data, so that the flow is even."""


class _BandwidthStage(HoldingStage["Bandwidth"]):
    mark = 0.0  # when the byte at the head of the queue began to pass

    def take(self, data: bytes | bytearray | memoryview) -> None:
        if not self.queue:
            self.mark = max(self.mark, self.line.now())
        super().take(data)

    def update(self) -> None:
        self.mark = max(self.mark, self.line.now())
        super().update()

    def advance(self) -> float | None:
        rate = self.toxic.rate * 1000
        if rate <= 0:
            return None
        self.mark += self.hand_on(round((self.line.now() - self.mark) * rate)) / rate
        return (
            self.mark + min(len(self.queue[0]) / rate, max(TICK_S, 1 / rate))
            if self.queue
            else None
        )


class Bandwidth(Toxic, kw_only=True):
    """`rate` is in kilobytes per second; 0 or less lets nothing through."""

    stage = _BandwidthStage
    rate: int = 0
