"""Declarative wires for framed protocols.

They suit frames that have a length, are identified by tags, and have consecutive fields.
Theory of operation.
Each frame begins where the previous one ended.
It is held back until its length, its tags,
and all lengths, counts and delimiters of its fields have been read.
Then the parser returns it with the positions of all its fields,
and the rest of the frame is passed on unread.
If a frame contradicts its declaration, the parser raises an error:
it never guesses where a field might be.

The wire `framed` is the simplest declaration:
a length of four bytes, followed by that many bytes of payload.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from math import inf
from typing import Literal

import google_crc32c

from straybit_faults.about import ProtocolInfo
from straybit_faults.numbers import MAX_VARINT, Form, read_number, size_of
from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Message,
)
from straybit_faults.wires.adapters import complete_session, unwrap
from straybit_faults.wires.bounded import Pending
from straybit_faults.wires.grammar import (
    BaseSession,
    Checksum,
    Expected,
    Frames,
    Kind,
    Kinds,
    Part,
    Repeat,
    Session,
    number,
)

__all__ = [
    "MAX_ANSWERS",
    "MAX_FIELDS",
    "MAX_TEXT",
    "WIRE",
    "Checksum",
    "Expected",
    "Framed",
    "FramedParser",
]
__all__ += ["Frames", "Kind", "Kinds", "Part", "Repeat", "Session", "number"]

MAX_FIELDS = 1_024
"""Maximum number of named fields in a frame; further fields cannot be aimed at."""

MAX_ANSWERS = 1_024
"""Maximum number of pending answers that have their own format."""

MAX_CONTENT = 16_384
"""Number of bytes of a part with a structure of its own that are searched for fields."""

_KNOWN_FRAMES, _KNOWN_BYTES = 16, 128
"""Limits of the layouts that a parser remembers.

Bulk data comes in many frames that begin alike.
"""

_MOST_PIECES = 128
"""Maximum number of heads that are compared at a time."""

_SIZED = (Form.VARINT, Form.LENENC)
"""Forms of numbers whose own bytes determine their size."""

MAX_TEXT = 4_096
"""Number of bytes of a field that a session can read to name a message."""


@dataclass(eq=False)
class Framed(BaseWire):
    """A protocol: the frames of the caller (`up`) and of the callee (`down`, the same by default).

    `opening` is a regular expression for the first bytes that a caller sends,
    and `greeting` for those of a callee
    that speaks first; see `recognise_wire`.
    `identity` is an example of the session's identities;
    `renamed` maps parts to the names that the session gives them.
    `setup` lists kinds, and first words of identities, that are only used to set up a connection.
    `about` says which bytes are data, what is an error, and more.
    """

    name: str
    up: Frames
    down: Frames | None = None
    opening: bytes = b""
    setup: Collection[str] = ()
    checksum: Checksum | None = None
    session: Callable[[], Session] | None = None
    identity: str | None = None
    renamed: Mapping[str, str | Sequence[str]] = field(default_factory=dict)
    about: ProtocolInfo = field(default_factory=ProtocolInfo)
    greeting: bytes = b""

    def __post_init__(self) -> None:
        self.setup = frozenset(self.setup)
        self.kinds: dict[str, Direction | None] = {}
        self._parts: dict[str, dict[Part, None]] = {}
        for direction, frames in _reachable(self.up, self.down or self.up):
            for kind in _leaves(frames.kinds):
                self.kinds[kind.name] = (
                    direction if self.kinds.get(kind.name, direction) is direction else None
                )
                self._parts.setdefault(kind.name, {}).update(
                    dict.fromkeys(_flat((*frames.parts, *kind.parts), set()))
                )

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        link = _Link(self)
        return Conversation(link.up, link.down)

    def reseal(self, message: bytearray) -> bool:
        """Recompute the declared checksum."""
        if self.checksum is None or len(message) < self.checksum.at + 4:
            return False
        at = self.checksum.at
        message[at : at + 4] = bytes(4)
        text = bytes(message)
        value = (
            google_crc32c.value(text) if self.checksum.algorithm == "crc32c" else zlib.crc32(text)
        )
        message[at : at + 4] = value.to_bytes(4, "big")
        return True

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the declared parts, by their own names and any that the session may give them."""
        named = [
            (name, one)
            for one in self._parts[kind]
            for name in (one.name, *self._get_aliases(one.name))
        ]
        return tuple((name.replace("{}", "N"), part.cls, part.bits) for name, part in named)

    def _get_aliases(self, part: str) -> Sequence[str]:
        """Return the names that the session gives a part."""
        given = self.renamed.get(part, ())
        return (given,) if isinstance(given, str) else given


