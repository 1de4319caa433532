"""Wires in the form that 0.1 documents.

There, a parser had `feed(data)`, which returned events with offsets in the stream,
and `hold`, the offset from which
bytes had to wait. `Framed` had its parts at fixed positions.
"""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import msgspec

from straybit_faults import wire as today
from straybit_faults.wire import Conversation, Direction, Field, FieldClass


class Message(msgspec.Struct, frozen=True):
    """A message begins at `at`; `end` is None while it is unknown."""

    kind: str
    at: int
    end: int | None
    fields: tuple[Field, ...]
    identity: str | None = None
    sender: str | None = None


class Part(msgspec.Struct, frozen=True):
    """More bytes of a field, beginning with its byte `start`."""

    field: str
    start: int
    at: int
    length: int


class End(msgspec.Struct, frozen=True):
    """The message whose end was unknown ends at `at`."""

    at: int


class Lost(msgspec.Struct, frozen=True):
    """The stream cannot be read from `at` on."""

    at: int
    reason: str


Event = Message | Part | End | Lost
EVENTS = {"End": End, "Event": Event, "Lost": Lost}
"""Names that `straybit_faults.wire` had besides today's."""


WHOLE = 1_024
"""Size up to which a message is returned as a whole."""


def adapt_wire(wire: Any) -> Any:  # noqa: ANN401 - a wire of any form
    """Return a wire in today's form."""
    return wire if isinstance(getattr(wire, "kinds", {}), Mapping) else _Wire(wire)


class _Wire:
    """A wire whose parsers have `feed` and `hold`."""

    identity = "any"

    def __init__(self, wire: Any) -> None:  # noqa: ANN401 - of the earlier form
        self._wire = wire
        self.kinds: dict[str, Direction | None] = dict.fromkeys(wire.kinds)
        conversation = wire.open()
        for parser in (conversation.up, conversation.down):
            _use_earlier_events(type(parser))

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - the wire's own attributes
        return getattr(self._wire, name)

    def open(self) -> Conversation:
        conversation = self._wire.open()
        return Conversation(_Parser(conversation.up), _Parser(conversation.down))

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the declared fields, and a placeholder if there can be others."""
        others = (
            () if getattr(self._wire, "closed", False) else (("NAME", FieldClass.PAYLOAD, None),)
        )
        return (*self._wire.fields(kind), *others)


def _use_earlier_events(parser: type) -> None:
    """Replace the classes that a parser's modules imported under names whose meaning changed."""
    for module in {one.__module__ for one in parser.__mro__} - {"builtins"}:
        names = vars(sys.modules[module])
        names.update({name: Message for name, value in names.items() if value is today.Message})
        names.update({name: Part for name, value in names.items() if value is today.Part})


class _Parser:
    """Translates the events of a parser written for an earlier release.

    Such a parser gets every byte, and longer messages are returned in parts.
    """

    def __init__(self, parser: Any) -> None:  # noqa: ANN401 - of the earlier form
        self._parser = parser
        self._events: deque[Event] = deque()
        self._at = self._fed = (
            0  # stream offsets of the next byte to return, and of the next one to feed
        )
        self._open: Message | None = None

    def read(self, data: bytes) -> today.Message | today.Part | int:
        """Return what begins at the start of `data`; see `straybit_faults.wire.Parser`."""
        if new := data[self._fed - self._at :]:
            self._fed += len(new)
            self._events += self._parser.feed(new)
        found = self._begin() if self._open is None else self._continue(self._open.end)
        if isinstance(found, int):
            return found or len(data) + 1
        self._at += found.size or 0
        return found

    def _begin(self) -> today.Message | today.Part | int:
        event = self._next()
        if event is None or event.at > self._at:
            return self._free(event)
        if isinstance(event, Message):
            is_whole = event.end is not None and event.end - event.at <= WHOLE
            if is_whole and (event.end or 0) > self._fed:
                return (event.end or 0) - self._at
            self._open = None if is_whole else event
            size = (event.end or 0) - event.at if is_whole else 0
            fields = tuple(
                msgspec.structs.replace(field, at=field.at - event.at) for field in event.fields
            )
            self._events.popleft()
            return today.Message(
                event.kind, size, fields, event.identity, event.sender, open=not is_whole
            )
        self._events.popleft()
        return self._begin()

    def _continue(self, end: int | None) -> today.Part | int:
        event = self._next()
        if end is not None and end <= self._fed and (event is None or event.at >= end):
            return self._pass_on(end, is_last=True)
        if event is None or event.at > self._at:
            return self._free(event)
        self._events.popleft()
        if isinstance(event, Part):
            return today.Part(event.length, event.field, 0, event.length)
        return self._pass_on(self._at, is_last=True)

    def _next(self) -> Message | Part | End | None:
        """Return the next event. Raises ValueError if the rest of the stream cannot be read."""
        event = self._events[0] if self._events else None
        if isinstance(event, Lost):
            raise ValueError(event.reason)  # noqa: TRY004 - the stream is invalid, not the type
        return event

    def _free(self, event: Message | Part | End | None) -> today.Part | int:
        """Return the bytes before `event`, or before those that have to wait for one.

        0 if there are none.
        """
        stop = min(self._parser.hold, self._fed) if event is None else event.at
        return self._pass_on(stop) if stop > self._at else 0

    def _pass_on(self, stop: int, *, is_last: bool = False) -> today.Part:
        """Return the bytes up to `stop`, or up to where a field begins or ends."""
        name = ""
        for field in () if self._open is None else self._open.fields:
            if field.at <= self._at < field.at + (field.length or 0):
                name, stop = field.name, min(stop, field.at + (field.length or 0))
            elif self._at < field.at < stop:
                stop = field.at
        is_last = is_last and (self._open is None or stop == (self._open.end or stop))
        if is_last:
            self._open = None
        return today.Part(stop - self._at, name, 0, stop - self._at, last=is_last)


