"""Text in messages: its escapes, and the bits whose flip leaves a character of the same kind."""

from __future__ import annotations

import binascii
import html
import json
import re
from bisect import bisect_left
from collections.abc import Callable, Iterator
from functools import cache, lru_cache, partial
from unicodedata import category

NUMBER = re.compile(r"-?(?:0|[1-9]\d{0,39})(?:[.,]\d{1,40})?(?:[eE][+-]?\d{1,3})?", re.ASCII)
"""A number as programs and people write it. With a zero in front, it is a code."""

_ANY_ESCAPE = re.compile(rb"\\(?:u[0-9A-Fa-f]{4}|.)|%[0-9A-Fa-f]{2}|&#?\w+;", re.DOTALL)
_WIDE = re.compile(rb"[\xc2-\xf4][\x80-\xbf]+")
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
_KINDS = (b"0123456789", b"abcdefghijklmnopqrstuvwxyz", b"ABCDEFGHIJKLMNOPQRSTUVWXYZ")


def _from_json(escape: bytes) -> bytes:
    text: str = json.loads(b'"%s"' % escape)
    return text.encode(errors="replace")


def _from_percent(escape: bytes) -> bytes:
    return b" " if escape == b"+" else bytes.fromhex(escape[1:].decode())


def _from_xml(escape: bytes) -> bytes:
    return html.unescape(escape.decode()).encode(errors="replace")


_SURROGATE_PAIR = rb"\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}"
ESCAPES: dict[str, tuple[re.Pattern[bytes], Callable[[bytes], bytes]]] = {
    "json": (re.compile(_SURROGATE_PAIR + rb'|\\u[0-9a-fA-F]{4}|\\["\\/bfnrt]'), _from_json),
    "percent": (re.compile(rb"%[0-9A-Fa-f]{2}|\+"), _from_percent),
    "xml": (re.compile(rb"&#?\w{1,8};"), _from_xml),
    "quoted-printable": (re.compile(rb"=[0-9A-F]{2}|=\r?\n|=\Z"), binascii.a2b_qp),
    "encoded-word": (re.compile(rb"=[0-9A-Fa-f]{2}|_"), partial(binascii.a2b_qp, header=True)),
    "lines": (re.compile(rb"\r?\n"), lambda _: b""),
}
"""The pattern of each kind of escape, and the function that decodes one."""


def unescape(kind: str, data: bytes) -> bytes:
    """Return the bytes that escaped text stands for."""
    pattern, decode = ESCAPES[kind]
    return pattern.sub(lambda escape: decode(escape[0]), data)


def escaped_offset(kind: str, data: bytes, offset: int) -> int:
    """Return the position in escaped text of the unescaped byte at `offset`."""
    starts, shifts = _index_escapes(kind, data)
    return offset + shifts[bisect_left(starts, offset)]


@lru_cache(maxsize=4)
def _index_escapes(kind: str, data: bytes) -> tuple[list[int], list[int]]:
    """Return where each escape begins in the unescaped text, and the bytes saved before it."""
    pattern, decode = ESCAPES[kind]
    starts: list[int] = []
    shifts = [0]
    for escape in pattern.finditer(data):
        starts.append(escape.start() - shifts[-1])
        shifts.append(shifts[-1] + len(escape[0]) - len(decode(escape[0])))
    return starts, shifts


def is_text(data: bytes) -> bool:
    """Return whether these bytes are text in UTF-8, which may end within a character."""
    try:
        text = data.decode()
    except UnicodeDecodeError as error:
        if error.reason != "unexpected end of data" or not error.start:
            return False
        text = data[: error.start].decode()
    return not _CONTROL.search(text)


@cache
def _bits_within_kind(byte: int) -> tuple[int, ...]:
    """Return the bits after whose flip a character of text is still of the same kind."""
    kind = next((kind for kind in _KINDS if byte in kind), b"")
    return tuple(bit for bit in range(8) if byte ^ 1 << bit in kind)


def plausible_text_bits(data: bytes) -> Iterator[int]:
    """Yield the bits after whose flip a digit is a digit, and a letter one of the same case.

    No number gets a zero in front, and escapes are left alone.
    """
    escaped = {place for escape in _ANY_ESCAPE.finditer(data) for place in range(*escape.span())}
    first_digit = 1 if data.startswith(b"-") else 0
    for place, byte in enumerate(data):
        leads_digits = place == first_digit and data[place + 1 : place + 2].isdigit()
        for bit in _bits_within_kind(byte) if place not in escaped else ():
            if not (leads_digits and byte ^ 1 << bit == ord("0")):
                yield 8 * place + bit
    for found in _WIDE.finditer(data):  # the last byte has the lowest 6 bits of a character
        letter = found[0].decode(errors="replace")[0]
        for bit in range(6) if letter.isalpha() else ():
            if category(chr(ord(letter) ^ 1 << bit)) == category(letter):
                yield 8 * (found.end() - 1) + bit


def look_alike(text: str, other: str) -> bool:
    """Return whether two texts differ only in characters of the same kind."""
    if text == other or len(text) != len(other):
        return False
    changes = ((old, new) for old, new in zip(text, other, strict=True) if old != new)
    return all(old.isalnum() and category(old) == category(new) for old, new in changes)