def _reachable(up: Frames, down: Frames) -> list[tuple[Direction, Frames]]:
    """Return these frames and all that can follow them, each with its direction."""
    found: list[tuple[Direction, Frames]] = []
    waiting: list[tuple[Direction, Frames | None]] = [(Direction.UP, up), (Direction.DOWN, down)]
    while waiting:
        way, one = waiting.pop(0)
        if one is not None and not any(way is other and one is frames for other, frames in found):
            found.append((way, one))
            back = Direction.DOWN if way is Direction.UP else Direction.UP
            kinds = _leaves(one.kinds)
            waiting += [(way, one.otherwise), *((back, kind.answer) for kind in kinds)]
            waiting += [(both, kind.then) for kind in kinds for both in Direction]
    return found


def _leaves(kinds: Kind | Kinds | Expected) -> list[Kind]:
    if isinstance(kinds, Kind):
        return [kinds]
    branches = (
        kinds.kinds.values()
        if isinstance(kinds, Expected)
        else (*kinds.values.values(), kinds.other)
    )
    return [leaf for branch in branches if branch is not None for leaf in _leaves(branch)]


def _flat(parts: Sequence[Part | Repeat], known: set[str]) -> list[Part]:
    """Return all parts, with one repetition of each.

    Raises ValueError if one refers to a part that comes later.
    """
    found: list[Part] = []
    for part in parts:
        source = part.times if isinstance(part, Repeat) else part.size
        if isinstance(source, str) and source not in known:
            raise ValueError(
                f"{part} refers to {source!r}, and there is no part of that name before it"
            )
        found += _flat(part.parts, known) if isinstance(part, Repeat) else [part]
        known |= {one.name for one in found}
    return found


class _Link:
    """State shared by the parsers of one connection.

    A message can change how the other side's frames are read.
    """

    def __init__(self, framed: Framed) -> None:
        self.session = complete_session(framed.session()) if framed.session is not None else None
        self.up = FramedParser(self, framed.up, Direction.UP)
        self.down = FramedParser(self, framed.down or framed.up, Direction.DOWN)


class MoreError(Exception):
    """Raised when `need` bytes of the frame are required to continue."""

    def __init__(self, need: int) -> None:
        self.need = need


class FramedParser(BaseParser):
    """Parses one direction; see the module."""

    def __init__(self, link: _Link, frames: Frames, direction: Direction | None = None) -> None:
        self.frames = frames
        self._direction = direction
        self.answers: Pending[Frames] = Pending(MAX_ANSWERS)
        self._link = link
        self._known: dict[bytes, tuple[Frames, bytes, Kind, Message]] = {}
        """Earlier frames by their first bytes, each with all the bytes that decided its layout."""
        self._piece: tuple[bytes, Frames, Frames] | None = None
        """If the last frame was a piece of a large content:
        its head, its format, and the format that was expected.
        """

    @property
    def session(self) -> Session | None:
        """The session of the connection, if the wire has one."""
        return unwrap(self._link.session)

    def read(self, data: bytes) -> Message | int:
        """Return the next frame."""
        answers, link, session = self.answers, self._link, self._link.session
        if answers.lost:
            raise ValueError(f"more than {MAX_ANSWERS} messages without an answer")
        expected = answers[0] if answers else self.frames
        frames: Frames | None = expected
        while frames is not None and frames.first and data[0] not in frames.first:
            frames = frames.otherwise
        if frames is None:
            raise ValueError(f"a frame that begins with byte {data[0]}")
        if session is not None and self._direction is not None:
            session.direction = self._direction
        known = self._known.get(data[: frames.length_at + frames.length_size])
        try:
            if known is not None and known[0] is frames and data.startswith(known[1]):
                _, _, kind, message = known
            else:
                kind, message = self._locate(data, frames)
            if session is not None:
                message = session.name(message, partial(text_of, data))
        except MoreError as more:
            return more.need
        if answers:
            answers.popleft()
        if kind.then is not None:
            link.up.frames = link.down.frames = kind.then
        if kind.answer is not None:
            (link.down if self is link.up else link.up).answers.add(kind.answer)
        self._piece = (
            (data[: kind.piece], frames, expected) if 0 < kind.piece <= len(data) else None
        )
        return message

    def pass_over(self, data: memoryview) -> int:
        """Return the size of the leading frames in `data` that are pieces like the last one."""
        if self._piece is None:
            return 0
        like, frames, expected = self._piece
        if self.answers or self.frames is not expected:  # the format has changed since
            return 0
        size, count = _equal_pieces(data, like, frames)
        session = self._link.session
        if count and session is not None:
            if self._direction is not None:
                session.direction = self._direction
            count = session.pass_over(data, count)
        return size * count

    def _locate(self, data: bytes, frames: Frames) -> tuple[Kind, Message]:
        """Return the kind of the frame at the start of `data`, and the message with its fields."""
        frame = _Frame(data, frames)
        kind = frame.kind(frames.kinds, self._link.session)
        if kind.lazy and frame.size <= len(data):
            return kind, Message(kind.name, frame.size, frame.layout((*frames.parts, *kind.parts)))
        frame.read(frames.parts)
        frame.read(kind.parts)
        message = Message(kind.name, frame.size, tuple(frame.fields), error=frame.error(kind))
        if frame.looked <= _KNOWN_BYTES:
            if len(self._known) >= _KNOWN_FRAMES:
                self._known.clear()
            head = data[: int(frame.looked)]
            self._known[head[: frames.length_at + frames.length_size]] = frames, head, kind, message
        return kind, message


