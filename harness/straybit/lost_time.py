"""The time that a busy machine takes from a system."""

from __future__ import annotations

import msgspec

MAX_LOST_SHARE = 0.75
"""The largest share of its time that a system loses to other programs. It still gets its turn."""
OVERLOAD_SHARE = 0.5
"""The share of its time that a system loses on an overloaded machine, even to its own work."""


class LostTime(msgspec.Struct, frozen=True):
    """A period on the monotonic clock in which a system lost this `share` of its time.

    The share is 1 for a stall.
    """

    began: float
    ended: float
    share: float
