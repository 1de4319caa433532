"""Numbered logs of receipts, events and traffic, which can be read from any number on."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable
from itertools import islice
from typing import ClassVar, Generic, TypeVar

import msgspec

from straybit_faults.traffic import PassageKind, TrafficEvent
from straybit_faults.wire import Direction

T = TypeVar("T")

MAX_TRAFFIC = 67_108_864
"""Maximum size of the traffic log in bytes.

A reader that falls further behind sees a gap in the numbers.
"""

OVERHEAD = 256
"""Memory in bytes that a passage needs in addition to its data."""


class Log(Generic[T]):
    """A log of records in order, numbered from 0."""

    most: ClassVar[int | None] = 65_536
    """Maximum number of records kept.

    A reader that falls further behind sees a gap in the numbers.
    """

    def __init__(self) -> None:
        self.records: deque[T] = deque(maxlen=self.most)
        self.next = 0

    def add(self, record: T) -> None:
        """Append a record; its number is `next`."""
        self.records.append(record)
        self.next += 1

    def since(self, seq: int) -> list[T]:
        """Return the records numbered `seq` and later, oldest first."""
        return [*islice(reversed(self.records), max(0, self.next - seq))][::-1]


class Event(msgspec.Struct, kw_only=True, omit_defaults=True):
    """One event; `event` is a past participle, or names a problem.

    The log sets its number and its time, in CLOCK_MONOTONIC seconds.
    """

    seq: int = -1
    t: float = -1.0
    event: str
    proxy: str | None = None
    toxic: str | None = None
    direction: str | None = None
    connection: int | None = None
    receipt: int | None = None
    reason: str | None = None


class EventLog(Log[Event]):
    """A log of events; every new event is passed to all `listeners`."""

    def __init__(self) -> None:
        super().__init__()
        self.listeners: list[Callable[[Event], None]] = []

    def add(self, event: Event) -> None:
        """Append an event."""
        event.seq, event.t = self.next, time.monotonic()
        super().add(event)
        for listener in self.listeners:
            listener(event)


class TrafficLog(Log[TrafficEvent]):
    """The passages that the toxic `observe` has recorded on all links, in order.

    GET /traffic reads them.
    """

    most = None  # limited by size in bytes instead

    def __init__(self) -> None:
        super().__init__()
        self.size = 0
        self._read = 0  # number of the first passage that nobody has read yet

    def record(
        self,
        proxy: str,
        connection: int,
        direction: Direction,
        event: PassageKind,
        data: bytes,
        omitted: int = 0,
        t: float | None = None,
        omitted_rows: int = 0,
    ) -> None:
        """Append an event at time `t` (default: now), and drop the oldest beyond the limit.

        Bytes that are not recorded are added to the previous passage if possible,
        so they take no memory.
        """
        if omitted and not data and self.next > self._read:
            last = self.records[-1]
            is_here = (last.proxy, last.connection, last.direction) == (
                proxy,
                connection,
                direction,
            )
            if is_here and last.omitted and bool(last.omitted_rows) == bool(omitted_rows):
                self.records[-1] = msgspec.structs.replace(
                    last,
                    omitted=last.omitted + omitted,
                    omitted_rows=last.omitted_rows + omitted_rows,
                )
                return
        self.add(
            TrafficEvent(
                seq=self.next,
                t=time.monotonic() if t is None else t,
                proxy=proxy,
                connection=connection,
                event=event,
                direction=direction,
                data=data,
                omitted=omitted,
                omitted_rows=omitted_rows,
            )
        )
        self.size += len(data) + OVERHEAD
        while self.size > MAX_TRAFFIC:
            self.size -= len(self.records.popleft().data) + OVERHEAD

    def since(self, seq: int) -> list[TrafficEvent]:
        """Return the passages numbered `seq` and later, oldest first.

        They don't change any more.
        """
        self._read = self.next
        return super().since(seq)