def _equal_pieces(data: memoryview, like: bytes, frames: Frames) -> tuple[int, int]:
    """Return the size and the number of the frames with equal heads at the start of `data`.

    There are none unless that head is `like` in everything but the length.
    """
    head, start, stop = (
        bytes(data[: len(like)]),
        frames.length_at,
        frames.length_at + frames.length_size,
    )
    size = (
        int.from_bytes(head[start:stop], "little" if frames.little else "big") + frames.length_adds
    )
    if (len(head), head[:start], head[stop:]) != (len(like), like[:start], like[stop:]):
        return 0, 0
    if not len(head) <= size <= frames.largest:
        return 0, 0
    if data[size : size + len(head)] != head:
        return size, 1
    count = min(_MOST_PIECES, (len(data) - len(head)) // size + 1)
    for at in range(
        len(head)
    ):  # the same byte of all heads at once, which is faster than head by head
        count -= len(data[at : count * size : size].tobytes().lstrip(head[at : at + 1]))
    return size, count


def text_of(data: bytes, field: Field, limit: int = MAX_TEXT) -> bytes:
    """Return the first bytes of a field of the message at the start of `data`. Raises MoreError."""
    stop = field.at + min(field.length or 0, limit)
    if stop > len(data):
        raise MoreError(stop)
    return data[field.at : stop]


def locate(parts: Sequence[Part | Repeat], data: bytes, *, little: bool = False) -> Iterator[Field]:
    """Yield the fields of `data`, which is not a frame of its own, as far as they fit in it."""
    if data:
        yield from _Frame(data, Frames(length_size=0, length_adds=len(data), little=little)).layout(
            parts
        )


class _Frame:
    """The frame at the start of `data`, as far as it has arrived."""

    def __init__(self, data: bytes, frames: Frames) -> None:
        self.data = data
        self.fields: list[Field] = []
        self._order: Literal["little", "big"] = "little" if frames.little else "big"
        self._places: dict[str, tuple[int, int, bool, Form | None]] = {}
        """Offset and size of each part, whether it is nullable, and how it is written."""
        self._next = 0  # offset of the next part
        self.looked: float = (
            0  # number of bytes that decide its layout; infinite if it depends on the session
        )
        self.size = least = max(1, frames.length_at + frames.length_size)
        self.size = self._number(frames.length_at, frames.length_size) + frames.length_adds
        if not least <= self.size <= frames.largest:
            raise ValueError(
                f"a frame of {self.size} bytes, where {least}..{frames.largest} can be"
            )

    def layout(self, parts: Sequence[Part | Repeat]) -> Iterator[Field]:
        """Yield the fields, located on demand.

        In a malformed frame, only those before the error.
        """
        with suppress(ValueError):
            self.read(parts)
        yield from self.fields

    def take(self, start: int, size: int) -> bytes:
        """Return bytes of the frame. Raises MoreError if they have not arrived yet."""
        stop = start + size
        if stop > self.size:
            raise ValueError(f"a frame of {self.size} bytes that ends within a field")
        if stop > len(self.data):
            raise MoreError(stop)
        self.looked = max(self.looked, stop)
        return self.data[start:stop]

    def error(self, kind: Kind) -> str:
        """Return the code of an error that a message of this kind reports.

        The kind's name if it has no code.
        """
        if not kind.error:
            return ""
        field = next((field for field in self.fields if field.name == kind.error), None)
        if field is None:
            return kind.name
        text = self.take(field.at, min(field.length or 0, MAX_TEXT))
        return (
            str(read_number(text, field.form)) if field.is_number else text.decode(errors="replace")
        )

    def kind(self, kinds: Kind | Kinds | Expected, session: BaseSession | None) -> Kind:
        """Return the kind of message that the tags, or the session, indicate."""
        while not isinstance(kinds, Kind):
            found: Kind | Kinds | Expected | None
            if isinstance(kinds, Expected):
                assert session is not None, "a wire with Expected kinds needs a session"
                tag = self.take(kinds.at, 1) if kinds.at < self.size else b"\0"
                found, self.looked = kinds.kinds.get(session.expect(kinds, tag[0], self.size)), inf
            else:
                size = len(next(iter(kinds.values)))
                is_short = kinds.other is not None and kinds.at + size > self.size
                tag = b"" if is_short else self.take(kinds.at, size)
                found = kinds.values.get(tag, kinds.other)
            if found is None:
                raise ValueError(f"{tag!r} where the type of a message should be")
            kinds = found
        return kinds

    def read(self, parts: Sequence[Part | Repeat], number: str = "") -> None:
        """Locate each part; `number` is the number of the repetition they belong to."""
        for part in parts:
            if isinstance(part, Repeat):
                self._repeat(part, number)
            else:
                self._part(part, number)

    def _part(self, part: Part, number: str) -> None:
        start = self._next if part.at is None else part.at
        if start >= self.size and not isinstance(part.size, str):
            return  # older versions of a protocol often have shorter frames
        size = self._size(part, start)
        if size < 0 or start + size > self.size:
            raise ValueError(f"a frame of {self.size} bytes that ends within its field {part.name}")
        is_nullable = part.form is None and size > 1 if part.nullable is None else part.nullable
        self._places[part.name] = (start, size, is_nullable, part.form)
        self._next = start + size + (len(part.size) if isinstance(part.size, bytes) else 0)
        if len(self.fields) < MAX_FIELDS:
            name = part.name.replace("{}", number) if number else part.name
            is_big = part.number and self._order == "big" and part.form not in _SIZED
            form = part.form or (Form.INTEGER if part.number and not is_big else None)
            self.fields.append(Field(name, start, size, part.cls, is_big, form))
        if part.inside is not None:
            content = part.inside(self.take(start, min(size, MAX_CONTENT)))
            for one in islice(content, MAX_FIELDS - len(self.fields)):
                if one.at + (one.length or 0) <= size:
                    self.fields.append(one.move(start))

    def _size(self, part: Part, start: int) -> int:
        size = part.size
        if part.form in _SIZED:
            return self._own_size(part.form, start)
        if isinstance(size, str):
            return self._value(size)
        if isinstance(size, bytes):
            return self._find(size, start)
        return size if size is not None and size >= 0 else self.size - start + (size or 0)

    def _own_size(self, form: Form, start: int) -> int:
        """Return the size of a number whose own bytes determine it."""
        for known in range(1, MAX_VARINT + 1):
            if size := size_of(form, self.take(start, known)):
                return size
        raise AssertionError("size_of limits it")

    def _number(self, start: int, size: int) -> int:
        return int.from_bytes(self.take(start, size), self._order)

    def _value(self, name: str) -> int:
        """Return the value of the last part called `name`.

        Return 0 if the frame has no such part, or if the part means "no value".
        """
        start, size, nullable, form = self._places.get(name, (0, 0, False, None))
        if form is not None:
            return int(
                read_number(self.take(start, size), form, little=self._order == "little") or 0
            )
        value = self._number(start, size)
        return 0 if nullable and value == (1 << 8 * size) - 1 else value

    def _find(self, delimiter: bytes, start: int) -> int:
        """Return the number of bytes between `start` and the next delimiter."""
        found = self.data.find(delimiter, start, self.size)
        if found < 0:
            self.take(
                start, len(self.data[start : self.size]) + 1
            )  # more must arrive, or the frame is invalid
        self.looked = max(self.looked, found + len(delimiter))
        return found - start

    def _repeat(self, repeat: Repeat, outer: str) -> None:
        times = self._value(repeat.times) if isinstance(repeat.times, str) else MAX_FIELDS
        for turn in range(1, times + 1):
            if len(self.fields) >= MAX_FIELDS or (repeat.times is None and self._next >= self.size):
                return
            if (
                isinstance(repeat.times, bytes)
                and self.take(self._next, len(repeat.times)) == repeat.times
            ):
                self._next += len(repeat.times)
                return
            if self._next >= self.size:
                raise ValueError(
                    f"a frame of {self.size} bytes that lacks one of its {times} repeated parts"
                )
            self.read(repeat.parts, f"{outer}.{turn}" if outer else str(turn))


WIRE = Framed("framed", Frames(parts=(number("length", 4, FieldClass.LENGTH), Part("payload"))))
