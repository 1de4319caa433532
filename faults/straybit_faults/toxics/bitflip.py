"""`bitflip`: flips up to eight bits of a byte or a field, and never changes the length."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Annotated

import msgspec

from straybit_faults.about import drop_namesakes
from straybit_faults.draw import Draw
from straybit_faults.flip import MAX_BITS
from straybit_faults.toxics.content import Change, Content, Natural, forbid
from straybit_faults.values.places import ValueAim
from straybit_faults.wire import Direction, Field, FieldClass, Message

MAX_DRAWN = 3
"""Maximum number of random bits in one message (Sangchoolie et al., TDSC 2020:
more are rarely worse).
"""


class BitFlip(Content, kw_only=True, omit_defaults=True):
    """Flip `bit` or `bits`, counted within the field or the content, or 0..7 for an offset.

    Without either, the toxic flips `flips` (1 to 3) random bits of one field:
    of `field`, or of any field whose class is in `classes`. Guard bits are only flipped on request.

    With `path`, the toxic chooses the bit when the message passes: it takes number `choice` of
    the value's plausible flips, which begin with the largest change; -1 is the smallest.
    `ordinal` then counts values. For the attributes from `equals` to `skip`, see `ValueAim`.
    Of the toxics that have a `path` and a `group`, only one changes each message.
    `decoded` extends an aim at a `text` to equal values in other encodings.
    With `id_length`, the `text` begins an id of that many bytes, and its copies in the same message
    are changed, too. Each gets a receipt.
    """

    bit: int | None = None
    bits: list[int] | None = None
    flips: Annotated[int, msgspec.Meta(ge=1, le=MAX_DRAWN)] = 1
    classes: list[FieldClass] | None = None
    path: str | None = None
    choice: int = 0
    equals: str | None = None
    word: Natural | None = None
    start: Natural | None = None
    where: dict[str, str] | None = None
    skip: list[int] | None = None
    decoded: bool = False
    id_length: Natural = 0

    def check(self, direction: Direction) -> None:
        """Raise ValueError for bits that do not exist in any byte or field."""
        super().check(direction)
        self._check_value_aim()
        bits = self.aimed
        if self.offset is not None and not (bits and all(0 <= bit < 8 for bit in bits)):
            raise ValueError("a flip by offset needs a bit in 0..7")
        if self.burst and not (bits and all(0 <= bit < 8 for bit in bits)):
            raise ValueError("a flip by burst needs a bit in 0..7")
        if self.content and not (bits and all(0 <= bit < 8 * len(self.content) for bit in bits)):
            raise ValueError("a flip by content needs a bit of that content")
        if len(bits) > MAX_BITS or len(set(bits)) != len(bits) or any(bit < 0 for bit in bits):
            raise ValueError(f"bits must be 1 to {MAX_BITS} different numbers from 0 on")
        if bits and not self.is_about_bytes and self.field is None:
            raise ValueError("bit and bits need the name of their field")
        if self.classes is not None and not self.classes:
            raise ValueError("classes needs at least one class to draw from")
        if self.field is not None and self.classes is not None:
            raise ValueError("give a field or classes, not both")

    def _check_value_aim(self) -> None:
        if self.decoded and self.text is None:
            raise ValueError("decoded needs a text")
        if self.id_length and not 0 < len(self.content) <= self.id_length:
            raise ValueError("id_length needs a text that is not longer than the id")
        if self.path is None:
            parts = (self.equals, self.word, self.start, self.where, self.skip)
            if any(part is not None for part in parts):
                raise ValueError("equals, word, start, where and skip need a path")
            return
        if self.message is None or self.repair:
            raise ValueError("a path needs a wire and a message, and no repair")
        others = ("field", "bit", "bits", "classes", "rate", "every", "count", "until")
        forbid(self, "path", *others, "process")

    def copied_id(self, found: bytes) -> bytes:
        """See Content."""
        return found[: self.id_length]

    @property
    def value_aim(self) -> ValueAim | None:
        """See Content."""
        if self.decoded:
            return ValueAim(equals=self.text)
        if self.path is None:
            return None
        where, skip = self.where or {}, self.skip or ()
        return ValueAim(
            path=self.path,
            equals=self.equals,
            word=self.word,
            start=self.start,
            where=where,
            skip=skip,
        )

    @property
    def drawn(self) -> int:
        """Return the number of random numbers for one message: one for each bit."""
        return self.flips

    def fits(self, message: Message) -> bool:
        """Return whether the message has a byte that can be changed."""
        return bool(self._candidates(message)) if self.field is None else super().fits(message)

    def pick(self, message: Message, draws: Sequence[Draw]) -> tuple[Field, list[Change] | None]:
        """Return the named field, or a random one weighted by size."""
        if self.field is not None:
            return super().pick(message, draws)
        fields = self._candidates(message)
        if not fields:
            raise ValueError(f"{message.kind} has no bytes of class {', '.join(self._classes())}")
        place = draws[0].byte(sum(field.length or 0 for field in fields))
        for field in fields:
            if place < (field.length or 0):
                break
            place -= field.length or 0
        places = [
            (place, draws[0].bit()),
            *((one.byte(field.length or 0), one.bit()) for one in draws[1:]),
        ]
        return field, _changes(places)

    def _candidates(self, message: Message) -> list[Field]:
        """Return the fields to choose from."""
        return [
            field
            for field in drop_namesakes(message.fields)
            if field.length and field.cls in self._classes()
        ]

    def _classes(self) -> list[FieldClass]:
        return self.classes if self.classes is not None else [FieldClass.PAYLOAD]

    def changes(self, field: Field, draws: Sequence[Draw]) -> list[Change]:
        """Return one change per byte."""
        if self.aimed:
            return _changes(field.locate(bit) for bit in self.aimed)
        return _changes((one.byte(field.length or 0), one.bit()) for one in draws)

    @property
    def aimed(self) -> list[int]:
        """Return the bits that the client specified."""
        return self.bits if self.bits is not None else [] if self.bit is None else [self.bit]


def _changes(places: Iterable[tuple[int, int]]) -> list[Change]:
    """Return one change per byte for pairs of (byte, bit)."""
    masks: dict[int, int] = {}
    for at, bit in places:
        masks[at] = masks.get(at, 0) | 1 << bit
    return [Change(at, mask) for at, mask in masks.items()]
