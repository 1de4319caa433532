"""The data that an original has only in memory, and so its copy lacks. This module does no I/O."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.reading import Reading


@dataclass(frozen=True)
class VolatileData:
    """The datasets that a crash empties, as the original has them, and its `other` datasets."""

    readings: Sequence[tuple[Dataset, Reading]] = ()
    other: Sequence[Dataset] = ()
    why_unread: str = ""


@dataclass(frozen=True, kw_only=True)
class Outage:
    """The time from the exit of a node to its next start."""

    was_killed: bool
    began: float
    ended: float = math.inf


def would_be_lost(reading: Reading, outages: Mapping[str, Outage]) -> bool:
    """Return whether these outages are as bad for a dataset as the crash that a copy stands for.

    They are not if a node with the data has kept running, or has saved it at a clean stop.
    """
    if not (reading.holders and reading.holders.issubset(outages)):
        return False
    own = [outages[node] for node in reading.holders]
    were_all_down = max(one.began for one in own) < min(one.ended for one in own)
    copies = (copy for parts in reading.parts.values() for copy in parts.values())
    needs_crash = any(copy.survives_clean_stop for copy in copies)
    return were_all_down and (all(one.was_killed for one in own) or not needs_crash)
