"""`slicer`: cuts data into pieces and sends them `delay` microseconds apart.

Each piece has `average_size` +/- `size_variation` bytes.
"""

from __future__ import annotations

from straybit_faults.toxics.base import Toxic
from straybit_faults.toxics.holding import HoldingStage


class _SlicerStage(HoldingStage["Slicer"]):
    def advance(self) -> float | None:
        while self.queue:
            size = self.toxic.size(self.line.random())
            self.hand_on(min(size, len(self.queue[0])))
            if self.toxic.delay > 0:
                return self.line.now() + self.toxic.delay / 1_000_000
        return None


class Slicer(Toxic, kw_only=True):
    """Sizes are clamped to an average of at least 1 and a smaller variation.

    Toxiproxy crashes on others.
    """

    stage = _SlicerStage
    average_size: int = 0
    size_variation: int = 0
    delay: int = 0

    def size(self, chance: float) -> int:
        """Return the size of the next piece in bytes, given a random number in [0, 1)."""
        average = max(1, self.average_size)
        variation = min(max(0, self.size_variation), average - 1)
        return average - variation + int(chance * (2 * variation + 1))
