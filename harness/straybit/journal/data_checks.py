"""What the workload did in one trial or timed recovery, in a size that no long test exceeds."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class WriteFate(StrEnum):
    """What became of a write. A later member is worse."""

    ACKNOWLEDGED = "acknowledged"
    FAILED = "failed"
    """It was refused, or got no answer."""
    LOST = "lost"
    """It was acknowledged, and then missing or changed."""


class PromiseVerdict(StrEnum):
    """What a trial says about a promise that only some stores make."""

    HELD = "held"
    BROKEN = "broken"
    UNCHECKED = "not checked"


class WriteRun(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which writes began, with the worst fate among them."""

    fate: WriteFate
    at_s: float
    took_s: float


class WriteLane(msgspec.Struct, frozen=True, kw_only=True):
    """The writes through one node. `acknowledged` includes those that were `lost`."""

    node: str
    acknowledged: int
    failed: int
    lost: int
    runs: tuple[WriteRun, ...]


class DataCheck(msgspec.Struct, frozen=True, kw_only=True):
    """`summary` says what was checked. `intact` writes were read back after the recovery.

    `repeated` is the number of those that an earlier check of the run has counted, too.
    `was_outage` means that every write during the faults has failed.
    """

    summary: str
    intact: int = 0
    lanes: tuple[WriteLane, ...] = ()
    repeated: int = 0
    was_outage: bool = False

    @property
    def was_read(self) -> bool:
        """Whether any write was found to be intact or lost."""
        return bool(self.intact) or any(lane.lost for lane in self.lanes)