class FixedPart(msgspec.Struct, frozen=True):
    """A field at byte `at` of every frame; without a size, it extends to the end."""

    name: str
    at: int
    size: int | None = None
    cls: FieldClass = FieldClass.PAYLOAD
    number: bool = False


def fixed_part(args: tuple[Any, ...], options: dict[str, Any]) -> FixedPart | None:
    """Return the part of a frame if these are the arguments of 0.1: name, position, size."""
    is_fixed = len(args) > 2 and not isinstance(args[2], FieldClass)
    return (
        FixedPart(*args, **options) if is_fixed or (len(args) > 1 and "size" in options) else None
    )


@dataclass(eq=False, kw_only=True)
class FixedFrames:
    """0.1: `Framed(name=..., parts=...)`, with parts at fixed positions. `reseal` is today's."""

    reseal: Callable[[bytearray], bool]
    name: str
    parts: tuple[Any, ...]
    length_at: int = 0
    length_size: int = 4
    length_adds: int = 4
    little: bool = False
    largest: int = 16_777_216
    kind_at: int | None = None
    kind_names: Mapping[int, str] | None = None
    identity = None

    def __post_init__(self) -> None:
        self.parts = tuple(
            part if isinstance(part, FixedPart) else _fixed(part) for part in self.parts
        )
        self._names = self.kind_names or {}
        self.kinds: dict[str, Direction | None] = dict.fromkeys((*self._names.values(), "frame"))
        self._length = slice(self.length_at, self.length_at + self.length_size)
        self._header = max(self._length.stop, 0 if self.kind_at is None else self.kind_at + 1)

    def open(self) -> Conversation:
        """Return a conversation in which the wire is its own parser, as frames are independent."""
        return Conversation(self, self)

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the declared parts."""
        return tuple(
            (part.name, part.cls, None if part.size is None else 8 * part.size)
            for part in self.parts
        )

    def read(self, data: bytes) -> today.Message | int:
        """Return the next frame, with the parts that it is long enough for."""
        if len(data) < self._header:
            return self._header
        size = (
            int.from_bytes(data[self._length], "little" if self.little else "big")
            + self.length_adds
        )
        if not self._header <= size <= self.largest:
            raise ValueError(
                f"a frame of {size} bytes, where {self._header}..{self.largest} can be"
            )
        kind = "frame" if self.kind_at is None else self._names.get(data[self.kind_at], "frame")
        fields = (
            Field(
                part.name,
                part.at,
                size - part.at if part.size is None else part.size,
                part.cls,
                part.number,
            )
            for part in self.parts
            if part.at + (part.size or 1) <= size
        )
        return today.Message(kind, size, tuple(fields))


def _fixed(part: Any) -> FixedPart:  # noqa: ANN401 - today's part
    """Return a part that was created as `Part("body", 7)`, or with all arguments named."""
    at, size = (part.size, None) if part.at is None else (part.at, part.size)
    return FixedPart(part.name, at, size, part.cls, part.number)
