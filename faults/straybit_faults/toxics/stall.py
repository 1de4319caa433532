"""`stall`: delays a message and everything behind it on its connection."""

from __future__ import annotations

from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.whole import Natural


class Stall(Interruption, kw_only=True, omit_defaults=True):
    """`delay` is in milliseconds. Removing the toxic does not shorten it."""

    delay: Natural = 0
