"""`setbyte`: changes one byte to another value, as bad memory does."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

import msgspec

from straybit_faults.draw import Draw
from straybit_faults.toxics.content import Change, Content, Natural
from straybit_faults.wire import Direction, Field


class SetByte(Content, kw_only=True):
    """Set byte `byte` of the field to `value`, or XOR it with `mask` (1..255).

    What is left out is random.
    """

    byte: Natural | None = None
    value: Annotated[int, msgspec.Meta(ge=0, le=255)] | None = None
    mask: Annotated[int, msgspec.Meta(ge=1, le=255)] | None = None

    def check(self, direction: Direction) -> None:
        """Raise ValueError for a value together with a mask."""
        super().check(direction)
        if self.value is not None and self.mask is not None:
            raise ValueError("give a value or a mask, not both")
        if not self.is_about_bytes and self.field is None:
            raise ValueError("aiming setbyte at a message needs the name of a field")

    @property
    def aimed(self) -> list[int]:
        """Return the first bit of the byte that was given."""
        return [] if self.byte is None else [8 * self.byte]

    def changes(self, field: Field, draws: Sequence[Draw]) -> list[Change]:
        """Return the change to the byte."""
        one = draws[0]
        at = self.byte if self.byte is not None else one.byte(field.length or 0)
        if field.length is not None and at >= field.length:
            raise ValueError(f"field {field.name} has bytes 0..{field.length - 1}, not {at}")
        if self.value is not None:
            return [Change(at, value=self.value)]
        return [Change(at, self.mask if self.mask is not None else one.mask())]
