"""Recorded traffic of a link: the original bytes, closed connections, and the changes made."""

from __future__ import annotations

from typing import Literal

import msgspec

from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

PassageKind = Literal["open", "data", "end", "gone"]


class TrafficEvent(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One thing that happened on a connection of an observed link.

    `open`: a client connected. `data`: these bytes arrived from the sender of `direction`.
    After them, `omitted` more bytes of the same message arrived, which were not recorded.
    If `omitted_rows` is not 0, these bytes are that many whole rows instead; see `sampling`.
    `end`: the sender of `direction` closed its half. `gone`: the connection is closed.
    `t` is CLOCK_MONOTONIC seconds of the proxy's machine;
    `connection` counts from 0 for each proxy.
    """

    seq: int
    t: float
    proxy: str
    connection: int
    event: PassageKind
    direction: Direction
    data: bytes = b""
    omitted: int = 0
    omitted_rows: int = 0

    def relative_to(self, start: float) -> TrafficEvent:
        """Return a copy whose time is seconds since `start`, rounded like those of a receipt."""
        return msgspec.structs.replace(self, t=round(self.t - start, 6))


class ObservedTraffic(msgspec.Struct, frozen=True):
    """The traffic of the observed links and the receipts of all toxics, oldest first."""

    passages: list[TrafficEvent]
    receipts: list[Receipt]
