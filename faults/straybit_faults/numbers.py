"""How numbers are written in messages: fixed or variable size, signed or floating point; pure."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from enum import StrEnum
from math import isfinite


class Form(StrEnum):
    """How a number is written. Integers and floats have a byte order, which is given separately."""

    INTEGER = "integer"
    """An unsigned integer."""
    SIGNED = "signed"
    """An integer in two's complement."""
    FLOAT = "float"
    """IEEE 754, in 4 or 8 bytes."""
    VARINT = "varint"
    """7 bits in each byte, least significant first;
    bit 7 means that another byte follows (protobuf).
    """
    LENENC = "lenenc"
    """One byte, or a mark from 0xFC to 0xFE and 2, 3 or 8 bytes.

    0xFB stands for no value (MySQL).
    """


_MARKS = {0xFC: 3, 0xFD: 4, 0xFE: 9}
"""Sizes of the numbers that begin with these bytes."""

MAX_VARINT = 10
"""Number of bytes that 64 bits need."""

SIGNIFICANT = 6
"""Number of a float's highest bits whose flip changes it visibly, by more than 1 %."""


def size_of(form: Form, start: bytes) -> int:
    """Return the size of a number of variable size, given its first bytes; 0 if more are needed.

    Raises ValueError.
    """
    if form is Form.LENENC:
        return _MARKS.get(start[0], 1) if start else 0
    size = next((at for at, byte in enumerate(start[:MAX_VARINT], 1) if byte < 0x80), 0)
    if not size and len(start) >= MAX_VARINT:
        raise ValueError(f"a number of more than {MAX_VARINT} bytes")
    return size


def read_number(data: bytes, form: Form | None = None, *, little: bool = False) -> float | None:
    """Return the number, an int or a float; None if there is no value.

    Raises ValueError if it is not of this form.
    """
    if form is Form.VARINT:
        value = sum((byte & 0x7F) << 7 * at for at, byte in enumerate(data))
        return value - (1 << 64) if value >> 63 else value
    if form is Form.LENENC:
        return None if data[:1] == b"\xfb" else int.from_bytes(data[1:] or data, "little")
    if form is Form.FLOAT:
        if len(data) not in (4, 8):
            raise ValueError(f"a float of {len(data)} bytes")
        layout = ("<" if little else ">") + {4: "f", 8: "d"}[len(data)]
        exact: float = struct.unpack(layout, data)[0]
        rounded = (float(f"{exact:.{digits}g}") for digits in (7, 8, 9) if len(data) == 4)
        return next((one for one in rounded if struct.pack(layout, one) == data), exact)
    return int.from_bytes(data, "little" if little else "big", signed=form is Form.SIGNED)


def plausible_bits_of(
    data: bytes, form: Form | None = None, *, little: bool = False
) -> Iterator[int]:
    """Yield the bits whose flip leaves a number plausible, least significant first.

    Bits are numbered as in the number's field.
    An integer keeps its highest bit and its sign, a float its exponent.
    """
    value = read_number(data, form, little=little)
    if value is None:
        return
    if form is Form.FLOAT:
        mantissa = 52 if len(data) == 8 else 23
        if not value:
            yield 8 * len(data) - 2  # 2.0 instead of 0.0
        elif isfinite(value):
            yield from range(mantissa - SIGNIFICANT, mantissa)
        return
    for bit in range(max(1, int(abs(value)).bit_length() - 1)):
        if form is Form.VARINT:
            yield 8 * (bit // 7) + bit % 7
        elif form is Form.LENENC and len(data) == 1 and data[0] ^ 1 << bit >= 0xFB:
            continue  # the byte would become a mark
        else:
            yield bit + 8 * (form is Form.LENENC and len(data) > 1)


def format_number(number: float | None) -> str:
    """Format a number for display."""
    return "NULL" if number is None else str(number)
