"""The base of toxics that change messages: how they are aimed, and which messages they change.

There are six ways to aim:
by stream offset (`connection`, `offset`),
by content (`text`, or `find` for any bytes; `ordinal`), in any protocol,
by the size of a read (`burst`, `ordinal`), whose middle byte is changed, in any protocol,
by message (`wire`, `message`, `identity`, `ordinal`, `field`; `every`, `count`, `once`, `until`),
by the place of a value (`wire`, `message`, `identity`, `path`, `ordinal`), only for `bitflip`,
or at random, at a rate (`rate`, `control_rate`, `seed`), by a hash of the message's identity.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Any

import msgspec

from straybit_faults.aim import check_aim, places_of
from straybit_faults.draw import Draw, draw
from straybit_faults.identity import matches
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.base import Armed, Toxic
from straybit_faults.values.places import ValueAim
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wires import find_wire

Natural = Annotated[int, msgspec.Meta(ge=0)]
Share = Annotated[float, msgspec.Meta(ge=0, le=1)]


class Change(msgspec.Struct, frozen=True):
    """A change to the byte at offset `at` of a field.

    The byte is set to `value` if there is one, and otherwise XORed with `mask`.
    """

    at: int
    mask: int = 0
    value: int | None = None


class Decision(msgspec.Struct, frozen=True):
    """The decision to act on a message.

    It has the message's ordinal, whether it is a control, and the random numbers to use.
    """

    ordinal: int
    control: bool
    draws: tuple[Draw, ...] = ()


class HeldMessage(msgspec.Struct, frozen=True):
    """A message that waits until `release` is called."""

    receipt: Receipt
    release: Callable[[], None]


class Content(Toxic, kw_only=True, omit_defaults=True):
    """A toxic's aim.

    `control` does everything except change the bytes; `until` is the first ordinal to skip.
    Toxics of one `group` count their messages together, on whichever proxies they are.
    `process` limits a toxic to the connections that this process group has opened.
    With `min_size`, only messages of at least that many bytes count.
    With `after`, a message only counts if the last other identity before it,
    in its direction of its connection, matches that pattern.
    """

    connection: Natural | None = None
    offset: Natural | None = None
    find: Annotated[bytes, msgspec.Meta(min_length=1)] | None = None
    text: Annotated[str, msgspec.Meta(min_length=1)] | None = None
    wire: str | None = None
    message: str | None = None
    identity: str | None = None
    ordinal: Natural | None = None
    field: str | None = None
    every: Annotated[int, msgspec.Meta(ge=1)] | None = None
    count: Natural | None = None
    once: bool = False
    until: Natural | None = None
    rate: Share | None = None
    control_rate: Share = 0.0
    seed: int = 0
    control: bool = False
    repair: bool = False
    group: str | None = None
    process: Natural | None = None
    min_size: Natural | None = None
    after: str | None = None
    burst: Annotated[int, msgspec.Meta(ge=1)] | None = None

    def check(self, direction: Direction) -> None:
        """Raise ValueError if the aim is incomplete or no message of the wire can match it."""
        if [self.offset, self.message, self.find, self.text, self.burst].count(None) != 4:
            raise ValueError(
                "aim by offset, by wire and message, by content, or by burst: "
                "exactly one of them is needed"
            )
        if self.message is None and self.process is not None:
            raise ValueError("process needs a wire and a message")
        if self.offset is not None and self.group is not None:
            raise ValueError("an offset belongs to one connection, so it cannot have a group")
        if self.message is None and self.min_size is not None:
            raise ValueError("min_size needs a wire and a message")
        if self.message is None and self.after is not None:
            raise ValueError("after needs a wire and a message")
        if self.searches:
            aim = next(name for name in ("find", "text", "burst") if getattr(self, name))
            forbid(self, aim, "connection", "wire", "identity", "field", "every", "until", "rate")
            return
        if self.offset is not None:
            forbid(self, "offset", "wire", "identity", "ordinal", "field", "every", "until", "rate")
            return
        forbid(self, "message", "connection")
        if self.wire is None:
            raise ValueError("aiming by message needs the name of its wire")
        check_aim(
            find_wire(self.wire),
            direction,
            self.message or "",
            identity=self.identity,
            field=self.field,
            bits=self.aimed,
            repair=self.repair,
        )
        if self.rate is not None:
            forbid(self, "rate", "ordinal", "every")
        elif self.control_rate:
            raise ValueError("control_rate needs a rate as well")
        if self.until is not None and self.until <= (self.ordinal or 0):
            raise ValueError(f"until {self.until} leaves no message: ordinals count from 0")

    @property
    def content(self) -> bytes:
        """Return the bytes that the toxic searches for; none if it is aimed in another way."""
        return self.find or (self.text or "").encode()

    @property
    def searches(self) -> bool:
        """Return whether the toxic looks for its place in all bytes that pass."""
        return bool(self.content or self.burst)

    def places_in(self, data: bytes) -> Iterable[range]:
        """Return the offsets in one read that a searching toxic could change."""
        if self.burst is None:
            return (range(at, at + len(self.content)) for at in places_of(self.content, data))
        middle = len(data) // 2
        return [range(middle, middle + 1)] if len(data) >= self.burst else []

    def copied_id(self, found: bytes) -> bytes:
        """Return the start of the bytes that were found, if its copies are to be changed, too."""
        return b""

    @property
    def value_aim(self) -> ValueAim | None:
        """Return the decoded values that the toxic is aimed at, if any."""
        return None

    @property
    def is_about_bytes(self) -> bool:
        """Return whether the toxic is aimed at bytes of the stream, regardless of messages."""
        return self.message is None

    @property
    def needs_identity(self) -> bool:
        """Return whether the aim depends on the identities of messages."""
        return self.identity is not None or self.after is not None

    @property
    def aimed(self) -> list[int]:
        """Return the bits of the field that the client specified."""
        return []

    def skips(self, message: Message) -> bool:
        """Return whether a message does not count, although it has the right kind."""
        return False

    def spares_connection(self, number: int) -> bool:
        """Return whether no message of a connection counts; older ones have negative numbers."""
        return False

    def wants(self, state: dict[str, Any], decision: Decision | None, connection: int) -> bool:
        """Return whether the toxic needs a message.

        `decision` is None if the message was not selected.
        """
        return decision is not None

    def target(self, message: Message) -> Field | None:
        """Return the field of `message` that the toxic names, or None."""
        return message.field(self.field) if self.field is not None else None

    def fits(self, message: Message) -> bool:
        """Return whether a randomly chosen message can be changed.

        Any other passes without being reported.
        """
        return self.field is None or self.target(message) is not None

    def pick(self, message: Message, draws: Sequence[Draw]) -> tuple[Field, list[Change] | None]:
        """Return the field and its changes.

        The changes are None if the field's length must be known first.
        Raises ValueError.
        """
        field = self.target(message)
        if field is None:
            raise ValueError(f"{message.kind} has no field {self.field}")
        return field, None

    def ordinal_of(self, matcher: Matcher, decision: Decision, field: str) -> int:
        """Return the ordinal that identifies the message in a flip id that names `field`."""
        owner, dot, _ = field.partition(".")
        drawn = self.field is None and bool(dot) and owner in matcher.carried
        return matcher.carried[owner] - 1 if drawn else decision.ordinal

    def changes(self, field: Field, draws: Sequence[Draw]) -> list[Change]:
        """Return the changes to `field`, whose length may be None.

        Raises ValueError if it has no such bit.
        """
        raise NotImplementedError  # implemented by each toxic; a Struct cannot also be an ABC

    @property
    def draws_place(self) -> bool:
        """Return whether the position is random.

        Choosing one requires the length of the field or of its first part.
        """
        return not self.aimed

    @property
    def drawn(self) -> int:
        """Return how many random numbers the toxic needs for one message."""
        return 1


@dataclass(eq=False)
class Matcher(Armed[Any]):
    """An active content toxic.

    It counts messages across all connections, and selects those that match its aim.
    """

    taken: int = field(default=0, init=False)
    carried: Counter[str] = field(default_factory=Counter, init=False)
    """Number of messages with an entry of each owner, counted if the field is chosen at random."""
    state: dict[str, Any] = field(default_factory=dict, init=False)
    """Data that a toxic acting on whole messages keeps between messages."""
    holds: dict[int, HeldMessage] = field(default_factory=dict, init=False)
    """The messages that the toxic `hold` has not released yet, by the number of their receipt."""
    fellows: Sequence[Matcher] = field(default=(), init=False)
    """All toxics of its group, including this one."""
    caller_of: Callable[[int], int | None] = field(
        default_factory=lambda: lambda _: None, init=False
    )
    """Returns the process group that opened the connection with a number,
    if the toxic has a group or a process.
    """

    def __post_init__(self) -> None:
        self.matched = None if self.attributes.offset is not None else 0

    @property
    def seen(self) -> int:
        """Return how many matching messages were counted so far."""
        return self.matched or 0

    def consider(self, message: Message, connection: int) -> Decision | None:
        """Return a decision if the toxic is to act on the message, otherwise None."""
        toxic: Content = self.attributes
        if not self.counts(message, connection):
            return None
        ordinal, fellows = self.matched or 0, self.fellows or (self,)
        for one in fellows:
            one.matched = ordinal + 1
        if toxic.field is None and message.sender is not None:
            self.carried.update(
                {field.name.partition(".")[0] for field in message.fields if "." in field.name}
            )
        is_early = ordinal < (toxic.ordinal or 0)  # a toxic with a rate has no ordinal
        if is_early or self._is_spent(ordinal):
            return None
        decision = self._decide(toxic, message, ordinal, connection)
        for one in fellows:
            one.taken += decision is not None
        return decision

    def counts(self, message: Message, connection: int) -> bool:
        """Return whether a message counts.

        It does if it has the right kind and, where the aim names them,
        the identity, the owner's entry and the process.
        """
        toxic: Content = self.attributes
        if message.kind != toxic.message or toxic.skips(message):
            return False
        if toxic.spares_connection(connection):
            return False
        if message.sender is not None and not _carries(toxic, message):
            return False
        if toxic.identity is not None and not matches(toxic.identity, message.identity or ""):
            return False
        return toxic.process is None or self.caller_of(connection + self.since) == toxic.process

    def add_seen(self, count: int) -> None:
        """Count matching messages, for all toxics of the group."""
        seen = self.seen + count
        for one in self.fellows or (self,):
            one.matched = seen

    def count_spared(self) -> int:
        """Return how many of the next matching messages are certain not to be selected."""
        toxic: Content = self.attributes
        if self._is_spent(self.seen):
            return sys.maxsize
        return max(0, (toxic.ordinal or 0) - self.seen) if toxic.rate is None else 0

    def _is_spent(self, ordinal: int) -> bool:
        """Return whether the toxic selects no message from this ordinal on."""
        toxic: Content = self.attributes
        return self.taken >= _limit(toxic) or (toxic.until is not None and ordinal >= toxic.until)

    def look(self, data: bytes, known: int) -> range | None:
        """Count the occurrences of the content in `data`.

        Return the offsets of the one to change, if it is there.
        Places within the first `known` bytes were counted before.
        """
        toxic: Content = self.attributes
        for place in toxic.places_in(data):
            if place.stop > known:
                ordinal = self.seen
                self.add_seen(1)
                if ordinal == (toxic.ordinal or 0):
                    return place
        return None

    def _decide(
        self, toxic: Content, message: Message, ordinal: int, connection: int
    ) -> Decision | None:
        identity = message.identity or f"{self.proxy}/{connection}/{ordinal}"
        if toxic.rate is None:
            start = toxic.ordinal or 0
            if (ordinal - start) % (toxic.every or 1):
                return None
            return Decision(ordinal, toxic.control, self._draws(toxic, identity))
        if not toxic.fits(message):
            return None
        draws = self._draws(toxic, identity)
        verdict = draws[0].verdict(toxic.rate, toxic.control_rate)
        return (
            None
            if verdict == "pass"
            else Decision(ordinal, toxic.control or verdict == "control", draws)
        )

    def _draws(self, toxic: Content, identity: str) -> tuple[Draw, ...]:
        names = (f"{identity}/{index}" if index else identity for index in range(toxic.drawn))
        return tuple(draw(toxic.seed, self.direction, name) for name in names)


def _carries(toxic: Content, message: Message) -> bool:
    names_owner = toxic.field is not None and "." in toxic.field
    return not names_owner or toxic.target(message) is not None


def _limit(toxic: Content) -> float:
    if toxic.once:
        return 1
    if toxic.count is not None:
        return toxic.count
    return 1 if toxic.rate is None and toxic.every is None else float("inf")


def forbid(toxic: Content, aim: str, *names: str) -> None:
    """Raise ValueError if any of the attributes `names` is set: `aim` would override it."""
    for name in names:
        if getattr(toxic, name) is not None:
            raise ValueError(
                f"{aim} and {name} belong to different ways to aim: leave one of them out"
            )
