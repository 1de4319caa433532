"""The bits on the wire whose flip leaves a value plausible, and what the value then becomes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from decimal import Decimal
from itertools import islice
from typing import NamedTuple

import msgspec

from straybit_faults.about import WholeMessage
from straybit_faults.values import layers
from straybit_faults.values.leaf import Leaf
from straybit_faults.values.scalars import SCALARS
from straybit_faults.values.text import ESCAPES, NUMBER, is_text, look_alike, plausible_text_bits
from straybit_faults.values.tree import decode, values_in
from straybit_faults.wire import Field

SEARCHED_BYTES = 24
"""Of a longer value, only this many bytes in its middle are tried one by one."""
PYTHON_COST_FACTOR = 8
"""Each byte that is unpacked in Python counts this often towards `MAX_TRIED_BYTES`."""
MAX_TRIED_BITS = 8_192
MAX_TRIED_BYTES = 33_554_432
"""Limits of the search behind layers: the number of bits, and what is unpacked for all of them."""
MAX_DAMAGING_FLIPS = 24
"""Number of flips that are offered if compressed data has no bit that only changes the value."""
MIN_FLOAT_CHANGE = Decimal("0.004")
"""Smaller relative changes of a float could vanish when it is rounded."""
MAX_SHOWN = 200
SHOWN_AROUND = 20
"""A text of more than `MAX_SHOWN` characters is cut to this many on each side of the change."""

GROUPED_NUMBER = re.compile(
    r"(?<![\d.,])(?:\d{1,3}(?:,\d{3}){1,4}\.|\d{1,3}(?:\.\d{3}){1,4},)\d{1,2}(?![.,]?\d)", re.ASCII
)
"""An amount with separators between its thousands: 1,299.99 or 1.299,99."""

CHANGED_BYTE = "a changed byte"
DAMAGED = "damaged data"


class ValueFlip(NamedTuple):
    """The flip of one bit, as its field counts them, and the value before and after it.

    `refused_by` names the format's own check, if the receiver cannot get past it.
    """

    bit: int
    became: str
    refused_by: str = ""
    was: str = ""


class _Outcome(NamedTuple):
    """A leaf's bytes after a flip; None if they cannot be unpacked.

    `is_alone` means that nothing around them has changed.
    """

    raw: bytes | None
    refused_by: str = ""
    is_alone: bool = True


def plausible_bits(message: WholeMessage, leaf: Leaf) -> Iterator[int]:
    """Yield the bits whose flip leaves the value plausible, as its field counts them.

    A digit stays a digit, and a letter a letter of the same case. No number gets a zero in front.
    A number in binary form keeps its sign and its magnitude, and stays valid.
    In other data, every bit is plausible.
    """
    field = _field_of(message, leaf)
    if leaf.steps:
        bits: Iterable[int] = _search(message, leaf)
    else:
        bits = (8 * leaf.at + bit for bit in _own_bits(leaf, leaf.bytes_in(message.data)))
    return (_to_field_bit(field, bit) for bit in bits)


def ranked_flips(message: WholeMessage, leaf: Leaf) -> list[ValueFlip]:
    """Return plausible flips with their effects. Of a number, the largest changes come first."""
    field = _field_of(message, leaf)
    raw = leaf.bytes_in(message.data)
    if leaf.steps:
        bits = _search(message, leaf)
    else:
        start, stop = _searched_part(leaf, raw)
        bits = [8 * (leaf.at + start) + bit for bit in _own_bits(leaf, raw[start:stop])]
        if leaf.type == "number":
            bits = [
                bit for bit in bits if _is_plausible(leaf, _flip(raw, bit - 8 * leaf.at))
            ] or bits
        elif leaf.type == "bytes":
            bits = bits[::9]  # another bit in each byte
    flips = [describe_flip(message, leaf, _to_field_bit(field, bit)) for bit in bits]
    if leaf.type == "number":
        was = to_decimal(leaf.text) or Decimal(0)
        flips.sort(key=lambda flip: -abs((to_decimal(flip.became) or was) - was))
    return flips


def describe_flip(message: WholeMessage, leaf: Leaf, field_bit: int) -> ValueFlip:
    """Return what the receiver decodes for a leaf after a bit of its field is flipped."""
    bit = message_bit(_field_of(message, leaf), field_bit)
    raw = leaf.bytes_in(message.data)
    outcome = _Unpacker(message, leaf).after(bit)
    _, was = decode(leaf.encoding, raw)
    if leaf.type == "bytes":
        became = DAMAGED if outcome.raw is None else CHANGED_BYTE
        return ValueFlip(field_bit, became, outcome.refused_by, "binary data")
    became = DAMAGED
    with suppress(ValueError):
        if outcome.raw is not None:
            type, text = decode(leaf.encoding, outcome.raw)
            became = DAMAGED if type == "bytes" else text
    if len(was) > MAX_SHOWN:
        was, became = _excerpts(was, became)
    return ValueFlip(field_bit, became, outcome.refused_by, was)


def leaf_at(wire: str, message: WholeMessage, field: str, field_bit: int) -> Leaf | None:
    """Return the leaf that the flip of a field's bit changes, or None."""
    located = next((one for one in message.fields if one.name == field), None)
    if located is None:
        return None
    bit = message_bit(located, field_bit)

    def leaves_around(version: WholeMessage) -> list[Leaf]:
        leaves = values_in(wire, version)
        return [one for one in leaves if one.field == field and 0 <= bit // 8 - one.at < one.length]

    around = leaves_around(message)
    if len(around) > 1:
        flipped = msgspec.structs.replace(message, data=_flip(message.data, bit))
        for before, after in zip(around, leaves_around(flipped), strict=False):
            if before.raw != after.raw:
                return before
    return next(iter(around), None)


def to_decimal(text: str) -> Decimal | None:
    """Return the number that a text stands for, or None."""
    if GROUPED_NUMBER.fullmatch(text):
        text = text.replace("," if text.rfind(".") > text.rfind(",") else ".", "")
    return Decimal(text.replace(",", ".")) if NUMBER.fullmatch(text) else None


# -- counting bits ---------------------------------------------------------------------------------


def message_bit(field: Field, field_bit: int) -> int:
    """Return the position of a field's bit in the message, whose bit 0 is in its first byte."""
    byte, bit = divmod(field_bit, 8)
    return 8 * (field.at + _reversed_if_number(field, byte)) + bit


def _to_field_bit(field: Field, bit_in_message: int) -> int:
    byte, bit = divmod(bit_in_message, 8)
    return 8 * _reversed_if_number(field, byte - field.at) + bit


def _reversed_if_number(field: Field, byte: int) -> int:
    return (field.length or 0) - 1 - byte if field.number else byte


def _field_of(message: WholeMessage, leaf: Leaf) -> Field:
    return next(field for field in message.fields if field.name == leaf.field)


def _flip(data: bytes, bit: int) -> bytes:
    byte = bit // 8
    if not 0 <= byte < len(data):
        return data
    return data[:byte] + bytes([data[byte] ^ 1 << bit % 8]) + data[byte + 1 :]


# -- what is plausible -----------------------------------------------------------------------------


def _own_bits(leaf: Leaf, raw: bytes) -> Iterable[int]:
    """Return the plausible bits in a leaf's own bytes."""
    if leaf.encoding in ("pg-numeric", "decimal128"):
        bits = SCALARS[leaf.encoding].bits(raw)
        return [bit for bit in bits if _is_plausible(leaf, _flip(raw, bit))]
    if leaf.encoding in SCALARS:
        return SCALARS[leaf.encoding].bits(raw)
    if leaf.type == "bytes" and not is_text(raw):
        start, stop = _without_wrapping(raw)
        return range(8 * start, 8 * stop)
    return plausible_text_bits(raw)


def _without_wrapping(data: bytes) -> tuple[int, int]:
    """Return the part of compressed data between its header and its checksum.

    Decompressors ignore some of the other bits; see RFC 1950, 2.2, and RFC 1952, 2.3.
    """
    match layers.compression_of(data):
        case "gzip":
            has_name = data[3:4] == b"\x08"
            return data.find(b"\0", 10) + 1 if has_name else 10, len(data) - 9
        case "zlib":
            return 2, len(data) - 5
    return 0, len(data)


def _is_plausible(leaf: Leaf, raw: bytes) -> bool:
    """Return whether other bytes in the place of a leaf look as plausible as its own."""
    try:
        type, text = decode(leaf.encoding, raw)
    except ValueError:
        return False
    if text == leaf.text or type != leaf.type:
        return False
    if leaf.encoding not in SCALARS and type != "bytes" and not look_alike(leaf.text, text):
        return False
    if type != "number":
        return True
    was, now = to_decimal(leaf.text), to_decimal(text)
    if not was or not now:
        return was is not None and now is not None and abs(was - now) < 10
    is_visible = not leaf.encoding.startswith("float") or abs(now / was - 1) > MIN_FLOAT_CHANGE
    return is_visible and Decimal("0.1") < now / was < 10


def _searched_part(leaf: Leaf, raw: bytes) -> tuple[int, int]:
    """Return the part of a leaf's bytes in which single bits are tried."""
    if leaf.encoding in SCALARS or len(raw) <= SEARCHED_BYTES:
        return 0, len(raw)
    if leaf.type != "bytes" and len(raw) <= MAX_SHOWN:
        return 0, len(raw)
    start = (len(raw) - SEARCHED_BYTES) // 2
    if leaf.type != "bytes":  # begin with a word, so that no escape or character is cut
        start = raw.rfind(b" ", start - SEARCHED_BYTES, start) + 1 or start
    return start, start + SEARCHED_BYTES


def _excerpts(was: str, became: str) -> tuple[str, str]:
    pairs = enumerate(zip(was, became, strict=False))
    change = next((index for index, (old, new) in pairs if old != new), 0)
    shown = slice(max(0, change - SHOWN_AROUND), change + SHOWN_AROUND)
    return f"...{was[shown]}...", became if became == DAMAGED else f"...{became[shown]}..."


# -- behind layers ---------------------------------------------------------------------------------


def unpacked_around(message: WholeMessage, leaf: Leaf) -> Iterator[bytes]:
    """Yield the content of each layer around a leaf, the outermost first."""
    content = message.data
    for step in leaf.steps:
        content = layers.unpack(step, content[step.at : step.at + step.length]).content
        yield content


class _Unpacker:
    """Unpacks the layers around a leaf again after a flip."""

    def __init__(self, message: WholeMessage, leaf: Leaf) -> None:
        self._leaf = leaf
        self._buffers = [message.data, *unpacked_around(message, leaf)]
        """The message, and the content of each step."""
        self.cost = sum(map(len, self._buffers))
        if any(step.layer in layers.PYTHON_DECODERS for step in leaf.steps):
            self.cost *= PYTHON_COST_FACTOR

    def locate(self, start: int, stop: int) -> tuple[int, int]:
        """Return the part of the message that may hold this part of the innermost content."""
        for step, buffer in zip(self._leaf.steps[::-1], self._buffers[-2::-1], strict=True):
            start, stop = layers.locate(step, buffer[step.at : step.at + step.length], start, stop)
            start, stop = step.at + start, step.at + min(stop, step.length)
        return start, stop

    def after(self, bit: int) -> _Outcome:
        """Return what becomes of the leaf if this bit of the message is flipped."""
        leaf = self._leaf
        buffer = _flip(self._buffers[0], bit)
        if not leaf.steps:
            return _Outcome(leaf.bytes_in(buffer))
        refused_by = ""
        is_alone = True
        for step, original in zip(leaf.steps, self._buffers, strict=False):
            is_alone &= _differs_only_in(buffer, original, step.at, step.length)
            packed = buffer[step.at : step.at + step.length]
            is_alone &= step.layer not in ESCAPES or _keeps_escapes(packed, original, step.at)
            try:
                buffer, refusal = layers.unpack(step, packed)
            except ValueError:
                is_check = layers.is_compression(step.layer)
                return _Outcome(None, refused_by or (f"{step.layer}'s decoder" if is_check else ""))
            refused_by = refused_by or refusal
        length = len(leaf.raw)
        is_alone &= _differs_only_in(buffer, self._buffers[-1], leaf.inner_at, length)
        if len(buffer) != len(self._buffers[-1]):
            return _Outcome(None, refused_by)
        return _Outcome(buffer[leaf.inner_at : leaf.inner_at + length], refused_by, is_alone)


def _differs_only_in(data: bytes, original: bytes, at: int, length: int) -> bool:
    return data[:at] == original[:at] and data[at + length :] == original[at + length :]


def _keeps_escapes(text: bytes, buffer: bytes, at: int) -> bool:
    """Return whether only letters and digits differ, so that the text's container stays valid."""
    original = buffer[at : at + len(text)]
    return text.translate(None, _ALPHANUMERIC) == original.translate(None, _ALPHANUMERIC)


_ALPHANUMERIC = bytes(byte for byte in range(128) if chr(byte).isalnum())


def _search(message: WholeMessage, leaf: Leaf) -> list[int]:
    """Return the bits of the message whose flip makes a leaf behind layers another plausible value.

    Compressed data may have none, if it only refers to an earlier copy of the value.
    Then return flips that change that copy as well, or else flips that the format refuses.
    """
    unpacker = _Unpacker(message, leaf)
    first, last = _searched_part(leaf, leaf.raw)
    start, stop = unpacker.locate(leaf.inner_at + first, leaf.inner_at + last)
    limit = min(MAX_TRIED_BITS, MAX_TRIED_BYTES // unpacker.cost)
    has_structure = leaf.encoding in SCALARS and not leaf.encoding.endswith(("-be", "-le"))
    own_bits = set(_own_bits(leaf, leaf.raw)) if has_structure else None

    clean: list[int] = []
    shared: list[int] = []
    refused: list[int] = []
    for bit in islice(range(8 * start, 8 * stop), limit):
        outcome = unpacker.after(bit)
        if outcome.raw is not None and _is_plausible(leaf, outcome.raw):
            if own_bits is None or _changes_only(leaf.raw, outcome.raw, own_bits):
                (clean if outcome.is_alone else shared).append(bit)
        elif outcome.refused_by:
            refused.append(bit)
    if clean or not any(layers.is_compression(step.layer) for step in leaf.steps):
        return clean
    return shared or refused[:MAX_DAMAGING_FLIPS]


def _changes_only(raw: bytes, changed: bytes, bits: set[int]) -> bool:
    """Return whether two values differ only in these bits."""
    difference = int.from_bytes(raw, "little") ^ int.from_bytes(changed, "little")
    return all(bit in bits for bit in range(difference.bit_length()) if difference >> bit & 1)
