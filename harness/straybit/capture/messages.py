"""Convert the bytes that passed a link into messages; pure.

The proxy's own `Reader` splits the bytes, each stream once.
The proxy passes on bytes and not its messages, because
it locates fields only in a message that a toxic aims at:
doing so for all would slow down the link that is measured.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from typing import Literal

import msgspec

from straybit_faults.about import WholeMessage
from straybit_faults.proxy.reader import Reader as WireReader
from straybit_faults.proxy.reader import UnreadableError
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction, Field, Message, Part
from straybit_faults.wires import find_wire, recognise_wire


class CapturedMessage(WholeMessage, frozen=True, kw_only=True):
    """One message as its sender sent it.

    `turn` is the number of earlier messages on the connection, in both directions.
    `error` is the code of an error, if the wire's parser has found one.
    `offset` is the place of the first byte among all that the sender sent on the connection.
    """

    link: str
    wire: str
    connection: int
    at: float = 0.0
    turn: int = 0
    error: str = ""
    offset: int = 0

    def field(self, name: str) -> Field | None:
        """Return the first field with this name."""
        return next((field for field in self.fields if field.name == name), None)

    def size_of(self, field: Field) -> int:
        """Return the size of a field in bytes.

        One without a length extends to the end of the message.
        """
        return len(self.data) - field.at if field.length is None else field.length


class Closed(msgspec.Struct, frozen=True):
    """The end of a connection.

    `by` says who closed it first, or `reset` if nobody closed it properly.
    """

    link: str
    connection: int
    by: Literal["client", "server", "reset"]


class Capture(msgspec.Struct, frozen=True):
    """What the links carried while a test function, or a command, ran."""

    messages: tuple[CapturedMessage, ...] = ()
    closed: tuple[Closed, ...] = ()


class TrafficReader:
    """Follows every connection of every link. Pass it all passages, in order.

    `wires` names the protocols of links; others are recognised by their first bytes.
    With `brief`, further rows of an answer that only explores the server may have no fields:
    dumps read thousands.
    """

    def __init__(self, wires: Mapping[str, str] = {}, *, brief: bool = False) -> None:
        self._brief = brief
        self._wires = wires
        self._connections: dict[tuple[str, int], _Connection] = {}

    def read(self, passages: Iterable[TrafficEvent], *, since: float = 0.0) -> Capture:
        """Return the messages that began at `since` (CLOCK_MONOTONIC seconds) or later,
        and closed connections.
        """
        messages: list[CapturedMessage] = []
        closed: list[Closed] = []
        passages = [*passages]
        recent = {
            (one.proxy, one.connection)
            for one in passages
            if one.event == "data" and one.t >= since
        }
        over = {(one.proxy, one.connection) for one in passages if one.event == "gone"} - recent
        for passage in passages:
            key = (passage.proxy, passage.connection)
            if key not in self._connections:
                self._connections[key] = _Connection(
                    *key, self._wires.get(passage.proxy), self._brief
                )
            connection = self._connections[key]
            match passage.event:
                case "data" if (
                    key not in over
                ):  # reading these would take as long as reading those that count
                    connection.feed(passage)
                case "end" | "gone" if not connection.has_ended:
                    connection.has_ended = True
                    if passage.t >= since:
                        closed.append(Closed(*key, _closer(passage)))
            messages += connection.take(whole=passage.event != "gone")
            if passage.event == "gone":
                del self._connections[key]
        for connection in self._connections.values():
            messages += connection.take(whole=False)
        kept = sorted(
            (message for message in messages if message.at >= since), key=lambda message: message.at
        )
        return Capture(tuple(kept), tuple(closed))


def _closer(passage: TrafficEvent) -> Literal["client", "server", "reset"]:
    if passage.event == "gone":
        return "reset"
    return "client" if passage.direction is Direction.UP else "server"


class _Connection(msgspec.Struct):
    """Both directions of a connection.

    The first bytes, from either side, decide which wire reads them.
    """

    link: str
    number: int
    wire: str | None
    brief: bool
    has_ended: bool = False
    turns: int = 0
    ways: dict[Direction, _OneWay] = {}

    def feed(self, passage: TrafficEvent) -> None:
        if not self.ways:
            texts = (
                (passage.data, b"") if passage.direction is Direction.UP else (b"", passage.data)
            )
            wire = find_wire(self.wire or recognise_wire(*texts) or "turns")
            conversation = wire.open()
            for direction, parser in (
                (Direction.UP, conversation.up),
                (Direction.DOWN, conversation.down),
            ):
                self.ways[direction] = _OneWay(self, direction, WireReader(wire, parser, 0))
        self.ways[passage.direction].feed(passage.data, passage.t, passage.omitted)

    def take(self, *, whole: bool) -> list[CapturedMessage]:
        """Remove and return the messages of both directions; see `_OneWay.take`."""
        return [message for way in self.ways.values() for message in way.take(whole=whole)]


class _Begun(msgspec.Struct):
    """A message from stream offset `start` to `end`, which is None while it is unknown.

    An open one has `parts`.
    """

    message: Message
    start: int
    end: int | None
    turn: int
    parts: list[Part] = []


class _OneWay:
    """One direction: bytes of messages that are not complete yet."""

    def __init__(self, connection: _Connection, direction: Direction, reader: WireReader) -> None:
        self.connection = connection
        self.direction = direction
        self.reader = reader
        self.is_lost = False
        self.setup: tuple[str, str | None] | None = (
            None  # kind and identity of the last reply, if it is set-up
        )
        self.data = bytearray()
        self.base = 0  # stream offset of the first byte in `data`
        self.gaps: deque[tuple[int, int]] = (
            deque()
        )  # where bytes are missing in `data`, and how many
        self.missing = 0  # their number
        self.times: deque[tuple[int, float]] = deque()  # where each passage began, and when
        self.begun: deque[_Begun] = deque()

    @property
    def have(self) -> int:
        """The stream offset of the next byte."""
        return self.base + len(self.data) + self.missing

    def feed(self, data: bytes, t: float, omitted: int) -> None:
        """Take the next bytes, and the number of those that follow
        in the same message and were not recorded.
        """
        if self.is_lost:
            return
        self.times.append((self.have, t))
        self.data += data
        try:
            for start, event in self.reader.feed(memoryview(data)):
                self._note(start, event)
        except UnreadableError:
            self.is_lost = True
            self._end(self.reader.at)
        if omitted and not self.is_lost:
            self.reader.skip(omitted)
            self.gaps.append((self.have, omitted))
            self.missing += omitted

    def _note(self, start: int, event: Message | Part) -> None:
        if isinstance(event, Message):
            end = None if event.open or event.size is None else start + event.size
            self.begun.append(_Begun(event, start, end, self.connection.turns))
            self.connection.turns += 1
        elif self.begun:
            self.begun[-1].parts.append(event)
            if event.last:
                self._end(start + event.size)

    def _end(self, at: int) -> None:
        """End the last message here, if it has no end yet."""
        if self.begun and self.begun[-1].end is None:
            self.begun[-1].end = at

    def take(self, *, whole: bool) -> list[CapturedMessage]:
        """Remove and return messages.

        Unless `whole`, include what has arrived of a last one without a known end.
        """
        taken = []
        have = self.have
        while self.begun:
            end = self.begun[0].end
            if (end is None and whole) or (end is not None and end > have):
                break
            taken.append(self._cut_out(self.begun.popleft(), have if end is None else end))
        if not self.begun:
            self._forget(have if self.is_lost else min(have, self.reader.at))
        return taken

    def _cut_out(self, begun: _Begun, end: int) -> CapturedMessage:
        start, message = begun.start, begun.message
        self._forget(start)
        known = min(end, self.gaps[0][0]) if self.gaps else end
        data = _join_parts(bytes(self.data[: known - start]), message, begun.parts)
        while len(self.times) > 1 and self.times[1][0] <= start:
            self.times.popleft()
        self._forget(end)
        is_more = (message.kind, message.identity) == self.setup and not isinstance(
            message.layout, tuple
        )
        fields = () if is_more else message.fields
        sent = CapturedMessage(
            link=self.connection.link,
            wire=self.reader.wire.name,
            direction=self.direction,
            connection=self.connection.number,
            kind=message.kind,
            identity=message.identity or message.kind,
            data=data,
            fields=fields if known == end else tuple(_clip_fields(fields, len(data))),
            at=self.times[0][1],
            turn=begun.turn,
            error=message.error,
            offset=start,
        )
        if self.connection.brief and self.direction is Direction.DOWN and not is_more:
            self.setup = (
                (message.kind, message.identity) if message.identity and is_setup(sent) else None
            )
        return sent

    def _forget(self, offset: int) -> None:
        """Drop bytes before `offset`."""
        while self.gaps and self.gaps[0][0] < offset:
            at, count = self.gaps.popleft()
            del self.data[: at - self.base]
            self.base = at + count
            self.missing -= count
        if offset > self.base:
            del self.data[: offset - self.base]
            self.base = offset


def _clip_fields(fields: Iterable[Field], size: int) -> Iterator[Field]:
    """Yield the fields that begin in the first `size` bytes of a message,
    without what lies beyond.
    """
    for field in fields:
        if field.at < size:
            length = None if field.length is None else min(field.length, size - field.at)
            yield msgspec.structs.replace(field, length=length)


def _join_parts(data: bytes, message: Message, parts: Iterable[Part]) -> bytes:
    """Return the message without the separators between the parts of an open field,
    such as the sizes of chunks.
    """
    if not message.open:
        return data
    at = message.size or 0
    joined = bytearray(data[:at])
    for part in parts:
        joined += data[at + part.at : at + part.at + part.length]
        at += part.size
    return bytes(joined)


def is_setup(sent: CapturedMessage) -> bool:
    """Return whether the message only sets up a connection."""
    names = _setup_names(sent.wire)
    is_named = sent.kind.upper() in names or sent.identity.partition(" ")[0].upper() in names
    return is_named or about_wire(sent.wire).is_setup(sent)


@cache
def _setup_names(wire: str) -> frozenset[str]:
    setup: frozenset[str] = getattr(find_wire(wire), "setup", frozenset())
    return frozenset(name.upper() for name in setup)
