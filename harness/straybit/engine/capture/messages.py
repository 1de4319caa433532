"""Convert the bytes that passed a link into messages.

The proxy reports bytes, not messages: it locates fields only in a message that a toxic aims at,
because doing so for all would slow down the link. So this module splits each stream again,
with the proxy's own `Reader`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache, cached_property
from typing import Literal

import msgspec

from straybit.engine.capture.credentials import learn_credentials
from straybit_faults.about import ProtocolInfo, WholeMessage, clip_fields
from straybit_faults.identity import matches
from straybit_faults.operation import CallPart, OperationKind, WireOperation
from straybit_faults.proxy.reader import ENDLESS, UnreadableError
from straybit_faults.proxy.reader import Reader as WireReader
from straybit_faults.sampling import ROW_KINDS, rows_to_omit
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values import Leaf, about_wire
from straybit_faults.values.places import all_leaves
from straybit_faults.wire import Direction, Field, Message, Part
from straybit_faults.wires import find_wire, recognise_wire

ROWS_OUT_OF_FOCUS = 32
"""Number of rows that are read of a result in which nothing is flipped."""
MAX_GREETING_EVENTS = 64
"""Number of pieces in which a greeting may arrive, and still be recognised."""


class CapturedMessage(WholeMessage, frozen=True, kw_only=True, dict=True):
    """One message as its sender sent it.

    `turn` is the number of earlier messages on the connection, in both directions.
    `error` is an error code, if the wire's parser found one.
    `offset` is the position of the first byte in the sender's stream.
    For `main_identity` and `is_empty`, see `Message`.
    If rows are sampled, `row` is the number of a row in its result,
    and `omitted_rows` counts the rows after it that were left out.
    `udp_port` is set for a message in a datagram; see `stable_port`.
    """

    link: str
    wire: str
    connection: int
    at: float = 0.0
    turn: int = 0
    error: str = ""
    offset: int = 0
    is_empty: bool = False
    main_identity: str = ""
    row: int = 0
    omitted_rows: int = 0
    udp_port: int | None = None

    @cached_property
    def leaves(self) -> list[Leaf]:
        """The values in the message's data, in its URL and in its headers."""
        return all_leaves(self.wire, self)

    @property
    def protocol(self) -> ProtocolInfo:
        """What the message's wire says about its protocol."""
        return about_wire(self.wire)

    @cached_property
    def operation(self) -> WireOperation:
        """What the message asks for."""
        operation = self.protocol.operation(self)
        # A wire may list a rollback as set-up only to keep flips away from it.
        ends_transaction = operation.kind in (OperationKind.COMMIT, OperationKind.ROLLBACK)
        kind = OperationKind.SETUP if is_setup(self) and not ends_transaction else operation.kind
        resource = operation.resource or self.identity.rpartition(" ")[2]
        return msgspec.structs.replace(operation, kind=kind, resource=resource)

    @cached_property
    def part(self) -> CallPart:
        """The place of the message in its call."""
        return self.protocol.part(self)

    def field(self, name: str) -> Field | None:
        """Return the first field with this name."""
        return next((field for field in self.fields if field.name == name), None)

    def size_of(self, field: Field) -> int:
        """Return the size of a field in bytes.

        A field without a length extends to the end of the message.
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
    """The traffic on all links during one run of a test function or a command.

    `unreadable` has the link and the reason for each stream whose bytes no wire could read.
    """

    messages: tuple[CapturedMessage, ...] = ()
    closed: tuple[Closed, ...] = ()
    unreadable: tuple[tuple[str, str], ...] = ()


class TrafficReader:
    """Reassembles the messages of every connection. It needs all traffic events, in order.

    `wires` names the protocols of links; others are recognised by their first bytes.
    With `brief`, only the first row of a set-up reply is sure to have fields. That saves time
    with dump programs, which read thousands of such rows.
    With `sample`, only some rows of a long result become messages; see `sampling`.
    The wires in `unknown` are not recognised.
    With `in_pieces`, bytes that no wire can read become a message each time that some arrive.

    Credentials in the messages are registered for redaction; see `credentials`.
    """

    def __init__(
        self,
        wires: Mapping[str, str] = {},
        *,
        brief: bool = False,
        sample: bool = False,
        unknown: Collection[str] = (),
        in_pieces: bool = False,
    ) -> None:
        self._in_pieces = in_pieces
        self._brief = brief
        self._sample = sample
        self._wires = wires
        self._unknown = unknown
        self._connections: dict[tuple[str, int], _Connection] = {}

    def read(
        self, events: Iterable[TrafficEvent], *, since: float = 0.0, focus: str = "*"
    ) -> Capture:
        """Return the messages and the ends of connections from `since` on.

        `since` is in CLOCK_MONOTONIC seconds.
        With `sample`, results whose identity does not match `focus` keep only their first rows.
        """
        events = list(events)
        outdated = _outdated_connections(events, since)
        messages: list[CapturedMessage] = []
        pieces: list[CapturedMessage] = []
        closed: list[Closed] = []
        unreadable: set[tuple[str, str]] = set()
        for event in events:
            key = (event.proxy, event.connection)
            connection = self._connection(*key)
            match event.event:
                case "data" if key not in outdated:
                    connection.feed(event, focus)
                    stream = connection.streams[event.direction]
                    if stream.unreadable and event.t >= since:
                        unreadable.add((event.proxy, stream.unreadable))
                    if self._in_pieces and stream.is_unknown:
                        pieces.append(_as_piece(event))
                case "end" | "gone" if not connection.has_ended:
                    connection.has_ended = True
                    if event.t >= since:
                        closed.append(Closed(*key, _closed_by(event)))
            messages += connection.take(whole=event.event != "gone")
            if event.event == "gone":
                del self._connections[key]
        for connection in self._connections.values():
            messages += connection.take(whole=False)
        if self._in_pieces:
            messages = [message for message in messages if message.wire != "turns"] + pieces
        recent = [message for message in messages if message.at >= since]
        recent.sort(key=lambda message: message.at)
        return Capture(tuple(recent), tuple(closed), tuple(sorted(unreadable)))

    def _connection(self, link: str, number: int) -> _Connection:
        if (link, number) not in self._connections:
            wire = self._wires.get(link)
            self._connections[link, number] = _Connection(
                link, number, wire, self._brief, self._sample, self._unknown
            )
        return self._connections[link, number]


def _outdated_connections(events: Sequence[TrafficEvent], since: float) -> set[tuple[str, int]]:
    """Return the connections that are gone and have no recent data, so need not be parsed."""
    gone = set()
    recent = set()
    for event in events:
        if event.event == "gone":
            gone.add((event.proxy, event.connection))
        elif event.event == "data" and event.t >= since:
            recent.add((event.proxy, event.connection))
    return gone - recent


def _as_piece(event: TrafficEvent) -> CapturedMessage:
    return CapturedMessage(
        link=event.proxy,
        wire="turns",
        direction=event.direction,
        connection=event.connection,
        kind="data",
        identity="data",
        data=event.data,
        fields=(Field("payload", 0, len(event.data)),),
        at=event.t,
    )


def _closed_by(event: TrafficEvent) -> Literal["client", "server", "reset"]:
    if event.event == "gone":
        return "reset"
    return "client" if event.direction is Direction.UP else "server"


class _Connection(msgspec.Struct):
    """Both directions of a connection.

    The first bytes, from either side, decide which wire reads them.
    """

    link: str
    number: int
    wire: str | None
    brief: bool
    sample: bool
    unknown: Collection[str]
    has_ended: bool = False
    turns: int = 0
    streams: dict[Direction, _Stream] = {}
    greeting: list[TrafficEvent] = []
    """What the server sent first, while that matches no wire and the client has not spoken."""

    def feed(self, event: TrafficEvent, focus: str) -> None:
        if not self.streams:
            self._open_streams(event)
        elif self.greeting and event.direction is Direction.UP:
            self._recognise_again(event.data, focus)
        elif 0 < len(self.greeting) < MAX_GREETING_EVENTS:
            self.greeting.append(event)
        else:
            self.greeting.clear()
        self.streams[event.direction].feed(event, focus)

    def _recognise(self, opening: bytes, greeting: bytes) -> str | None:
        name = recognise_wire(opening, greeting)
        return None if name in self.unknown else name

    def _recognise_again(self, opening: bytes, focus: str) -> None:
        """Start over if the client's first bytes show the protocol, as they do for the proxy."""
        greeting, self.greeting = self.greeting, []
        name = self._recognise(opening, b"".join(event.data for event in greeting))
        expects_greeting = name is not None and bool(find_wire(name).greeting)
        if expects_greeting:
            self.wire, self.turns, self.streams = name, 0, {}
            for event in greeting:
                self.feed(event, focus)

    def _open_streams(self, first: TrafficEvent) -> None:
        from_client = first.data if first.direction is Direction.UP else b""
        from_server = first.data if first.direction is Direction.DOWN else b""
        name = self.wire or self._recognise(from_client, from_server)
        if name is None and from_server:
            self.greeting = [first]
        wire = find_wire(name or "turns")
        conversation = wire.open()
        parsers = {Direction.UP: conversation.up, Direction.DOWN: conversation.down}
        for direction, parser in parsers.items():
            self.streams[direction] = _Stream(self, direction, WireReader(wire, parser, 0))

    def take(self, *, whole: bool) -> list[CapturedMessage]:
        """Remove and return the messages of both directions; see `_Stream.take`."""
        messages = []
        for stream in self.streams.values():
            messages += stream.take(whole=whole)
        return messages


