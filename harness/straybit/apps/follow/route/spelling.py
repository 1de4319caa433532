"""How a value may be written in bytes whose structure is unknown, and its plausible flips there.

This module does no I/O.
"""

from __future__ import annotations

import base64
import json
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from functools import lru_cache
from urllib.parse import quote, quote_plus, unquote_plus

import msgspec

from straybit_faults.aim import places_of
from straybit_faults.values.places import MAX_REMEMBERED_VALUES, PART_BYTES

_NUMBER = re.compile(r"-?\d{1,18}(\.\d{1,9})?")

_BINARY = {"d": "64-bit float", "f": "32-bit float", "q": "64-bit integer", "i": "32-bit integer"}
"""Codes of `struct` for numbers in messages."""

EXCERPT_BYTES = PART_BYTES
"""Number of bytes by which a long value is recognised."""
RECORDED_BYTES = 32_768
"""Number of bytes of a long value that are certainly recorded."""

MIN_BINARY_INTEGER = 256
"""Smaller integers are not searched for in binary form: too many bytes look like them."""


class Spelling(msgspec.Struct, frozen=True):
    """A value as it is written in a message. `read` returns the value for changed `data`."""

    name: str
    data: bytes
    read: Callable[[bytes], str]


class Excerpt(str):
    """A long value, such as an uploaded file, by the name under which it is shown.

    `data` is a part of it.
    """

    data: bytes

    @classmethod
    def of(cls, whole: bytes, *, is_complete: bool = True) -> Excerpt:
        """Return the name of a value, with some bytes from the middle of its recorded part."""
        size = f"{len(whole):,} bytes" if is_complete else f"over {len(whole) // 1000} kB"
        found = cls(f"the upload of {size}")
        middle = min(len(whole), RECORDED_BYTES) // 2
        found.data = whole[middle : middle + EXCERPT_BYTES]
        return found

    def with_data(self, data: bytes) -> Excerpt:
        """Return an excerpt of the same name that has other bytes."""
        other = Excerpt(self)
        other.data = data
        return other


def spellings_of(value: str) -> Iterator[Spelling]:
    """Yield the ways in which a value may be written, except base64."""
    texts: dict[str, Callable[[bytes], str]] = {
        quote(value, safe=""): _from_url,
        quote_plus(value): _from_url,
        json.dumps(value)[1:-1]: lambda data: str(json.loads(b'"%s"' % data)),
        value: bytes.decode,
    }
    yield from (Spelling("text", text.encode(), read) for text, read in reversed(texts.items()))
    if _NUMBER.fullmatch(value) is None:
        return
    number = Decimal(value)
    places = max(0, -int(number.as_tuple().exponent))
    whole = int(number.scaleb(places))
    if places and abs(whole) >= MIN_BINARY_INTEGER:
        yield Spelling(
            "text without the point",
            b"%d" % whole,
            lambda data: str(Decimal(data.decode()).scaleb(-places)),
        )
    for code, name in _BINARY.items():
        is_float = code in "df"
        if abs(whole) < MIN_BINARY_INTEGER and not (is_float and places):
            continue
        for order in "><":
            with suppress(struct.error):  # it is too large
                data = struct.pack(order + code, float(number) if is_float else whole)
                yield Spelling(name, data, _reader(order + code, 0 if is_float else places, places))


@lru_cache(maxsize=MAX_REMEMBERED_VALUES)
def _known_spellings(value: str) -> tuple[Spelling, ...]:
    return tuple(spellings_of(value))


@lru_cache(maxsize=MAX_REMEMBERED_VALUES)
def _all_bytes_of(value: str) -> frozenset[bytes]:
    spellings = (*_known_spellings(value), *_in_base64(value.encode()))
    return frozenset(spelling.data for spelling in spellings)


def _from_url(data: bytes) -> str:
    return unquote_plus(data.decode())


def _reader(code: str, shift: int, places: int) -> Callable[[bytes], str]:
    def read(data: bytes) -> str:
        (found,) = struct.unpack(code, data)
        return str(Decimal(found).scaleb(-shift).quantize(Decimal(1).scaleb(-places)))

    return read


def find_value(value: str, data: bytes) -> Iterator[tuple[int, Spelling]]:
    """Yield the places of a value in a message, each with the way in which it is written there."""
    if isinstance(value, Excerpt):
        changed = Spelling("text", value.data, lambda _: "a changed byte")
        yield from ((at, changed) for at in places_of(value.data, data))
        return
    if not any(map(data.__contains__, _all_bytes_of(value))):
        return
    for spelling in _known_spellings(value):
        if spelling.name.startswith("text"):
            yield from ((at, spelling) for at in places_of(spelling.data, data))
        elif spelling.data in data:
            yield data.find(spelling.data), spelling
    for spelling in _in_base64(value.encode()):
        if spelling.data in data:
            yield data.find(spelling.data), spelling


@lru_cache(maxsize=MAX_REMEMBERED_VALUES)
def _in_base64(text: bytes) -> tuple[Spelling, ...]:
    """Return the ways to write a text in base64.

    Three bytes become four characters, so there are three.
    """
    spellings = []
    for shift in range(3):
        coded = base64.b64encode(bytes(shift) + text + bytes(-(shift + len(text)) % 3))
        first = -(-8 * shift // 6)  # characters that depend on the text alone
        own = coded[first : 8 * (shift + len(text)) // 6]
        if len(own) < 5:
            continue

        def read(
            changed: bytes, shift: int = shift, first: int = first, coded: bytes = coded
        ) -> str:
            whole = coded[:first] + changed + coded[first + len(changed) :]
            return base64.b64decode(whole, validate=True)[shift : shift + len(text)].decode()

        spellings.append(Spelling("base64", own, read))
    return tuple(spellings)


def plausible_flips(value: str, spelling: Spelling) -> list[tuple[int, str]]:
    """Return the bits whose flip leaves another plausible value, with that value.

    The largest changes come first.
    """
    if isinstance(value, Excerpt):
        return [(bit, spelling.read(b"")) for bit in range(0, 8 * len(value.data), 9)]
    found = []
    for bit in range(8 * len(spelling.data)):
        changed = bytearray(spelling.data)
        changed[bit // 8] ^= 1 << bit % 8
        with suppress(ValueError, ArithmeticError):
            now = spelling.read(bytes(changed))
            if is_like(value, now):
                found.append((bit, now))
    if _NUMBER.fullmatch(value):
        found.sort(key=lambda flip: -abs(Decimal(flip[1]) - Decimal(value)))
    return found


def is_like(value: str, other: str) -> bool:
    """Return whether `other` looks as plausible as `value`.

    Digits stay digits, and letters stay letters.
    """
    if _NUMBER.fullmatch(value):
        with suppress(InvalidOperation):
            was, now = Decimal(value), Decimal(other)
            has_same_magnitude = was * now > 0 and abs(was) / 10 < abs(now) < abs(was) * 10
            return was != now and has_same_magnitude and not re.match(r"-?0\d", other)
        return False
    if value == other or len(value) != len(other):
        return False
    return all(was == now or _are_alike(was, now) for was, now in zip(value, other, strict=True))


def _are_alike(one: str, other: str) -> bool:
    return any(test(one) and test(other) for test in (str.isdigit, str.islower, str.isupper))
