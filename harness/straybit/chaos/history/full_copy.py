"""What `outrun_log` has done to a node, and what that node has logged about it."""

from __future__ import annotations

import msgspec

from straybit.chaos.durations import format_duration

OUTRUN = "outrun_log"
"""The method's name, which the facts about a store use like that of a fault."""


class LoggedLine(msgspec.Struct, frozen=True):
    """A part of a line in a node's output."""

    at: float
    text: str


class FullCopy(msgspec.Struct, kw_only=True):
    """A node whose peers had dropped the log that it lacks, by the time `ended`."""

    store: str
    node: str
    began: float
    ended: float
    filler_writes: int
    filler_bytes: int
    keys: tuple[str, ...]
    """Acknowledged writes of the workload that only a full copy can bring to the node."""
    receipt: LoggedLine | None = None
    """Where the node says that it has installed one."""
    refusal: LoggedLine | None = None
    """Where it says that it cannot catch up."""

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
    """Return words such as `32 extra writes (2.1 MB) in 1.4 s`."""
    megabytes = f" ({size / 1e6:.1f} MB)" if size else ""
    return f"{writes:,} extra writes{megabytes} in {format_duration(took_s)}"
