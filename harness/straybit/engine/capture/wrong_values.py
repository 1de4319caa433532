"""The wrong value that a flip has made, and where it turns up later; pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass

from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import bare_name
from straybit_faults.aim import places_of
from straybit_faults.flip import Flip, FlipIdError, ToxicAim
from straybit_faults.receipt import Receipt
from straybit_faults.values.flips import CHANGED_BYTE, DAMAGED

MIN_TEXT_LENGTH = 4
MIN_NUMBER = 32
"""Shorter texts and smaller numbers turn up by chance."""
JUMP_FACTOR = 4
"""A counter does not become this many times as large in one step."""


@dataclass(frozen=True)
class WrongValue:
    """A value before and after a flip. `counter` is its name, if it is a number in binary form."""

    was: str
    became: str
    counter: str = ""

    def __str__(self) -> str:
        if self.counter:
            return f"{self.counter} {self.became} instead of {self.was}"
        return f'"{self.became}" instead of "{self.was}"'

    @property
    def is_searchable(self) -> bool:
        """Whether it is long enough to be recognised."""
        if self.counter:
            return int(self.became) >= max(MIN_NUMBER, JUMP_FACTOR * int(self.was))
        return len(self.became) >= MIN_TEXT_LENGTH

    @property
    def may_come_by_itself(self) -> bool:
        """Whether it could be a later reading of a counter or a clock, as `order-13` could."""
        if self.counter:
            return False
        pairs = enumerate(zip(self.was, self.became, strict=False))
        changed_at = next((index for index, (old, new) in pairs if old != new), 0)
        is_digit = self.became[changed_at : changed_at + 1].isdecimal()
        return is_digit and (self.became.isdecimal() or 2 * changed_at >= len(self.became))

    def is_in_text(self, text: str) -> bool:
        """Return whether a text shows it."""
        return self._is_in_bytes(text.encode(errors="replace"))

    def is_in(self, message: CapturedMessage) -> bool:
        """Return whether a message carries it."""
        if self.counter:
            return int(self.became) in self._counters_in(message)
        if self._is_in_bytes(message.data):
            return True
        return any(
            leaf.text == self.became or self._is_in_bytes(leaf.raw) for leaf in message.leaves
        )

    def is_explained_by(self, earlier: Iterable[CapturedMessage]) -> bool:
        """Return whether other messages had it already, or a counter was on its way to it."""
        if not self.counter:
            return any(map(self.is_in, earlier))
        numbers = (number for message in earlier for number in self._counters_in(message))
        return JUMP_FACTOR * max(numbers, default=0) > int(self.became)

    def _is_in_bytes(self, data: bytes) -> bool:
        return next(places_of(self.became.encode(), data), None) is not None

    def _counters_in(self, message: CapturedMessage) -> Iterator[int]:
        for field in message.fields:
            if field.number and field.name.rpartition(".")[2] == self.counter:
                yield int.from_bytes(message.data[field.at :][: field.length])


def wrong_value_of(receipt: Receipt) -> WrongValue | None:
    """Return what a flip has made of a value, if a search for that can prove anything."""
    value = _of_leaf(receipt) or _of_text(receipt) or _of_number(receipt)
    return value if value is not None and value.is_searchable else None


def _of_leaf(receipt: Receipt) -> WrongValue | None:
    if receipt.became in ("", DAMAGED, CHANGED_BYTE):
        return None
    return WrongValue(_without_ellipses(receipt.was), _without_ellipses(receipt.became))


def _without_ellipses(excerpt: str) -> str:
    return excerpt.removeprefix("...").removesuffix("...")


def _of_text(receipt: Receipt) -> WrongValue | None:
    with suppress(FlipIdError, KeyError, UnicodeDecodeError):
        aim = Flip.parse(receipt.flip).aim
        if isinstance(aim, ToxicAim) and not receipt.path:
            attributes = dict(aim.attributes)
            changed = bytearray(attributes["text"].encode())
            byte, bit = divmod(int(attributes["bit"]), 8)
            changed[byte] ^= 1 << bit
            return WrongValue(attributes["text"], changed.decode())
    return None


def _of_number(receipt: Receipt) -> WrongValue | None:
    offset = receipt.field_offset
    if offset is None or not receipt.number_size or receipt.form or receipt.little:
        return None
    start = offset - receipt.context_at
    content = bytes.fromhex(receipt.context)[max(0, start) : start + receipt.number_size]
    if len(content) < receipt.number_size:
        return None
    mask = sum(1 << bit for bit in receipt.field_bits)
    as_sent = int.from_bytes(content)
    was = as_sent if receipt.control else as_sent ^ mask
    return WrongValue(str(was), str(was ^ mask), counter=bare_name(receipt.field or ""))