class _PendingMessage(msgspec.Struct):
    """A message from stream offset `start` to `end`, which is None while it is unknown.

    An open message, such as one with a chunked body, has `parts`.
    """

    message: Message
    start: int
    end: int | None
    turn: int
    parts: list[Part] = []
    row: int = 0
    omitted_rows: int = 0


class _Buffer:
    """The bytes of a stream that are still needed, addressed by their offsets in the stream.

    The proxy records only the start of a large message, so the buffer may have gaps.
    """

    def __init__(self) -> None:
        self._data = bytearray()
        self._start = 0  # the stream offset of the first byte in `_data`
        self._gaps: deque[tuple[int, int]] = deque()  # the offset and size of each
        self._gap_bytes = 0

    @property
    def end(self) -> int:
        """The stream offset of the next byte."""
        return self._start + len(self._data) + self._gap_bytes

    def append(self, data: bytes) -> None:
        self._data += data

    def append_gap(self, size: int) -> None:
        self._gaps.append((self.end, size))
        self._gap_bytes += size

    def cut(self, start: int, end: int) -> tuple[bytes, bool]:
        """Return the bytes from `start` up to `end` or a gap, and whether they are complete.

        Everything before `end` is discarded.
        """
        self.discard_before(start)
        recorded_end = min(end, self._gaps[0][0]) if self._gaps else end
        data = bytes(self._data[: recorded_end - start])
        self.discard_before(end)
        return data, recorded_end == end

    def discard_before(self, offset: int) -> None:
        while self._gaps and self._gaps[0][0] < offset:
            gap_start, gap_size = self._gaps.popleft()
            del self._data[: gap_start - self._start]
            self._start = gap_start + gap_size
            self._gap_bytes -= gap_size
        if offset > self._start:
            del self._data[: offset - self._start]
            self._start = offset


