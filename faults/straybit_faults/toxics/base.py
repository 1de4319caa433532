"""The two parts of a toxic.

A record holds its attributes, and a stage acts on one direction of a connection.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Network, ip_address
from itertools import pairwise
from math import inf
from typing import Any, ClassVar, Generic, Protocol, TypeVar

import msgspec

from straybit_faults.wire import Direction


class Timer(Protocol):
    """A callback that is scheduled for a certain time."""

    def cancel(self) -> None:
        """Cancel the callback; has no effect after it has run."""


class Next(Protocol):
    """The receiver of a stage's output: the next stage, or the socket at the end of the chain."""

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Take bytes; a memoryview is only valid during the call."""

    def end(self) -> None:
        """Handle the end of the stream: the sender has closed its half."""


class LineClock(Protocol):
    """The clock and timers of a connection."""

    def now(self) -> float:
        """Return CLOCK_MONOTONIC seconds."""

    def at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call `callback` at `when`."""

    def later(self, callback: Callable[[], None]) -> None:
        """Call `callback` soon, unless the connection is closed by then."""


class ToxicLine(LineClock, Protocol):
    """One direction of one connection, as a stage sees it."""

    held: int
    """Number of bytes held in all stages; reading stops above `room`."""

    closing: bool
    """Whether to close the connection as soon as the receiver was told
    that this direction has ended.
    """

    @property
    def number(self) -> int:
        """Return the connection's number within its proxy, from 0."""

    def random(self) -> float:
        """Return a random number in [0, 1) from the server's generator."""

    def resume(self) -> None:
        """Resume reading after a stage has released bytes."""

    def reset(self) -> None:
        """Close the whole connection with RST to both ends."""

    def bulk(self, count: int) -> list[tuple[int, int, int]]:
        """Return which of the last `count` forwarded bytes are bulk; see `Bulk.take`."""

    def log(self) -> Callable[..., None]:
        """Return a function that adds passages to the traffic log."""


T = TypeVar("T", bound="Toxic")


@dataclass(eq=False)
class Armed(Generic[T]):
    """A toxic that is active on a proxy: its name, its attributes, and where and how often it acts.

    A change of its attributes replaces it by a new record.
    `since` is the number of the first connection that was opened after the toxic was added.
    `matched` counts the messages that match its aim, changed or not;
    None if it is not aimed at messages.
    `source` limits it to clients from an address or network,
    `connections` to certain numbers, counted from `since`.
    """

    proxy: str
    name: str
    kind: str
    direction: Direction
    attributes: T
    toxicity: float = 1.0
    since: int = 0
    source: IPv4Network | IPv6Network | None = None
    connections: frozenset[int] | None = None
    lease_s: float | None = None
    expires: float = inf
    """When the toxic is removed, unless it is updated before."""
    matched: int | None = None
    unread: Counter[str] = field(default_factory=Counter, init=False)
    """The reasons why it may not have found its message on connections that are closed,
    and how many there were.
    """
    stream: str = ""
    """The direction as the client wrote it, repeated in the API's answers.

    Empty if no client set it.
    """
    flip: str = ""
    """The flip id that the client gave it, for its receipts."""
    on_data: Callable[[float], None] | None = None
    """To be called with the time at which the first bytes reach the toxic; None after that."""

    def concerns(self, number: int, source: str) -> bool:
        """Return whether the toxic applies to connection `number` from the address `source`."""
        if self.connections is not None and number - self.since not in self.connections:
            return False
        return self.source is None or ip_address(source) in self.source


class Stage(Generic[T]):
    """One toxic in one direction of one connection.

    The base class passes everything on; the stage of each toxic overrides what it needs.
    """

    room: ClassVar[int] = 65_536
    """Bytes that may be held in this direction before reading from the sender stops."""

    observes: ClassVar[bool] = False
    """Whether the stage comes before content toxics,
    and so receives the bytes as they were sent.
    """

    timer: Timer | None = None

    def __init__(self, armed: Armed[T], line: ToxicLine) -> None:
        self.armed = armed
        self.line = line
        self.next: Next

    @property
    def toxic(self) -> T:
        """Return the current attributes; updates take effect on live connections."""
        return self.armed.attributes

    @property
    def samples(self) -> bool:
        """Return whether the stage observes, and needs only a sample of the rows of a result."""
        return False

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Report the first bytes, and `take` all."""
        if self.armed.on_data is not None:
            self.armed.on_data(self.line.now())
        self.take(data)

    def take(self, data: bytes | bytearray | memoryview) -> None:
        """Handle bytes; copy any that are not passed on during the call."""
        self.next.push(data)

    def end(self) -> None:
        """Handle the end of the stream: the sender has closed its half."""
        self.next.end()

    def finish(self) -> None:
        """End the stream and close the connection once everything before has been sent."""
        self.line.closing = True
        self.next.end()

    def update(self) -> None:
        """Handle changed attributes."""

    def release(self) -> None:
        """Pass on everything that is held back, because the toxic was removed."""

    def wait(self, seconds: float, callback: Callable[[], None]) -> None:
        """Call `callback` after `seconds`, unless `drop` is called first."""
        self.timer = self.line.at(self.line.now() + max(0.0, seconds), callback)

    def drop(self) -> None:
        """Cancel the timer, because the connection is closed."""
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None


class ChainEditor(Protocol):
    """The editor of messages, as a chain of stages sees it."""

    @property
    def inserter(self) -> object | None:
        """Return the part that puts errors into the replies, if a toxic needs one."""


def renew_chain(
    line: Next,
    stages: Iterable[Stage[Any]],
    toxics: Iterable[Armed[Any]],
    editor: ChainEditor | None,
) -> tuple[list[Stage[Any]], Any]:
    """Replace the `stages` before the end of `line` by those of `toxics`.

    Return them, and the first part of the chain.
    A stage whose toxic was removed releases its data.
    Bytes pass the editor's `inserter` if it has one, observers, the editor, and all other stages.
    """
    armed = {one.name: one for one in toxics}
    there = {stage.armed.name: stage for stage in stages}
    for name, stage in there.items():
        if name not in armed:
            stage.release()
        elif stage.armed is not armed[name]:
            stage.armed = armed[name]
            stage.update()
    renewed = [there.get(name) or one.attributes.stage(one, line) for name, one in armed.items()]
    observers = [stage for stage in renewed if stage.observes]
    others = [stage for stage in renewed if not stage.observes]
    chain: list[Any] = [*observers, *([editor] if editor is not None else ()), *others, line]
    if editor is not None and editor.inserter is not None:
        chain.insert(0, editor.inserter)
    for part, following in pairwise(chain):
        part.next = following
    return renewed, chain[0]


class Toxic(msgspec.Struct, kw_only=True):
    """Attributes of a toxic, checked when it is created, and the stage that acts on them."""

    stage: ClassVar[type[Stage[Any]]] = Stage

    def check(self, direction: Direction) -> None:
        """Raise ValueError if the attributes conflict or can never apply in `direction`."""

    def to_dict(self) -> dict[str, Any]:
        """Return the attributes that are set, as the API lists them."""
        return {key: value for key, value in msgspec.to_builtins(self).items() if value is not None}
