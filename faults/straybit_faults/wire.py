"""The interface of a wire: a protocol description that finds messages and fields in a stream.

Theory of operation.
A wire opens one `Conversation` per connection, with a parser for each direction.
The proxy asks a parser for one message at a time.
It passes the bytes that follow the previous message.
The parser returns the next message as soon as it knows the size and the positions of the fields;
until then it returns the number of bytes it needs.
The proxy holds back the bytes of a message until then,
so no part of it has been sent when a toxic finds its target.
The proxy only counts the remaining bytes of the message; the parser does not see them.
A parser never changes bytes and never sees a position in the stream, so it cannot lose its place.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from enum import StrEnum
from functools import cached_property
from typing import Any, Protocol

import msgspec

from straybit_faults.identity import matches
from straybit_faults.numbers import Form

__all__ = [
    "GUARD_CLASSES",
    "Conversation",
    "Direction",
    "Field",
    "FieldClass",
    "Form",
    "Message",
    "Parser",
    "Part",
    "Wire",
]


class Direction(StrEnum):
    """The direction of travel along a link: `up` is from caller to callee."""

    UP = "up"
    DOWN = "down"


class FieldClass(StrEnum):
    """The purpose of a field; random flips only hit `payload` unless configured otherwise."""

    PAYLOAD = "payload"
    LENGTH = "length"
    TYPE = "type"
    PROTOCOL = "protocol"
    FLAGS = "flags"
    CHECKSUM = "checksum"
    ADDRESS = "address"


GUARD_CLASSES = frozenset(FieldClass) - {FieldClass.PAYLOAD, FieldClass.ADDRESS}
"""The classes of fields that can decide whether a check runs at all."""


class Field(msgspec.Struct, frozen=True):
    """A named sequence of bytes in one message.

    `at` is the offset of its first byte in the message; `length` is None while it is unknown.
    A `number` begins with its most significant byte, and its bit 0 is the least significant.
    Bit 0 of any other field is the least significant of its first byte (byte = bit // 8).
    `form` says how a number is written, unless it is an unsigned big-endian integer.
    `cls` is the field's class.
    `encoding` and `context` say how its bytes hold a value; see `straybit_faults.about.Value`.
    `label` is a name for people, such as the column of a parameter. Flip ids do not use it.
    """

    name: str
    at: int
    length: int | None
    cls: FieldClass = FieldClass.PAYLOAD
    number: bool = False
    form: Form | None = None
    encoding: str = ""
    context: bytes = b""
    label: str = ""

    @property
    def is_number(self) -> bool:
        """Return whether the field holds a number in binary form."""
        return self.number or self.form is not None

    def move(self, by: int) -> Field:
        """Return the same field, `by` bytes later."""
        return msgspec.structs.replace(self, at=self.at + by)

    def with_class(self, cls: FieldClass) -> Field:
        """Return the same field with another class."""
        return msgspec.structs.replace(self, cls=cls)

    def locate(self, bit: int) -> tuple[int, int]:
        """Return the position of `bit` as (byte of the field, bit 0..7 of that byte).

        Raises ValueError when the field has no such bit.
        """
        if self.length == 0:
            raise ValueError(f"field {self.name} is empty")
        if bit < 0 or (self.length is not None and bit >= 8 * self.length):
            raise ValueError(
                f"field {self.name} has bits 0..{8 * (self.length or 0) - 1}, not {bit}"
            )
        if self.number:
            if self.length is None:
                raise ValueError(f"number {self.name} has no known length")
            return self.length - 1 - bit // 8, bit % 8
        return bit // 8, bit % 8


class Message(msgspec.Struct, frozen=True, dict=True):
    """The next message.

    `layout` yields its fields. It may be a generator, which only runs if a toxic needs the fields.
    `size` is its number of bytes, None if it extends to the end of the stream.
    An `open` message continues in `Part`s; `size` then covers only the bytes before them.
    `identity` names the message independently of scheduling, if the protocol allows it (http1:
    `PUT /bucket/key`).
    `sender` is the default owner for a field name without one;
    fields of entries are named `OWNER.field`.
    `awaits` holds what the sender of an open message expects
    from the other side before it sends the next part.
    `unnamed` says why there is no identity, if messages of this kind usually have one.
    `error` is the code of an error that the message reports, if its bytes alone do not show it.
    `main_identity` names the part that matters, if `identity` names what only prepares for it,
    as in `SET ...; INSERT ...`. Flip ids do not use it.
    `is_trailer` marks headers that follow a body, as in HTTP/2.
    `passengers` are further messages in the same bytes, such as gossip that is added to a ping.
    They have this message's size, and some of its fields, under the same names.
    `statement` is the text of the prepared statement that a request refers to.
    `is_empty` marks a reply that brings nothing, such as that of a queue without a job.
    """

    kind: str
    size: int | None
    layout: Iterable[Field]
    identity: str | None = None
    sender: str | None = None
    open: bool = False
    awaits: bytes = b""
    unnamed: str = ""
    error: str = ""
    main_identity: str = ""
    is_trailer: bool = False
    passengers: tuple[Message, ...] = ()
    statement: bytes = b""
    is_empty: bool = False

    @property
    def fields(self) -> tuple[Field, ...]:
        """Return all fields."""
        return self.layout if isinstance(self.layout, tuple) else self._located

    @cached_property
    def _located(self) -> tuple[Field, ...]:
        return tuple(self.layout)

    def select(self, kind: str | None, identity: str | None = None) -> Message:
        """Return the first of this message and its passengers that an aim matches.

        `identity` is a pattern. If nothing matches, return this message.
        """
        if not self.passengers:
            return self
        for message in (self, *self.passengers):
            if kind in (None, message.kind) and matches(identity or "*", message.identity or ""):
                return message
        return self

    def field(self, name: str) -> Field | None:
        """Return the field called `name`.

        A name without an owner can also mean a field of the sender's own entry.
        """
        own = f"{self.sender}.{name}" if self.sender is not None else None
        for field in self.fields:
            if field.name in (name, own):
                return field
        return None


class Part(msgspec.Struct, frozen=True):
    """The next `size` bytes of an open message.

    `length` of them, starting at `at`, continue `field`.
    The message ends with its `last` part. Between messages, a part holds bytes that belong to none.
    """

    size: int
    field: str = ""
    at: int = 0
    length: int = 0
    last: bool = False


class Parser(Protocol):
    """One direction of one connection. `BaseParser` has the optional members."""

    def read(self, data: bytes) -> Message | Part | int:
        """Return the message or part at the start of `data`.

        If `data` is too short to recognise it, return the number of bytes needed.
        `data` is never empty and may extend beyond the message.
        After a number, the next call passes the same bytes and more,
        so a parser may remember how far it got.
        Raises ValueError, with the reason, as soon as `data` cannot begin a message;
        bytes are held back until then.
        """


class BaseParser:
    """A `Parser` with a default for each optional member."""

    pass_over: Callable[[memoryview], int] | None = None
    """A method that is called before `read` while no toxic needs the messages.

    It returns the size of the messages at the start of the data that need not be read,
    which may extend beyond the data.
    """

    skim: Callable[[bytes], bool] | None = None
    """A method that may be called instead of `read`, between two messages.

    It gets a few bytes that no toxic needs. It returns True if they consist of whole messages,
    and later messages will be read as if these had been. Otherwise it changes nothing.
    """

    row_kinds: frozenset[str] = frozenset()
    """The kinds of messages after which `measure_rows` may be called instead of `read`."""

    @property
    def unanswered(self) -> int | None:
        """Return the number of requests whose reply has not begun, or None if it is unknown."""
        return None

    @property
    def is_open(self) -> bool:
        """Return whether more parts of the latest reply will follow."""
        return False

    def read(self, data: bytes) -> Message | Part | int:
        """See `Parser`."""
        raise NotImplementedError("a parser needs read")

    def stop(self, reason: str) -> None:
        """Note that the rest cannot be read, so that the other parser does not rely on it."""

    def exchange_skimmer(self) -> Callable[[bytes, bytes], bool] | None:
        """Return a function that skims the next bytes of the caller and the callee, or None.

        This is called on the caller's parser while both directions are between two messages.
        The function works as `skim` does, and is used until a parser is called again.
        """
        return None

    def measure_rows(
        self, data: memoryview, *, max_count: int, max_size: int, whole: bool
    ) -> tuple[int, int]:
        """Return the size and the number of the rows at the start of `data`.

        These are messages with the kind and identity of the latest one that need not be read:
        at most `max_count`, each of at most `max_size` bytes.
        The last of them may extend beyond `data`, unless `whole` is true.
        """
        raise NotImplementedError("a parser with row_kinds needs measure_rows")


class Conversation(msgspec.Struct):
    """The parsers of one connection: `up` from caller to callee, and `down`.

    They may share state: for example, a reply to HEAD has no body.
    """

    up: Parser
    down: Parser


class Wire(Protocol):
    """A protocol description, registered in the entry point group `straybit.wires`.

    `BaseWire` has the optional members.
    """

    @property
    def name(self) -> str:
        """Return its name, as used in a toxic's `wire` attribute."""

    @property
    def kinds(self) -> Mapping[str, Direction | None]:
        """Return the kinds of messages, each with its direction (None for both)."""

    @property
    def identity(self) -> str | None:
        """Return an example identity, such as `PUT /bucket/key`, or None if messages have none."""

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""

    def reseal(self, message: bytearray) -> bool:
        """Recompute the message's own checksum in place; return False if it has none."""
        return False

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return name, class and size in bits of every field that such a message may have.

        None for a variable size.
        Words in capitals are placeholders:
        `N` for a number, any other for any text, as in `argN` and `header.NAME`.
        Fields of an entry are named `OWNER.field`.
        """


class BaseWire:
    """A `Wire` with a default for each optional member."""

    name: str
    kinds: Mapping[str, Direction | None]
    identity: str | None

    opening: bytes = b""
    """A regular expression for the first bytes that a caller sends."""

    greeting: bytes = b""
    """A regular expression for the first bytes of a callee that speaks first."""

    setup: Collection[str] = frozenset()
    """The kinds, and first words of identities, that are only used to set up a connection."""

    about: Any = None  # the modules with the types of `about` and `errors` import this one
    """A `ProtocolInfo`, which says which bytes are data, what is an error, and more."""

    errors: Collection[Any] | None = None
    """The `ErrorRecipe`s for the toxic `server_error`; None for the built-in ones."""

    anywhere: bool = False
    """Whether the wire knows no protocol, and so can begin to read at any byte of a stream."""

    unasked: bytes | None = None
    """The first byte of a message from the callee that answers no request."""

    has_short_connections: bool = False
    """Whether a proxy reads the first messages only if a toxic comes, or many more follow.

    Until then, it reports nothing on that connection as unreadable.
    """

    open_datagram: Callable[[], Conversation] | None = None
    """A method that returns the parsers for UDP, if the protocol also uses that.

    Each call of those parsers gets exactly one whole datagram.
    They return one message of that size, or raise ValueError.
    """

    recognises_datagram: Callable[[bytes], bool] | None = None
    """A method that is the counterpart of `opening` for UDP.

    It never raises, and returns False for anything that could belong to another protocol.
    """

    def open(self) -> Conversation:
        """See `Wire`."""
        raise NotImplementedError("a wire needs open")

    def reseal(self, message: bytearray) -> bool:
        """See `Wire`."""
        return False

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """See `Wire`."""
        raise NotImplementedError("a wire needs fields")
