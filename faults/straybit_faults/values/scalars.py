"""Values in binary form: numbers, times and ids, as protocols and databases write them."""

from __future__ import annotations

import struct
import uuid
from collections.abc import Callable, Iterable, Iterator
from datetime import date, datetime, timedelta
from decimal import Context, Decimal
from functools import partial
from typing import NamedTuple

from straybit_faults.numbers import Form, format_number, plausible_bits_of, read_number
from straybit_faults.values.leaf import LeafType
from straybit_faults.wire import Field

MAX_DIGITS = 200
"""Longer numbers count as binary data."""

_EXACT = Context(prec=4 * MAX_DIGITS)
_POSTGRES_EPOCH = datetime(2000, 1, 1)
_NUMERIC_HEAD = struct.Struct(">HhHH")
_NUMERIC_BASE = 10_000
_NUMERIC_NEGATIVE = 0x4000
_DECIMAL128_BITS = 113
_DECIMAL128_BIAS = 6_176


class Scalar(NamedTuple):
    """A binary encoding.

    `read` returns the text of a value, and raises ValueError if it is not valid.
    `bits` yields the bits worth flipping; bit 0 is the lowest of the first byte.
    """

    type: LeafType
    read: Callable[[bytes], str]
    bits: Callable[[bytes], Iterable[int]]


def _big_endian(size: int, bits: Iterable[int]) -> Iterator[int]:
    """Convert the bits of a big-endian number, counted from its lowest, to those of its bytes."""
    for bit in bits:
        yield 8 * (size - 1 - bit // 8) + bit % 8


def _number(form: Form | None, *, little: bool) -> Scalar:
    def bits(data: bytes) -> Iterable[int]:
        plausible = plausible_bits_of(data, form, little=little)
        return plausible if little else _big_endian(len(data), plausible)

    def read(data: bytes) -> str:
        if not 0 < len(data) <= MAX_DIGITS:
            raise ValueError("not the size of a number")
        return format_number(read_number(data, form, little=little))

    return Scalar("number", read, bits)


def _read_numeric(data: bytes) -> str:
    """Read PostgreSQL's numeric; see `numeric_recv` in its source, which cuts off hidden digits."""
    if len(data) < _NUMERIC_HEAD.size:
        raise ValueError("a numeric without its head")
    count, weight, sign, scale = _NUMERIC_HEAD.unpack_from(data)
    is_complete = len(data) == _NUMERIC_HEAD.size + 2 * count
    if not is_complete or sign not in (0, _NUMERIC_NEGATIVE):
        raise ValueError("not a finite numeric")
    if max(4 * count, 4 * abs(weight), scale) > MAX_DIGITS:
        raise ValueError("a numeric with too many digits")
    whole = 0
    for digit in struct.unpack_from(f">{count}H", data, _NUMERIC_HEAD.size):
        if digit >= _NUMERIC_BASE:
            raise ValueError("an invalid digit in a numeric")
        whole = whole * _NUMERIC_BASE + digit
    shift = 4 * (weight + 1 - count) + scale
    scaled = whole * 10**shift if shift >= 0 else whole // 10**-shift
    return f"{Decimal(-scaled if sign else scaled).scaleb(-scale, _EXACT):f}"


def _read_decimal128(data: bytes) -> str:
    """Read IEEE 754's decimal128 with a binary coefficient, as BSON has it."""
    bits = int.from_bytes(data, "little")
    exponent = (bits >> _DECIMAL128_BITS & 0x3FFF) - _DECIMAL128_BIAS
    if len(data) != 16 or abs(exponent) > MAX_DIGITS:  # which includes NaN and infinity
        raise ValueError("not a finite decimal128")
    coefficient = bits & (1 << _DECIMAL128_BITS) - 1
    return f"{Decimal(-coefficient if bits >> 127 else coefficient).scaleb(exponent, _EXACT):f}"


def _decimal128_bits(data: bytes) -> Iterable[int]:
    coefficient = int.from_bytes(data, "little") & (1 << _DECIMAL128_BITS) - 1
    return range(max(1, coefficient.bit_length() - 1))


def _read_time(epoch: date, unit: timedelta, data: bytes) -> str:
    try:
        return str(epoch + unit * int.from_bytes(data, signed=True))
    except OverflowError:
        raise ValueError("not a finite time") from None


SCALARS: dict[str, Scalar] = {
    "int-be": _number(Form.SIGNED, little=False),
    "int-le": _number(Form.SIGNED, little=True),
    "uint-be": _number(None, little=False),
    "uint-le": _number(None, little=True),
    "float-be": _number(Form.FLOAT, little=False),
    "float-le": _number(Form.FLOAT, little=True),
    "varint": _number(Form.VARINT, little=True),
    "lenenc": _number(Form.LENENC, little=True),
    "pg-numeric": Scalar(
        "number", _read_numeric, lambda data: range(8 * _NUMERIC_HEAD.size, 8 * len(data))
    ),
    "decimal128": Scalar("number", _read_decimal128, _decimal128_bits),
    # From a second to half a year, and from a day to four months.
    "pg-timestamp": Scalar(
        "time",
        partial(_read_time, _POSTGRES_EPOCH, timedelta(microseconds=1)),
        lambda data: _big_endian(len(data), range(20, min(45, 8 * len(data)))),
    ),
    "pg-date": Scalar(
        "time",
        partial(_read_time, _POSTGRES_EPOCH.date(), timedelta(days=1)),
        lambda data: _big_endian(len(data), range(8)),
    ),
    # The last six bytes have neither the version nor the variant.
    "uuid": Scalar("uuid", lambda data: str(uuid.UUID(bytes=data)), lambda _: range(80, 128)),
}

_BY_FORM = {Form.FLOAT: "float", Form.SIGNED: "int", Form.INTEGER: "uint", None: "uint"}


def encoding_of(field: Field) -> str:
    """Return the encoding of a field's number, or else the one that its wire has given it."""
    if not field.is_number:
        return field.encoding
    if field.form in (Form.VARINT, Form.LENENC):
        return str(field.form)
    return f"{_BY_FORM[field.form]}-{'be' if field.number else 'le'}"
