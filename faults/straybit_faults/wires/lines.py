"""Declarative wires for protocols whose messages are lines, some of which are followed by a body.

Each kind of line has a regular expression, whose named groups become the fields of the message.
If there is a group `size`, that many bytes follow the line, and another line end.
A group `head` says how many of these bytes belong to a field called `headers`.
If a side begins to use TLS, its messages are those of the wire `tls` from then on.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

import msgspec

from straybit_faults.about import ProtocolInfo
from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Message,
    Parser,
    Part,
)
from straybit_faults.wires.adapters import complete_session
from straybit_faults.wires.framed import MoreError, Session, text_of
from straybit_faults.wires.tls import OPAQUE, SETUP
from straybit_faults.wires.tls import WIRE as TLS

MAX_LINE = 1 << 20
"""Maximum number of bytes in a line; a request to memcached may list thousands of keys."""

END = b"\r\n"
_TLS = b"\x14\x15\x16\x17"


class LineKind(msgspec.Struct, frozen=True):
    """A kind of message. `body` is the field with the bytes that follow the line.

    `error` is the name of the field that holds the code of an error, if the message reports one.
    """

    kind: str
    pattern: bytes
    body: str = "value"
    error: str = ""

    @property
    def names(self) -> list[str]:
        """Return the names of all fields."""
        groups = [*re.compile(self.pattern).groupindex]
        more = [
            name for name, group in (("headers", "head"), (self.body, "size")) if group in groups
        ]
        return [*groups, *more]


@dataclass(eq=False)
class Lines(BaseWire):
    """A protocol: the lines of the caller (`up`) and of the callee (`down`).

    The first pattern that matches counts.
    `classes` has the classes of fields that are not data.
    For the other attributes, see `framed.Framed`.
    """

    name: str
    up: Sequence[LineKind]
    down: Sequence[LineKind]
    session: Callable[[], Session]
    identity: str | None
    opening: bytes = b""
    greeting: bytes = b""
    setup: Collection[str] = ()
    classes: Mapping[str, FieldClass] = field(default_factory=dict)
    about: ProtocolInfo = field(default_factory=ProtocolInfo)

    def __post_init__(self) -> None:
        self.setup = frozenset({*self.setup, *SETUP})
        self.about = msgspec.structs.replace(self.about, opaque=self.about.opaque | OPAQUE)
        self.kinds: dict[str, Direction | None] = {}
        for direction, lines in ((Direction.UP, self.up), (Direction.DOWN, self.down)):
            for line in lines:
                self.kinds[line.kind] = (
                    direction if self.kinds.get(line.kind, direction) is direction else None
                )
        self.kinds.update(TLS.kinds)

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        session = self.session()
        return Conversation(
            LineParser(self, session, Direction.UP), LineParser(self, session, Direction.DOWN)
        )

    def reseal(self, message: bytearray) -> bool:
        """Return False, since there is no checksum."""
        return False

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the groups of all lines of that kind."""
        names = dict.fromkeys(
            name for line in (*self.up, *self.down) if line.kind == kind for name in line.names
        )
        if not names and kind in TLS.kinds:
            return TLS.fields(kind)
        return tuple((name, self.class_of(name), None) for name in names)

    def class_of(self, name: str) -> FieldClass:
        """Return the class of a field."""
        usual = FieldClass.LENGTH if name in ("size", "head") else FieldClass.PAYLOAD
        return self.classes.get(name, usual)


class LineParser(BaseParser):
    """Parses one direction; see the module."""

    def __init__(self, wire: Lines, session: Session, direction: Direction) -> None:
        lines = wire.up if direction is Direction.UP else wire.down
        self._wire = wire
        self._lines = [
            (line, re.compile(line.pattern, re.IGNORECASE | re.DOTALL)) for line in lines
        ]
        self._session = complete_session(session)
        self._direction = direction
        self._sealed: Parser | None = None

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next message."""
        if self._sealed is None and data[0] in _TLS:
            self._sealed = TLS.open().up
        if self._sealed is not None:
            return self._sealed.read(data)
        stop = data.find(END, 0, MAX_LINE)
        if (
            stop < 0 and len(data) < MAX_LINE and not 0x80 <= data[0] < 0xC0
        ):  # no text begins with these bytes
            return len(data) + 1
        for line, pattern in self._lines:
            found = pattern.fullmatch(data, 0, stop) if stop >= 0 else None
            if found is not None:
                try:
                    return self._message(line, found, data)
                except MoreError as more:
                    return more.need
        raise ValueError(f"{data[:20]!r} where a message should be")

    def _message(self, line: LineKind, found: re.Match[bytes], data: bytes) -> Message:
        groups = found.groupdict()
        fields = [
            Field(name, found.start(name), len(value), self._wire.class_of(name))
            for name, value in groups.items()
            if value is not None
        ]
        end = found.end() + len(END)
        if "size" in groups:
            size, head = int(groups["size"]), min(int(groups.get("head") or 0), int(groups["size"]))
            if head:
                fields.append(Field("headers", end, head, self._wire.class_of("headers")))
            fields.append(Field(line.body, end + head, size - head, self._wire.class_of(line.body)))
            end += size + len(END)
        error = (
            (groups.get(line.error) or line.kind.encode()).decode(errors="replace")
            if line.error
            else ""
        )
        self._session.direction = self._direction
        return self._session.name(
            Message(line.kind, end, tuple(fields), error=error), partial(text_of, data)
        )
