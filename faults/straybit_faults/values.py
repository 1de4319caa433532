"""Values in messages, such as a price, and the bits whose flip leaves them plausible.

For example, a digit stays a digit. All functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterator
from functools import cache
from unicodedata import category

from straybit_faults.about import ProtocolInfo, Value, WholeMessage
from straybit_faults.numbers import plausible_bits_of
from straybit_faults.wires.registry import find_wire, load_wires

LARGEST = 65_536
"""Number of bytes of a value that are searched for members, and flipped;
more would be slow and add nothing.
"""

MAX_DEPTH = 64
"""Maximum depth of nested JSON."""

_TOKEN = re.compile(
    rb'\s*(?:([{}\[\],:])|("(?:[^"\\]|\\.)*")|(-?\d[\d.eE+-]*)|true|false|null)', re.DOTALL
)
_JSON = re.compile(rb'\{\s*"')
_LIST = re.compile(rb'\s*\[\s*["\[{\d-]')
_FORM = re.compile(rb"[\w.%+\[\]-]+=[^&=\s]*(?:&[\w.%+\[\]-]+=[^&=\s]*)*")
_PAIR = re.compile(rb"([^&=]+)=([^&]*)")
_ELEMENT = re.compile(rb"<([\w:.-]+)(?:\s[^<>]*)?>([^<>]+)</\1>")
_ESCAPE = re.compile(rb"\\(?:u[0-9A-Fa-f]{4}|.)|%[0-9A-Fa-f]{2}|&#?\w+;", re.DOTALL)
_GZIP = b"\x1f\x8b"
_ZLIB = (b"\x78\x01", b"\x78\x5e", b"\x78\x9c", b"\x78\xda")
"""The first bytes of compressed data."""
_ANYTHING = re.compile(rb"[^\s\x21-\x2f:;=]")
_WIDE = re.compile(rb"[\xc2-\xf4][\x80-\xbf]+")
_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]")
_KINDS = (b"0123456789", b"abcdefghijklmnopqrstuvwxyz", b"ABCDEFGHIJKLMNOPQRSTUVWXYZ")


def about_wire(name: str) -> ProtocolInfo:
    """Return what is known about the protocol that a wire describes. Raises UnknownWireError."""
    about: ProtocolInfo = getattr(find_wire(name), "about", None) or ProtocolInfo()
    return about


def known_schemes() -> dict[str, tuple[str, int]]:
    """Return the schemes of URLs, such as `mysql`, each with its wire and its usual port."""
    return {
        scheme: (name, port)
        for name, _ in load_wires()
        for scheme, port in about_wire(name).schemes.items()
    }


def values_in(wire: str, message: WholeMessage) -> Iterator[Value]:
    """Yield the values in a message of that wire. JSON, XML and forms are split into their members.

    The name of a member is its path without numbers:
    in `{"items": [{"price": 19.99}]}`, it is `items.price`.
    """
    numbers = {field.name for field in message.fields if field.is_number}
    for value in about_wire(wire).values(message):
        if value.field in numbers:
            yield value
        else:
            yield from _members(message.data, value)


def plausible_bits(message: WholeMessage, value: Value) -> Iterator[int]:
    """Yield the bits whose flip leaves the value plausible, as its field counts them.

    A digit stays a digit, and a letter a letter of the same case. No number gets a zero in front.
    A number in binary form keeps its sign and its magnitude.
    In other data that is not text, every bit is plausible, except at the ends of compressed data.
    """
    field = next(field for field in message.fields if field.name == value.field)
    data = message.data[value.at : value.at + min(value.length, LARGEST)]
    start = 8 * (value.at - field.at)
    if field.is_number:
        yield from plausible_bits_of(data, field.form, little=not field.number)
        return
    if not is_text(data):
        first, last = _ends(data)
        yield from range(start + 8 * first, start + 8 * (len(data) - last))
        return
    escaped = {place for escape in _ESCAPE.finditer(data) for place in range(*escape.span())}
    first = data[:1] == b"-"  # the place of a first digit
    for place, byte in enumerate(data):
        for bit in _plausible(byte) if place not in escaped else ():
            if not (
                place == first and byte ^ 1 << bit == 0x30 and data[place + 1 : place + 2].isdigit()
            ):
                yield start + 8 * place + bit
    for found in _WIDE.finditer(data):  # the last byte has the lowest 6 bits of a character
        letter = found[0].decode(errors="replace")[0]
        for bit in range(6) if letter.isalpha() else ():
            if category(chr(ord(letter) ^ 1 << bit)) == category(letter):
                yield start + 8 * (found.end() - 1) + bit


def _ends(data: bytes) -> tuple[int, int]:
    """Return how many bytes at each end of compressed data are not content.

    They hold a header, or padding and a checksum.
    Decompressors ignore some of these bits, such as a file name.
    See RFC 1950, 2.2, and RFC 1952, 2.3.
    """
    if data.startswith(_GZIP):
        return (data.find(b"\0", 10) + 1 if data[3:4] == b"\x08" else 10), 9
    return (2, 5) if data.startswith(_ZLIB) else (0, 0)


def is_text(data: bytes) -> bool:
    """Return whether these bytes are text in UTF-8, which may end within a character."""
    try:
        text = data.decode()
    except UnicodeDecodeError as error:
        if error.start < len(data) - 3 or not error.start:
            return False
        text = data[: error.start].decode()
    return not _CONTROL.search(text)


@cache
def _plausible(byte: int) -> tuple[int, ...]:
    """Return the bits after whose flip a character of text is still of the same kind."""
    kind = next((kind for kind in _KINDS if byte in kind), b"")
    return tuple(bit for bit in range(8) if byte ^ 1 << bit in kind)


# -- members ---------------------------------------------------------------------------------------


def _members(data: bytes, value: Value) -> Iterator[Value]:
    """Yield the members of a value, and the text between them; the value itself if it has none."""
    at, stop = value.at, value.at + min(value.length, LARGEST)
    pattern = (
        _PAIR
        if _FORM.fullmatch(data, at, stop)
        else _ELEMENT
        if data[at : at + 1] == b"<"
        else None
    )
    named = [] if pattern is None else [one for one in pattern.finditer(data, at, stop) if one[2]]
    if named or data.startswith(b"<?xml", at):
        yield from (Value(_text(one[1]), value.field, one.start(2), len(one[2])) for one in named)
        return
    begin = _LIST.match(data, at, stop) or _JSON.search(data, at, stop)
    if begin is None:
        if value.length:
            yield value
        return
    while begin is not None:
        yield from _rest(data, value, at, begin.start())
        at = yield from _json(data, value, begin.start(), stop)
        begin = _JSON.search(data, at, stop)
    yield from _rest(data, value, at, stop)


def _rest(data: bytes, value: Value, start: int, stop: int) -> Iterator[Value]:
    """Yield the text around JSON, such as a leading checksum, unless it is only punctuation."""
    if _ANYTHING.search(data, start, stop):
        yield Value(value.name, value.field, start, stop - start)


def _json(data: bytes, value: Value, at: int, stop: int) -> Generator[Value, None, int]:
    """Yield the strings and numbers of JSON that begins at `at`.

    Return where it ends, or stops being JSON.
    """
    path: list[str | None] = []  # a name for each open bracket; None in a list
    text: re.Match[bytes] | None = None  # a string that may turn out to be a name
    while (token := _TOKEN.match(data, at, stop)) is not None and len(path) < MAX_DEPTH:
        at = token.end()
        if text is not None and token[1] == b":" and path and path[-1] is not None:
            path[-1] = _text(text[2][1:-1])
            text = None
            continue
        if text is not None and len(text[2]) > 2:
            yield Value(_name(path, value), value.field, text.start(2) + 1, len(text[2]) - 2)
        text = token if token[2] else None
        if token[3]:
            yield Value(_name(path, value), value.field, token.start(3), len(token[3]))
        elif token[1] in (b"{", b"["):
            path.append("" if token[1] == b"{" else None)
        elif token[1] in (b"}", b"]"):
            path.pop()
            if not path:
                break
    return at


def _name(path: list[str | None], value: Value) -> str:
    return ".".join(filter(None, path)) or value.name


def _text(name: bytes) -> str:
    return name.decode(errors="backslashreplace")
