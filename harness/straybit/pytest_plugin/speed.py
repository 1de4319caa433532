"""The speed at which the model of S3 runs in a session of pytest.

Only tests with a cluster import this module.
"""

from __future__ import annotations

from dataclasses import dataclass

import pytest

from straybit.chaos.slow_motion import MAX_FACTOR, choose_factor
from straybit.targets.announce import announce

AUTO = "auto"
MAX_FIXED_FACTOR = 32

_BY_BACKEND: pytest.StashKey[dict[str, ModelSpeed]] = pytest.StashKey()


@dataclass
class ModelSpeed:
    """How many times slower than normal the built-in model of S3 runs, to suit a busy machine.

    The model is never sped up again, since a machine that was busy tends to stay so.
    """

    factor: int
    is_fixed: bool = False

    def slow_down(self) -> bool:
        """Make the built-in model of an S3 service run at half its current speed, if possible.

        Return False if its speed is fixed, or is already the lowest.
        """
        if self.is_fixed or self.factor >= MAX_FACTOR:
            return False
        self.factor *= 2
        return True


def find_speed(config: pytest.Config, backend: str, wanted: str | int) -> ModelSpeed:
    """Return how many times slower than normal the built-in model of S3 should run in a test.

    `wanted` is the value of `straybit_slow_motion`.
    """
    text = str(wanted).strip().lower()
    if text != AUTO:
        return ModelSpeed(_parse_factor(text), is_fixed=True)
    speeds = config.stash.setdefault(_BY_BACKEND, {})
    if backend not in speeds:
        factor = 1 if backend == "sim" else choose_factor()  # virtual time waits for the machine
        if factor > 1:
            announce(
                f"The machine is busy, so the model runs in slow motion by {factor}. "
                "Its budgets are stretched to match."
            )
        speeds[backend] = ModelSpeed(factor)
    return speeds[backend]


def _parse_factor(text: str) -> int:
    digits = text.removesuffix("x").removesuffix(".0")
    if not (digits.isdecimal() and 1 <= int(digits) <= MAX_FIXED_FACTOR):
        pytest.fail(
            f"--straybit-slow-motion: {text!r} is neither {AUTO} "
            f"nor a whole number from 1 to {MAX_FIXED_FACTOR}",
            pytrace=False,
        )
    return int(digits)