class _Stream:
    """One direction of a connection, with the messages that are not complete yet."""

    def __init__(self, connection: _Connection, direction: Direction, reader: WireReader) -> None:
        self._connection = connection
        self._direction = direction
        self._reader = reader
        self._buffer = _Buffer()
        self._pending: deque[_PendingMessage] = deque()
        self._arrivals: deque[tuple[int, float]] = deque()  # the offset and time of each event
        self.unreadable = ""
        """Why the wire has given up, if it has."""
        # The kind and identities of the last reply, if it only sets up the connection.
        self._setup_reply: tuple[str, str | None, str] | None = None
        self._row_kinds = ROW_KINDS.get(reader.wire.name, ()) if connection.sample else ()
        self._first_row_bytes = 0
        self._last_row: _PendingMessage | None = None
        """The last row that was kept, unless another message has ended its result."""

    @property
    def is_unknown(self) -> bool:
        """Whether no wire reads these bytes, or not any more."""
        return bool(self.unreadable) or self._reader.wire.name == "turns"

    def feed(self, event: TrafficEvent, focus: str) -> None:
        """Add the next bytes, and count those that were not recorded."""
        if self.unreadable:
            return
        self._arrivals.append((self._buffer.end, event.t))
        self._buffer.append(event.data)
        data = memoryview(event.data)
        try:
            self._pass_rows(data, focus, is_fed=False)
            for start, parsed in self._reader.feed(data):
                self._add(start, parsed)
                self._pass_rows(data, focus, is_fed=True)
        except UnreadableError as error:
            self.unreadable = str(error) or "the wire failed"
            self._end_last_message(self._reader.at)
            return
        if event.omitted:
            self._buffer.append_gap(event.omitted)
            if event.omitted_rows:
                self._reader.at = self._buffer.end
                self._omit_rows(event.omitted_rows)
            self._skip(event.omitted)

    def _skip(self, count: int) -> None:
        if self._connection.unknown and self._reader.wire.name == "turns":
            # The proxy knew the size of the message. This wire has to count its bytes.
            for start, parsed in self._reader.feed(memoryview(bytes(count))):
                self._add(start, parsed)
        else:
            self._reader.skip(count)

    def _add(self, start: int, parsed: Message | Part) -> None:
        if isinstance(parsed, Message):
            self._add_message(start, parsed)
        elif self._pending:
            self._pending[-1].parts.append(parsed)
            if parsed.last:
                self._end_last_message(start + parsed.size)

    def _add_message(self, start: int, message: Message) -> None:
        row = self._row_number(message)
        if row == 0:
            self._first_row_bytes = message.size or 0
        if rows_to_omit(row, self._first_row_bytes):
            self._omit_rows(1)
            return
        end = None if message.open or message.size is None else start + message.size
        pending = _PendingMessage(message, start, end, self._connection.turns, row=row)
        self._pending.append(pending)
        self._connection.turns += 1
        self._last_row = pending if message.kind in self._row_kinds else None

    def _row_number(self, message: Message) -> int:
        """Return the number of a message in the current result; 0 if it does not continue one."""
        last = self._last_row
        if last is None:
            return 0
        if (message.kind, message.identity) != (last.message.kind, last.message.identity):
            return 0
        return last.row + last.omitted_rows + 1

    def _pass_rows(self, data: memoryview, focus: str, *, is_fed: bool) -> None:
        """Count the next rows in `data` without parsing them, if their result is out of focus."""
        last = self._last_row
        if last is None or last.row + 1 < ROWS_OUT_OF_FOCUS:
            return
        row = last.message
        if row.kind not in self._reader.row_kinds or matches(focus, row.identity or row.kind):
            return
        rest = self._reader.unread_part(data, is_fed=is_fed)
        _, count = self._reader.pass_rows(rest, max_count=len(rest), max_size=ENDLESS, whole=False)
        self._omit_rows(count)

    def _omit_rows(self, count: int) -> None:
        self._connection.turns += count
        if self._last_row is not None:
            self._last_row.omitted_rows += count

    def _end_last_message(self, offset: int) -> None:
        if self._pending and self._pending[-1].end is None:
            self._pending[-1].end = offset

    def take(self, *, whole: bool) -> list[CapturedMessage]:
        """Remove and return the complete messages.

        If `whole` is false, also return the received part of a last message of unknown length.
        """
        messages = []
        received = self._buffer.end
        while self._pending:
            if whole and self._pending[0] is self._last_row:
                break  # the number of omitted rows after it is not known yet
            end = self._pending[0].end
            if end is None and not whole:
                end = received
            if end is None or end > received:
                break
            messages.append(self._cut_out(self._pending.popleft(), end))
        if not self._pending:
            parsed = received if self.unreadable else min(received, self._reader.at)
            self._buffer.discard_before(parsed)
        return messages

    def _cut_out(self, pending: _PendingMessage, end: int) -> CapturedMessage:
        message = pending.message
        raw, is_complete = self._buffer.cut(pending.start, end)
        data = _join_parts(raw, message, pending.parts)

        # A layout that is not a tuple is computed on demand, which is slow for thousands of rows.
        name = (message.kind, message.identity, message.main_identity)
        skips_fields = name == self._setup_reply and not isinstance(message.layout, tuple)
        fields = () if skips_fields else message.fields
        if not is_complete:
            fields = tuple(clip_fields(fields, len(data)))

        captured = CapturedMessage(
            link=self._connection.link,
            wire=self._reader.wire.name,
            direction=self._direction,
            connection=self._connection.number,
            kind=message.kind,
            identity=message.identity or message.kind,
            data=data,
            fields=fields,
            at=self._arrival_time(pending.start),
            turn=pending.turn,
            error=message.error,
            offset=pending.start,
            is_complete=is_complete,
            main_identity=message.main_identity,
            statement=message.statement,
            is_empty=message.is_empty,
            row=pending.row,
            omitted_rows=pending.omitted_rows,
        )
        learn_credentials(captured.wire, captured)
        if self._connection.brief and self._direction is Direction.DOWN and not skips_fields:
            self._setup_reply = name if message.identity and is_setup(captured) else None
        return captured

    def _arrival_time(self, offset: int) -> float:
        """Return when the byte at `offset` arrived, and forget the times of earlier bytes."""
        while len(self._arrivals) > 1 and self._arrivals[1][0] <= offset:
            self._arrivals.popleft()
        return self._arrivals[0][1]


def _join_parts(data: bytes, message: Message, parts: Iterable[Part]) -> bytes:
    """Return a message without the separators between its parts, such as chunk sizes."""
    if not message.open:
        return data
    offset = message.size or 0
    joined = bytearray(data[:offset])
    for part in parts:
        joined += data[offset + part.at : offset + part.at + part.length]
        offset += part.size
    return bytes(joined)


def is_setup(message: CapturedMessage) -> bool:
    """Return whether the message only sets up a connection."""
    if not _looks_like_setup(message):
        return False
    main = message.main_identity
    return not main or _looks_like_setup(msgspec.structs.replace(message, identity=main))


def _looks_like_setup(message: CapturedMessage) -> bool:
    names = _setup_names(message.wire)
    verb = message.identity.partition(" ")[0]
    if message.kind.upper() in names or verb.upper() in names:
        return True
    return about_wire(message.wire).is_setup(message)


@cache
def _setup_names(wire: str) -> frozenset[str]:
    return frozenset(name.upper() for name in find_wire(wire).setup)
