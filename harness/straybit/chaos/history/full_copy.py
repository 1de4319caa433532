"""Records of how `outrun_log` forced a node to need a full copy, and what the node logged."""

from __future__ import annotations

import msgspec

from straybit.chaos.durations import format_duration

OUTRUN = "outrun_log"
"""The name of `outrun_log`, which the facts about a store use like the name of a fault."""


class LoggedLine(msgspec.Struct, frozen=True):
    """An excerpt of a line in a node's log, with its time."""

    at: float
    text: str


class FullCopy(msgspec.Struct, kw_only=True):
    """The record of a replica that was made to need a full resync from its peers.

    The peers have dropped the part of their replication log that it lacks.
    """

    store: str
    node: str
    began: float
    ended: float
    filler_writes: int
    filler_bytes: int
    keys: tuple[str, ...]
    """Acknowledged writes of the workload that only a full copy can bring to the node."""
    receipt: LoggedLine | None = None
    """The log line in which the node reports that it has installed a full copy."""
    refusal: LoggedLine | None = None
    """The log line in which the node reports that it cannot catch up."""

    def __str__(self) -> str:
        filler = describe_filler(self.filler_writes, self.filler_bytes, self.ended - self.began)
        if self.receipt:
            sequel = f'{self.node} got a full copy: "{self.receipt.text}"'
        elif self.refusal:
            sequel = f'{self.node} could not catch up: "{self.refusal.text}"'
        else:
            sequel = f"{self.node} reported no full copy"
        return f"{filler} outran the log, and {sequel}"


def describe_filler(writes: int, size: int, took_s: float) -> str:
    """Describe the extra writes that were sent to make a replication log grow.

    An example is `32 extra writes (2.1 MB) in 1.4 s`.
    """
    megabytes = f" ({size / 1e6:.1f} MB)" if size else ""
    return f"{writes:,} extra writes{megabytes} in {format_duration(took_s)}"
