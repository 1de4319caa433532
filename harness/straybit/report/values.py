"""Format the value before and after a flip, and a hex dump of the surrounding bytes."""

from __future__ import annotations

import re
from ipaddress import IPv4Address
from itertools import groupby

import msgspec

from straybit.quoting import gate
from straybit.quoting.patterns import MASK, is_secret_name
from straybit_faults.numbers import Form, format_number, read_number
from straybit_faults.receipt import Receipt
from straybit_faults.wire import FieldClass

BYTES_PER_ROW = 8
"""Number of bytes in a row of the dump: few enough for a phone."""
EXCERPT_RADIUS = 16
"""Number of bytes of a long text that are shown on each side of the flip."""
MAX_WHOLE_BYTES = 48
"""A decoded value of up to this size, such as a UUID, is shown whole."""
MASK_RADIUS = 500
"""Number of bytes on each side of the flip that are searched for secrets."""

_VALUE_END = re.compile(rb"[\x00-\x1f\"'{}\[\](),;&=<>]")
"""Characters that end a value inside a larger text, such as a string in JSON."""
_NUMBER_END = re.compile(rb"[\x00-\x20\"'{}\[\](),;&=<>\\]|(?<=[\"']):")
"""Characters that end a number. A colon counts only after a quote, so 12:30 is one value."""
_DIGIT = re.compile(rb"\d")


class ChangedValue(msgspec.Struct, frozen=True, kw_only=True):
    """A value before and after a flip.

    `about` names the field or the message.
    `place` says which byte and bits changed, if known.
    `refused_by` names the part of the value's format that refuses the flip, as gzip's checksum.
    """

    about: str
    before: str
    after: str
    cls: FieldClass = FieldClass.PAYLOAD
    place: str = ""
    refused_by: str = ""


class Cell(msgspec.Struct, frozen=True):
    """One byte, as hex and as a character, and whether it was changed."""

    hex: str
    char: str
    changed: bool


class DumpRow(msgspec.Struct, frozen=True):
    """Up to eight bytes, starting at stream offset `at`."""

    at: int
    cells: tuple[Cell, ...]

    def merge_unchanged(self) -> list[Cell]:
        """Return the cells, with each series of unchanged bytes as one."""
        merged: list[Cell] = []
        for changed, group in groupby(self.cells, key=lambda cell: cell.changed):
            cells = list(group)
            if changed:
                merged += cells
            else:
                digits = " ".join(cell.hex for cell in cells)
                merged.append(Cell(digits, "".join(cell.char for cell in cells), changed))
        return merged


def change_of(receipt: Receipt) -> ChangedValue | None:
    """Return the changed value, or None if the receipt records no changed byte."""
    changes = _find_changes(receipt)
    if not changes:
        return None
    offset, old, new = changes[0]
    flipped_bits = old ^ new
    bits = [str(bit) for bit in range(8) if flipped_bits >> bit & 1]
    noun = "bit" if len(bits) == 1 else "bits"
    place = f"byte {offset}, {noun} {', '.join(bits)}, mask 0x{flipped_bits:02x}"
    if receipt.was:
        return msgspec.structs.replace(_decoded_change_of(receipt), place=place)
    before, after = _values_in_context(receipt, offset) or (f"0x{old:02x}", f"0x{new:02x}")
    return ChangedValue(about=receipt.field or "", before=before, after=after, place=place)


def _decoded_change_of(receipt: Receipt) -> ChangedValue:
    was = MASK if is_secret_name(receipt.path) else receipt.was
    change = decoded_change(receipt.path, was, receipt.became, receipt.refused_by)
    if not change.refused_by:
        return change
    return msgspec.structs.replace(change, after=f"{change.after} (refused by {change.refused_by})")


def decoded_change(about: str, was: str, became: str, refused_by: str = "") -> ChangedValue:
    """Return the change of a decoded value. Of a long text, only the changed part is shown."""
    if was == MASK or gate.mask(was) != was:
        before = after = MASK  # the gate would not recognise a secret after its flip
    else:
        before, after = _differing_parts(was, became)
    return ChangedValue(about=about, before=before, after=after, refused_by=refused_by)


def _differing_parts(was: str, became: str) -> tuple[str, str]:
    before = was.encode(errors="backslashreplace")
    after = became.encode(errors="backslashreplace")
    if max(len(before), len(after)) <= MAX_WHOLE_BYTES:
        return _text(before), _text(after)
    if len(before) != len(after):  # the value is not there any more
        return _text(before[:MAX_WHOLE_BYTES]) + "...", _text(after[:MAX_WHOLE_BYTES])
    pairs = enumerate(zip(before, after, strict=False))
    first_difference = next((at for at, (old, new) in pairs if old != new), 0)
    return readable(before, after, first_difference)


