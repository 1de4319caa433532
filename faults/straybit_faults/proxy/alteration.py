"""One toxic's change to one message."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from dataclasses import dataclass

from straybit_faults.toxics import Content, Matcher, Whole
from straybit_faults.toxics.content import Change, Decision
from straybit_faults.toxics.copies import Changed, FieldPiece
from straybit_faults.values import ValueFlip
from straybit_faults.wire import Field, Message

DRAWN_FROM = 64
"""Number of bytes of an endless field from which a random position is chosen."""


@dataclass(eq=False)
class Alteration:
    """A toxic's decision about one message or one byte of the stream, and its result."""

    matcher: Matcher
    decision: Decision
    message: Message | None = None
    is_taken: bool = True
    """False if the toxic was not aimed at the message and only needs to see it."""
    field: Field | None = None
    waiting: list[Change] | None = None
    """Changes to bytes that have not arrived yet; None if the changes are not chosen yet."""
    patches: int = 0
    """Number of changes that are not applied yet."""
    done: list[Changed] = dataclasses.field(default_factory=list)
    last: int = 0
    """Offset of the last changed byte in the stream that the receiver gets."""
    span: tuple[int, int] | None = None
    """Stream offsets of the message, if its end was known at its beginning."""
    found_in: tuple[Message, Field | None] | None = None
    """Where a toxic that is aimed at content has found it, if a wire can tell."""
    value: tuple[str, ValueFlip] | None = None
    """The path of the value that a toxic was aimed at, and what becomes of it."""
    is_repaired: bool = False
    is_over: bool = False
    """Whether the result was already reported."""

    @property
    def toxic(self) -> Content:
        """Return the content toxic's attributes."""
        toxic: Content = self.matcher.attributes
        return toxic

    @property
    def needs_whole(self) -> bool:
        """Return whether the toxic needs the complete message."""
        return self.toxic.repair or isinstance(self.toxic, Whole)

    def aim(self, message: Message) -> Field:
        """Return the field to change. Raises ValueError if the message has none."""
        message = message.select(self.toxic.message, self.toxic.identity)
        self.field, self.waiting = self.toxic.pick(message, self.decision.draws)
        return self.field

    def locate(self, run: FieldPiece) -> Iterator[tuple[int, Change]]:
        """Yield the changes that apply to a run of the field's bytes, with their positions.

        Raises ValueError if the changes cannot apply to the field.
        """
        if self.waiting is None:
            assert self.field is not None
            length = self.field.length
            if length is None and self.toxic.draws_place:
                length = min(run.length, DRAWN_FROM)
            field = Field(self.field.name, self.field.at, length, self.field.cls, self.field.number)
            self.waiting = self.toxic.changes(field, self.decision.draws)
        here = [
            change for change in self.waiting if run.first <= change.at < run.first + run.length
        ]
        self.waiting = [change for change in self.waiting if change not in here]
        for change in here:
            yield run.at + change.at - run.first, change

    def change(
        self, data: bytearray | memoryview, place: int, change: Change, *, offset: int
    ) -> Changed | None:
        """Change the byte at `place` in `data`; return None if it already has the new value."""
        before = data[place]
        mask = change.mask if change.value is None else change.value ^ before
        if not mask:
            return None
        data[place] = before if self.decision.control else before ^ mask
        self.done.append(Changed(offset, change.at, before, data[place], mask, place))
        return self.done[-1]

    def bits(self) -> tuple[int, ...]:
        """Return the changed bits as the field numbers them."""
        if self.field is None or self.message is None:
            return ()
        number, length = self.field.number, self.field.length or 0
        places = [(length - 1 - one.at if number else one.at, one.mask) for one in self.done]
        return tuple(8 * byte + bit for byte, mask in places for bit in range(8) if mask >> bit & 1)

    @property
    def field_name(self) -> str | None:
        """Return the field's name as the toxic spells it.

        Ordinals are counted under that name.
        """
        return None if self.field is None else self.toxic.field or self.field.name
