"""Messages that can be flipped, the values in them, and planned flips.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from straybit.capture.messages import CapturedMessage
from straybit_faults.about import Value
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.values import about_wire, values_in
from straybit_faults.wire import Direction

ValueKey = tuple[str, str, Direction, str]
"""Identifies a value across tests: its link, kind of message, direction and name."""

ENCRYPTED = "encrypted data"
"""The name of the only value in an encrypted message."""


class PlannedFlip(msgspec.Struct, frozen=True, kw_only=True):
    """One bit of one message of one test.

    The message is number `ordinal` of its `kind` in that direction over `link` while `test` runs.
    `bit` counts from the start of `field`. `value` names the value that contains the bit,
    such as `price`.
    """

    test: str
    link: str
    direction: Direction
    wire: str
    message: str
    kind: str
    ordinal: int
    field: str
    bit: int
    control: bool = False
    value: str = ""

    @property
    def value_key(self) -> ValueKey:
        """Identifies the value."""
        return (self.link, self.kind, self.direction, self.value)

    @property
    def is_encrypted(self) -> bool:
        """Whether TLS protects the message.

        A connection may start without TLS, as in PostgreSQL.
        """
        return self.message in about_wire(self.wire).opaque

    @property
    def message_key(self) -> tuple[str, ...]:
        """Identifies the message; see `Candidate.key`."""
        return (self.test, self.link, self.direction, self.message, self.kind, str(self.ordinal))

    @property
    def flip(self) -> Flip:
        """The flip without the test; its text form is a flip id."""
        identity = None if self.kind == self.message else self.kind
        aim = FieldAim(self.message, self.ordinal, self.field, (self.bit,), identity=identity)
        return Flip(Link.parse(self.link), self.direction, aim, self.control)


class Candidate(msgspec.Struct, frozen=True, kw_only=True):
    """A message that every baseline run of `test` sends, as it was in the last of these runs.

    `values` are the parts of it that are worth flipping.
    """

    test: str
    kind: str
    ordinal: int
    sent: CapturedMessage
    values: tuple[Value, ...] = ()

    @property
    def row(self) -> tuple[str, str, Direction]:
        """Identifies the row of the report in which the message is counted."""
        return (self.sent.link, self.kind, self.sent.direction)

    @property
    def key(self) -> tuple[str, ...]:
        """Identifies the message; see `PlannedFlip.message_key`."""
        return (
            self.test,
            self.sent.link,
            self.sent.direction,
            self.sent.kind,
            self.kind,
            str(self.ordinal),
        )

    def flip_at(self, field: str, bit: int, value: str, *, control: bool) -> PlannedFlip:
        """Return the flip of a bit in this message."""
        return PlannedFlip(
            test=self.test,
            link=self.sent.link,
            direction=self.sent.direction,
            wire=self.sent.wire,
            message=self.sent.kind,
            kind=self.kind,
            ordinal=self.ordinal,
            field=field,
            bit=bit,
            control=control,
            value=value,
        )


def planned_flips_of(flip: Flip, targets: Sequence[Candidate]) -> Iterator[PlannedFlip]:
    """Yield `flip` once for every test that sends the message at which it is aimed."""
    if not isinstance(flip.aim, FieldAim):
        return
    field_name = flip.aim.field
    bit = flip.aim.bits[0]
    for candidate in targets:
        planned = candidate.flip_at(field_name, bit, "", control=flip.control)
        field = candidate.sent.field(field_name)
        if planned.flip != flip or field is None:
            continue
        if bit < 8 * candidate.sent.size_of(field):
            value = value_at(candidate.sent, field_name, bit)
            yield msgspec.structs.replace(planned, value=value)


def value_at(
    message: CapturedMessage, field: str, bit: int, values: Iterable[Value] | None = None
) -> str:
    """Return the name of the value that contains a bit of `field`, or an empty string.

    Search `values`, by default all values of the message.
    """
    located = message.field(field)
    field_start = 0 if located is None else located.at
    offset = field_start + bit // 8
    if values is None:
        values = data_in(message)
    for value in values:
        if value.field == field and value.at <= offset < value.at + value.length:
            return value.name
    return ""


def data_in(message: CapturedMessage) -> Iterator[Value]:
    """Yield the values in a message. Encrypted content is one value."""
    if message.kind not in about_wire(message.wire).opaque:
        yield from values_in(message.wire, message)
    elif message.fields:
        last = message.fields[-1]
        yield Value(ENCRYPTED, last.name, last.at, len(message.data) - last.at)