def _values_in_context(receipt: Receipt, offset: int) -> tuple[str, str] | None:
    """Return the value at a stream offset before and after the flip; None if it is not readable."""
    flipped, context_at = _context(receipt)
    if not 0 <= offset - context_at < len(flipped):
        return None
    original = bytearray(flipped)
    for changed_offset, old, _ in _find_changes(receipt):
        if 0 <= changed_offset - context_at < len(flipped):
            original[changed_offset - context_at] = old

    field_at = 0 if receipt.field_offset is None else receipt.field_offset - context_at
    size = receipt.number_size or receipt.field_size
    start = max(0, field_at)
    stop = None if size is None else field_at + size
    before = bytes(original[start:stop])
    after = flipped[start:stop]
    texts = _number(receipt, before, after) or readable(before, after, offset - context_at - start)
    if all(text.isascii() and text.isprintable() and "\\x" not in text for text in texts):
        return texts
    return None


def _number(receipt: Receipt, before: bytes, after: bytes) -> tuple[str, str] | None:
    """Format both values as numbers or IPv4 addresses; None unless the field is complete."""
    if receipt.field_bit is None or len(after) != receipt.number_size:
        return None
    if receipt.field_class == FieldClass.ADDRESS and len(after) == 4:
        return str(IPv4Address(before)), str(IPv4Address(after))
    return numbers_in(before, after, receipt.form, little=receipt.little)


def numbers_in(
    before: bytes, after: bytes, form: Form | None, *, little: bool
) -> tuple[str, str] | None:
    """Format both values as numbers; None if either is not a number in the encoding `form`."""
    try:
        old = read_number(before, form, little=little)
        new = read_number(after, form, little=little)
        return format_number(old), format_number(new)
    except ValueError:
        return None


def readable(before: bytes, after: bytes, at: int) -> tuple[str, str]:
    """Return the smallest readable part around the changed byte `at`, before and after the flip."""
    before, after = _mask_secrets(before, after, at)
    start, end = _around(before, at, _NUMBER_END)
    if not _DIGIT.search(before, start, end):  # a single word needs more context
        start, end = _around(before, at, _VALUE_END)
    window = slice(max(start, at - EXCERPT_RADIUS), min(end, at + EXCERPT_RADIUS))
    prefix = "..." if window.start > start else ""
    suffix = "..." if window.stop < end else ""
    return prefix + _text(before[window]) + suffix, prefix + _text(after[window]) + suffix


def _mask_secrets(before: bytes, after: bytes, at: int) -> tuple[bytes, bytes]:
    """Mask the secrets near `at` in both values, except for the changed bytes.

    Masking later would miss secrets that were truncated or changed by the flip.
    """
    start = max(0, at - MASK_RADIUS)
    masked = gate.mask_bytes(before[start : at + MASK_RADIUS])
    masked_before = bytearray(before)
    masked_after = bytearray(after)
    for index, byte in enumerate(masked, start):
        if index < len(after) and before[index] == after[index]:
            masked_before[index] = masked_after[index] = byte
    return bytes(masked_before), bytes(masked_after)


def _around(value: bytes, at: int, separator: re.Pattern[bytes]) -> tuple[int, int]:
    """Return where the part of `value` that holds the byte `at` starts and ends."""
    earliest = max(0, at - EXCERPT_RADIUS - 1)  # what precedes it is not shown
    separators_before = separator.finditer(value, earliest, at)
    start = max((match.end() for match in separators_before), default=earliest)
    separator_after = separator.search(value, at + 1)
    return start, separator_after.start() if separator_after else len(value)


def _text(value: bytes) -> str:
    """Return printable text as it is, and everything else escaped."""
    text = value.decode("utf-8", "backslashreplace")
    return text if text.isprintable() else repr(text)[1:-1]


def rows_of(receipt: Receipt) -> tuple[DumpRow, ...]:
    """Return the bytes around the change, in rows; none if the receipt has no readable bytes."""
    data, at = _context(receipt)
    changed = {offset for offset, _, _ in _find_changes(receipt)}
    cells = [
        Cell(f"{byte:02x}", chr(byte) if 0x20 <= byte < 0x7F else "·", at + place in changed)
        for place, byte in enumerate(data)
    ]
    return tuple(
        DumpRow(at + first, tuple(cells[first : first + BYTES_PER_ROW]))
        for first in range(0, len(cells), BYTES_PER_ROW)
    )


def _context(receipt: Receipt) -> tuple[bytes, int]:
    try:
        return bytes.fromhex(receipt.context), receipt.context_at
    except ValueError:
        return b"", 0


def _find_changes(receipt: Receipt) -> tuple[tuple[int, int, int], ...]:
    """Return offset, old and new value of every byte that was changed."""
    return tuple((offset, old, new) for offset, old, new in receipt.bytes if old != new)
