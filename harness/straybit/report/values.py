"""What a flip changed: the value before and after, as a person would write it,
and the bytes around it. Pure.
"""

from __future__ import annotations

import re
from ipaddress import IPv4Address

import msgspec

from straybit_faults.numbers import Form, format_number, read_number
from straybit_faults.receipt import Receipt
from straybit_faults.wire import FieldClass

WIDTH = 8
"""Number of bytes in a row of the dump: few enough for a phone."""
NEAR = 16
"""Number of bytes of a long text that are shown on each side of the flip."""

_MARK = re.compile(rb"[\x00-\x1f\"'{}\[\](),;&=<>]")
"""Characters that end a value inside a larger text, such as a string in JSON."""
_SPACE = re.compile(rb"[\x00-\x20\"'{}\[\](),;&=<>\\]|(?<=[\"']):")
"""Characters that end a number. A colon does only after a name in quotes: 12:30 is one value."""
_DIGIT = re.compile(rb"\d")


class ChangedValue(msgspec.Struct, frozen=True, kw_only=True):
    """A value before and after a flip.

    `about` names its field or its message, and `place` says which byte and bits changed,
    if that is known.
    """

    about: str
    before: str
    after: str
    cls: FieldClass = FieldClass.PAYLOAD
    place: str = ""


class Cell(msgspec.Struct, frozen=True):
    """One byte, as hex and as a character, and whether it was changed."""

    hex: str
    char: str
    changed: bool


class DumpRow(msgspec.Struct, frozen=True):
    """Up to eight bytes, starting at stream offset `at`."""

    at: int
    cells: tuple[Cell, ...]


def change_of(receipt: Receipt) -> ChangedValue | None:
    """Return what the flip changed; None if it changed nothing, or the receipt does not say."""
    changed = _find_changes(receipt)
    if not changed:
        return None
    offset, was, now = changed[0]
    data, start = _context(receipt)
    at = offset - start
    bits = ", ".join(str(bit) for bit in range(8) if (was ^ now) >> bit & 1)
    place = f"byte {offset}, bit{'s' * (',' in bits)} {bits}, mask 0x{was ^ now:02x}"
    before, after = f"0x{was:02x}", f"0x{now:02x}"
    if 0 <= at < len(data):
        sent = bytearray(data)
        for each, old, _ in changed:
            if 0 <= each - start < len(data):
                sent[each - start] = old
        begin = 0 if receipt.field_offset is None else receipt.field_offset - start
        size = receipt.number_size or receipt.field_size
        value = slice(max(0, begin), None if size is None else begin + size)
        fields = bytes(sent[value]), data[value]
        texts = _number(receipt, *fields) or readable(*fields, at - value.start)
        if all(text.isascii() and text.isprintable() and "\\x" not in text for text in texts):
            before, after = texts
    return ChangedValue(about=receipt.field or "", before=before, after=after, place=place)


def _number(receipt: Receipt, before: bytes, after: bytes) -> tuple[str, str] | None:
    """Return the values of a field that is a number or an address,
    if these are all of its bytes.
    """
    if receipt.field_bit is None or len(after) != receipt.number_size:
        return None
    if receipt.field_class == FieldClass.ADDRESS and len(after) == 4:
        return str(IPv4Address(before)), str(IPv4Address(after))
    return numbers_in(before, after, receipt.form, little=receipt.little)


def numbers_in(
    before: bytes, after: bytes, form: Form | None, *, little: bool
) -> tuple[str, str] | None:
    """Return two numbers as people write them; None if one of them is no number in this form."""
    try:
        return format_number(read_number(before, form, little=little)), format_number(
            read_number(after, form, little=little)
        )
    except ValueError:
        return None


def readable(before: bytes, after: bytes, at: int) -> tuple[str, str]:
    """Return the smallest readable part of a value that holds its changed byte `at`,
    before and after the flip.
    """
    start, end = _around(before, at, _SPACE)
    if not _DIGIT.search(before, start, end):  # a single word needs more context
        start, end = _around(before, at, _MARK)
    window = slice(max(start, at - NEAR), min(end, at + NEAR))
    marks = ("..." if window.start > start else "", "..." if window.stop < end else "")
    one, other = (_text(text[window]).join(marks) for text in (before, after))
    return one, other


def _around(value: bytes, byte: int, ends: re.Pattern[bytes]) -> tuple[int, int]:
    """Return where the part of `value` that holds `byte` starts and ends."""
    first = max(0, byte - NEAR - 1)  # what precedes it is not shown
    start = max((found.end() for found in ends.finditer(value, first, byte)), default=first)
    return start, next((found.start() for found in ends.finditer(value, byte + 1)), len(value))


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
        DumpRow(at + first, tuple(cells[first : first + WIDTH]))
        for first in range(0, len(cells), WIDTH)
    )


def _context(receipt: Receipt) -> tuple[bytes, int]:
    try:
        return bytes.fromhex(receipt.context), receipt.context_at
    except ValueError:
        return b"", 0


def _find_changes(receipt: Receipt) -> tuple[tuple[int, int, int], ...]:
    """Return offset, old and new value of every byte that was changed."""
    return tuple((at, was, now) for at, was, now in receipt.bytes if was != now)
