"""The declarations of which a framed wire is made.

`framed` reads messages with them, and exports them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, Protocol

import msgspec

from straybit_faults.numbers import Form
from straybit_faults.wire import Direction, Field, FieldClass, Message


@dataclass(frozen=True)
class Part:
    """A field of a frame.

    `size` is its number of bytes.
    A negative size extends to that many bytes before the end of the frame, None extends to the end.
    A string is the name of the numeric part that holds the size.
    Bytes are a delimiter that ends the field.
    `at` is the offset of the field in the frame; by default, the field follows the previous part.
    If `nullable`, a number with all bits set means that there is no value;
    by default, if it has more than one byte.
    `form` says how a number is written, unless it is an unsigned integer.
    VARINT and LENENC have a size of their own.
    `inside` yields the fields in a part that has a structure of its own, such as BSON.
    It gets the part's first 16 KiB, and the positions of its fields count from there.
    """

    name: str
    size: int | str | bytes | None = None
    cls: FieldClass = FieldClass.PAYLOAD
    number: bool = False
    at: int | None = None
    nullable: bool | None = None
    form: Form | None = None
    inside: Callable[[bytes], Iterator[Field]] | None = None

    @property
    def bits(self) -> int | None:
        """Return the field's size in bits, or None if it varies between frames."""
        return 8 * self.size if isinstance(self.size, int) and self.size > 0 else None


def number(
    name: str,
    size: int | None = None,
    cls: FieldClass = FieldClass.PAYLOAD,
    *,
    at: int | None = None,
    nullable: bool | None = None,
    form: Form | None = None,
) -> Part:
    """Return a part that holds a number in the byte order of its frame."""
    return Part(name, size, cls, number=True, at=at, nullable=nullable, form=form)


class Repeat(msgspec.Struct, frozen=True):
    """Parts that are repeated.

    `{}` in their names is replaced by the number of the repetition, starting with 1.
    `times` is the name of the numeric part that holds the number of repetitions.
    Bytes are a delimiter after the last repetition; None repeats until the end of the frame.
    """

    times: str | bytes | None
    parts: tuple[Part | Repeat, ...]


class Kind(msgspec.Struct, frozen=True):
    """A kind of message, and the parts that follow those common to all frames.

    `answer` describes the next frame from the other side, if it has its own format.
    `then` describes everything after this frame, in both directions.
    `error` is the name of the part that holds the code of an error, if the message reports one.
    `lazy` locates the parts only when they are needed,
    for messages that come by the thousand, such as rows.
    `piece` is the size of the head, with length and tags,
    of a frame that carries a piece of a large content.
    While no toxic needs them,
    the frames that follow it are passed over if their heads differ only in the length.
    """

    name: str
    parts: tuple[Part | Repeat, ...] = ()
    answer: Frames | None = None
    then: Frames | None = None
    error: str = ""
    lazy: bool = False
    piece: int = 0


class Kinds(msgspec.Struct, frozen=True):
    """A tag at byte `at`, whose values each select a kind of message or another tag to check.

    All values have the same number of bytes.
    An unlisted value means `other`, or is an error if there is no `other`.
    """

    at: int
    values: Mapping[bytes, Kind | Kinds | Expected]
    other: Kind | Kinds | Expected | None = None


class Expected(msgspec.Struct, frozen=True):
    """Kinds of messages without a tag of their own.

    The session tells them apart by its own state and the byte at `at`.
    The session knows them by the keys of `kinds`.
    """

    at: int
    kinds: Mapping[str, Kind | Kinds]


class Frames(msgspec.Struct, frozen=True, kw_only=True):
    """How the frames of one direction are delimited and identified.

    `length_at` and `length_size` locate the length field,
    which is big-endian unless `little` is set.
    A frame has as many bytes as this field says plus `length_adds`, but at most `largest`;
    if `length_size` is 0, every frame has `length_adds` bytes.
    `parts` are the fields at the start of all frames.
    `first` holds the valid values of the first byte;
    a frame that begins with any other is read as `otherwise`.
    """

    parts: tuple[Part | Repeat, ...] = ()
    kinds: Kind | Kinds | Expected = Kind("frame")
    length_at: int = 0
    length_size: int = 4
    length_adds: int = 4
    little: bool = False
    largest: int = 16_777_216
    first: bytes = b""
    otherwise: Frames | None = None


class Checksum(msgspec.Struct, frozen=True):
    """A CRC32 or CRC32C of the whole frame, in four big-endian bytes at `at`.

    It is computed with these bytes set to 0.
    """

    at: int
    algorithm: Literal["crc32", "crc32c"] = "crc32c"


class Session(Protocol):
    """State of one connection, taken from earlier messages to name later ones.

    `BaseSession` has the optional members.
    """

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Return `message` with its identity and more descriptive field names.

        `text` returns the first 4 KiB of a field's value,
        or as many bytes as its second argument says.
        If they have not arrived yet, it raises an exception, and `name` is called again later:
        get all texts before changing any state.
        Raises ValueError if the rest of the connection cannot be read.
        """


class BaseSession:
    """A `Session` with a default for each optional member."""

    direction: Direction = Direction.UP
    """The direction of the current message, which the parser sets."""

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """See `Session`."""
        raise NotImplementedError("a session needs name")

    def expect(self, kinds: Expected, first: int, size: int) -> str:
        """Return the kind of a frame of that size, given the byte that `kinds` names.

        This changes no state.
        """
        raise NotImplementedError("a session needs expect if any frames have Expected kinds")

    def pass_over(self, data: memoryview, count: int) -> int:
        """Count up to `count` frames with equal heads at the start of `data`; return how many.

        Override this if the session counts pieces; see `Kind`.
        """
        return count
