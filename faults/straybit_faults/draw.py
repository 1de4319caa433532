"""Deterministic random numbers about a message, computed from a seed and the message's identity.

A draw is a hash of (seed, direction, identity),
so neither chunking nor scheduling can change it,
and anyone who knows the identities can compute the plan in advance.
"""

from __future__ import annotations

import hashlib
import struct
from typing import Literal

import msgspec

from straybit_faults.wire import Direction

Verdict = Literal["hit", "control", "pass"]

_SPAN = 1 << 64


class Draw(msgspec.Struct, frozen=True):
    """Independent, uniformly distributed 64-bit numbers for one message.

    Each method uses a different one.
    """

    chance: int
    place: int
    value: int

    def verdict(self, rate: float, control_rate: float = 0.0) -> Verdict:
        """Return `hit`, `control` or `pass` at random.

        `rate` is the probability of `hit`, and `control_rate` that of `control`.
        """
        chance = self.chance / _SPAN
        if chance < rate:
            return "hit"
        return "control" if chance < rate + control_rate else "pass"

    def byte(self, length: int) -> int:
        """Return an offset in 0..length-1. Raises ValueError for an empty field."""
        if length < 1:
            raise ValueError("an empty field has no byte to draw")
        return self.place % length

    def mask(self) -> int:
        """Return an XOR mask in 1..255, which always changes the value."""
        return 1 + self.value % 255

    def bit(self) -> int:
        """Return a bit in 0..7."""
        return self.value % 8


def draw(seed: int, direction: Direction, identity: str) -> Draw:
    """Return the random numbers for the message called `identity` that travels in `direction`."""
    text = f"{seed}/{direction}/{identity}"
    return Draw(*struct.unpack(">3Q", hashlib.blake2b(text.encode(), digest_size=24).digest()))
