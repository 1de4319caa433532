"""What a gossip core asks of its caller: timers, and effects to carry out in order."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from itertools import count

import msgspec

from straybit_nodes.gossip.messages import Message

HERE = 0
"""The connection number of requests from this process; all others begin at 1."""


class Connect(msgspec.Struct, frozen=True, gc=False):
    """Connect to the gossip node at `address`; the new connection gets the number `id`."""

    id: int
    address: int


class Send(msgspec.Struct, frozen=True):
    """Send `message` on connection `id`, or answer a local request if `id` is `HERE`."""

    id: int
    message: Message


class Close(msgspec.Struct, frozen=True, gc=False):
    """Close connection `id` after sending all pending data, and ignore further input."""

    id: int


class Done(msgspec.Struct, frozen=True, gc=False):
    """Report the end of exchange `number` to its local requester, with the error if any."""

    number: int
    error: str | None


class Keep(msgspec.Struct, frozen=True, gc=False):
    """Store these values, so that they survive restarts and even SIGKILL.

    They are the generation of the member's own entry (0 before its first start),
    how often it has left,
    and the number of its heartbeats.
    """

    generation: int = 0
    left: int = 0
    heartbeats: int = 0


class WriteLog(msgspec.Struct, frozen=True):
    """Write one structured line to the log."""

    event: str
    fields: dict[str, object]


Effect = Connect | Send | Close | Done | Keep | WriteLog

LOGGED_MAX = 16
"""Maximum number of log lines for one message:
a flip damages one or two entries, an invalid sender thousands.
"""


class Outbox:
    """Effects in the order in which to carry them out.

    `detections` counts detections by defence.
    """

    def __init__(self) -> None:
        self.detections: Counter[str] = Counter()
        self._effects: list[Effect] = []
        self._numbers = count(1)

    def number(self) -> int:
        """Return a new number for a connection or a job."""
        return next(self._numbers)

    def add(self, effect: Effect) -> None:
        """Add an effect, to be carried out after all earlier ones."""
        self._effects.append(effect)

    def log(self, event: str, fields: dict[str, object]) -> None:
        """Write a structured line."""
        self._effects.append(WriteLog(event, fields))

    def refused(self, defence: str, sender: str, kind: str, crc: int, whys: Sequence[str]) -> None:
        """Count and log what a defence refused in one message.

        Only a few refusals get a line each; one more line counts the rest.
        """
        if not whys:
            return
        self.detections[defence] += len(whys)
        fields: dict[str, object] = {"defence": defence, "from": sender, "kind": kind, "crc": crc}
        for why in whys[:LOGGED_MAX]:
            self.log("refused", {**fields, "why": why})
        if more := len(whys[LOGGED_MAX:]):
            self.log("refused", {**fields, "why": f"{more} more in this message", "count": more})

    def drain(self) -> list[Effect]:
        """Return the effects to carry out now; empty until something else happens."""
        effects, self._effects = self._effects, []
        return effects


class Timers:
    """Actions that are due at certain times.

    Timers are never cancelled: each says whether it is still needed.
    """

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[[float], None], Callable[[], bool]]] = []
        self._order = count()

    def add(self, at: float, action: Callable[[float], None], needed: Callable[[], bool]) -> None:
        """Call `action` with the current time at `at`, if `needed` still returns True.

        Timers with equal times run in the order in which they were added.
        """
        heappush(self._heap, (at, next(self._order), action, needed))

    @property
    def next(self) -> float | None:
        """Return the time of the next timer that is needed, or None if there is none."""
        while self._heap:
            at, _, _, needed = self._heap[0]
            if needed():
                return at
            heappop(self._heap)
        return None

    def run(self, now: float) -> None:
        """Call the actions of all timers that are due."""
        while (at := self.next) is not None and at <= now:
            _, _, action, _ = heappop(self._heap)
            action(now)

    def clear(self) -> None:
        """Remove all timers."""
        self._heap.clear()
