"""Find a value among the leaves of a message, by what it equals or by where it stands."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import lru_cache
from typing import NamedTuple
from zlib import crc32

import msgspec

from straybit_faults.about import Value, WholeMessage
from straybit_faults.aim import places_of
from straybit_faults.values.flips import GROUPED_NUMBER, to_decimal
from straybit_faults.values.leaf import Leaf
from straybit_faults.values.scalars import SCALARS
from straybit_faults.values.text import ESCAPES, escaped_offset
from straybit_faults.values.tree import decode, leaves_of, values_in
from straybit_faults.wire import FieldClass

CENTS = 100
FLOAT_ERROR = Decimal("1e-7")
MAX_FLOAT_ERROR = Decimal("0.001")
"""A number is still the same after it was rounded to a float of 32 bits, unless cents change."""
PART_BYTES = 16
"""Size of the part of a long value at which a flip can be aimed."""
MAX_INDEXED_TEXTS = 64
"""Number of texts whose words are remembered, since each is searched for many values."""
MAX_REMEMBERED_VALUES = 256
SIZE_MARGIN = 1e-6
MIN_COMPARED_SIZE = 1e-300
MAX_COMPARED_SIZE = 1e300
"""Between these sizes, floats that differ by more than the margin belong to different numbers."""

_WORD = re.compile(r"\w+(?:[.,-]\w+)*")
_DECIMAL_IN_TEXT = re.compile(r"(?<![\d.])(?:(?<!\w)-)?\d+[.,]\d+(?!\.?\d)", re.ASCII)
_INTEGER_IN_TEXT = re.compile(r"(?<![\w.])(?:(?<!\w)-)?\d+(?!\w|\.\d)", re.ASCII)
_MINOR_UNIT = re.compile(r"cent|minor|amount", re.IGNORECASE)
_ID = re.compile(r"(?:^|[._])(?:id|pk|uuid)$", re.IGNORECASE)
_ABOUT_THE_MESSAGE = re.compile(
    r"header\.(?:date|host|user-agent|referer|origin|accept|sec-|cache-|connection|server|vary)"
)


def all_leaves(wire: str, message: WholeMessage) -> list[Leaf]:
    """Return the leaves of a message's data, then those of its URL's path and its headers."""
    others = []
    for field in message.fields:
        is_header = field.name.startswith("header.") and field.cls is FieldClass.PAYLOAD
        if field.name == "target":
            path = message.data[field.at : field.at + (field.length or 0)].partition(b"?")[0]
            others.append(Value(field.name, field.name, field.at, len(path)))
        elif is_header and not _ABOUT_THE_MESSAGE.match(field.name):
            others.append(Value(field.name, field.name, field.at, field.length or 0))
    return [*values_in(wire, message), *leaves_of(message, others)]


class Match(NamedTuple):
    """A place of a value: all of `whole`, or the part `leaf` of its text.

    `word` is the number of words before such a part, and `start` the number of bytes before
    a part of a long value. `scale` is 100 if the place has cents, 0.01 if the value has,
    and -1 if the place has the opposite sign.
    """

    leaf: Leaf
    whole: Leaf
    word: int | None = None
    scale: Decimal = Decimal(1)
    start: int | None = None


def find_equal(data: bytes, leaves: Iterable[Leaf], value: str) -> list[Match]:
    """Return the places of a value, in order. `data` has the bytes of the message.

    Numbers are equal however they are written. In a longer text, only whole words match.
    Cents match if their name says so, or if the message has no other place: 1999 may be a year.
    """
    number, needle, sizes = _search_terms(value)
    matches = []
    for leaf in leaves:
        if leaf.text == value:
            matches.append(Match(leaf, leaf))
        elif leaf.type == "number":
            is_close = bisect_right(sizes, _size_of(leaf.text)) % 2
            if is_close and (scale := _scale_between(number, leaf.text)):
                matches.append(Match(leaf, leaf, scale=scale))
        elif leaf.type == "text" and needle in leaf.text:
            matches += _matches_in_text(data, leaf, list(_find_words(leaf.text, value, number)))
    if not matches:
        return matches
    certain = [one for one in matches if abs(one.scale) == 1 or _MINOR_UNIT.search(one.leaf.name)]
    return certain or matches


def find_packed(leaves: Iterable[Leaf], content: bytes) -> Iterator[Leaf]:
    """Yield the places of `content` in text and binary data behind a layer, such as a mask."""
    for leaf in leaves:
        if leaf.steps and leaf.type in ("text", "bytes") and leaf.encoding not in SCALARS:
            for at in places_of(content, leaf.raw):
                yield _slice(leaf, leaf.raw, at, at + len(content))


class _SearchTerms(NamedTuple):
    """Quick tests that rule out most leaves before they are compared with a value.

    A text that has the value contains `needle`. The size of an equal number is in one of the
    ranges whose starts and ends alternate in `sizes`.
    """

    number: Decimal | None
    needle: str
    sizes: tuple[float, ...]


@lru_cache(maxsize=MAX_REMEMBERED_VALUES)
def _search_terms(value: str) -> _SearchTerms:
    number = to_decimal(value)
    if number is None:
        return _SearchTerms(None, value, ())
    needle = str(int(abs(number)))[-3:]
    size = abs(float(number))
    if not MIN_COMPARED_SIZE < size < MAX_COMPARED_SIZE:
        return _SearchTerms(number, needle, (0.0,))
    margins = (1 - SIZE_MARGIN, 1 + SIZE_MARGIN)
    sizes = (size * scale * margin for scale in (1 / CENTS, 1, CENTS) for margin in margins)
    return _SearchTerms(number, needle, tuple(sizes))


def _size_of(number: str) -> float:
    try:
        return abs(float(number))
    except ValueError:  # it has a comma
        return abs(float(to_decimal(number) or 0))


def _matches_in_text(data: bytes, leaf: Leaf, spans: Sequence[tuple[int, int]]) -> Iterator[Match]:
    if not spans:
        return
    raw = leaf.bytes_in(data)
    word_ends = _word_ends(leaf.text)
    for start, stop in spans:
        yield Match(_narrow(raw, leaf, start, stop), leaf, bisect_right(word_ends, start))


def _scale_between(number: Decimal | None, text: str) -> Decimal | None:
    other = to_decimal(text)
    if number is None or other is None:
        return None
    is_fraction = number != number.to_integral_value()
    is_rounded = abs(other - number) < abs(number) * FLOAT_ERROR < MAX_FLOAT_ERROR
    if other == number or (is_fraction and is_rounded):
        return Decimal(1)
    if is_fraction and other == -number:
        return Decimal(-1)
    if _has_fraction(number) and not _has_fraction(other) and other == number * CENTS:
        return Decimal(CENTS)
    if _has_fraction(other) and not _has_fraction(number) and number == other * CENTS:
        return 1 / Decimal(CENTS)
    return None


def _has_fraction(number: Decimal) -> bool:
    """Return whether a number is written with decimal places, even if they are 0."""
    return int(number.as_tuple().exponent) < 0


def _find_words(text: str, value: str, number: Decimal | None) -> Iterator[tuple[int, int]]:
    if number is None:
        whole_words = rf"(?<!\w){re.escape(value)}(?!\w)"
        yield from (match.span() for match in re.finditer(whole_words, text))
    else:
        yield from _numbers_in(text).get(number, ())


@lru_cache(maxsize=MAX_INDEXED_TEXTS)
def _numbers_in(text: str) -> dict[Decimal | None, list[tuple[int, int]]]:
    """Return the places of each number in a text."""
    spans = defaultdict(list)
    for pattern in (GROUPED_NUMBER, _DECIMAL_IN_TEXT, _INTEGER_IN_TEXT):
        for match in pattern.finditer(text):
            spans[to_decimal(match[0])].append(match.span())
    return spans


@lru_cache(maxsize=MAX_INDEXED_TEXTS)
def _word_ends(text: str) -> list[int]:
    return [word.end() for word in _WORD.finditer(text)]


def narrow(data: bytes, leaf: Leaf, start: int, stop: int) -> Leaf:
    """Return the characters from `start` to `stop` of a leaf's text as a leaf."""
    return _narrow(leaf.bytes_in(data), leaf, start, stop)


def _narrow(raw: bytes, leaf: Leaf, start: int, stop: int) -> Leaf:
    first, last = (len(leaf.text[:end].encode()) for end in (start, stop))
    if leaf.encoding in ESCAPES:
        first, last = (escaped_offset(leaf.encoding, raw, end) for end in (first, last))
    return _slice(leaf, raw, first, min(last, len(raw)))  # the last character may be cut off


def part_of(data: bytes, leaf: Leaf, start: int) -> Leaf | None:
    """Return `PART_BYTES` of a leaf's bytes from `start` on as a leaf, or None if it is shorter."""
    raw = leaf.bytes_in(data)
    stop = start + PART_BYTES
    if stop > len(raw) or leaf.encoding in SCALARS:
        return None
    if leaf.type == "bytes":
        return msgspec.structs.replace(_slice(leaf, raw, start, stop), type="bytes")
    while start < stop and raw[start] >> 6 == 0b10:  # it continues a character
        start += 1
    return _slice(leaf, raw, start, stop)


def _slice(leaf: Leaf, raw: bytes, first: int, last: int) -> Leaf:
    type, text = decode(leaf.encoding, raw[first:last])
    part = msgspec.structs.replace(leaf, type=type, text=text)
    if leaf.steps:
        return msgspec.structs.replace(part, inner_at=leaf.inner_at + first, raw=raw[first:last])
    return msgspec.structs.replace(part, at=leaf.at + first, length=last - first)


def word_of(data: bytes, leaf: Leaf, number: int) -> Leaf | None:
    """Return the word with this number in a leaf's text, or None."""
    if leaf.type == "bytes" or leaf.encoding in SCALARS:
        return None
    words = list(_WORD.finditer(leaf.text))
    return narrow(data, leaf, *words[number].span()) if number < len(words) else None


class Rows:
    """The leaves of a message, by the list item that they belong to."""

    def __init__(self, leaves: Iterable[Leaf]) -> None:
        self._rows: dict[tuple[int, ...], list[Leaf]] = defaultdict(list)
        for leaf in leaves:
            if not leaf.field.startswith("header."):
                self._rows[leaf.row].append(leaf)

    def neighbours(self, leaf: Leaf) -> dict[str, str]:
        """Return the other values in a leaf's row, by path."""
        return {other.path: other.text for other in self._rows[leaf.row] if other.path != leaf.path}

    def fingerprint(self, leaf: Leaf) -> int:
        """Return a number that identifies a leaf's row in later messages, by its id if any."""
        row = [other for other in self._rows[leaf.row] if other.path != leaf.path]
        ids = [other for other in row if _ID.search(other.name)]
        texts = [other.text for other in ids or (leaf, *row)]
        return crc32("\0".join(texts).encode(errors="replace"))


class ValueAim(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The places in a message at which a flip may be aimed. Every part is optional.

    They have this `path`, and a value that `equals` this text. Or they are the `word` with this
    number in a leaf, or its bytes from `start` on.
    Their rows have the values in `where`, by path, and none of the fingerprints in `skip`.
    """

    path: str | None = None
    equals: str | None = None
    word: int | None = None
    start: int | None = None
    where: Mapping[str, str] = {}
    skip: Sequence[int] = ()

    def select(self, data: bytes, leaves: Sequence[Leaf]) -> list[Match]:
        """Return the places among the leaves of a message, whose bytes are `data`."""
        at_path = [leaf for leaf in leaves if self.path in (None, leaf.path)]
        if self.equals is not None:
            matches = find_equal(data, at_path, self.equals)
        elif self.word is not None:
            words = ((word_of(data, leaf, self.word), leaf) for leaf in at_path)
            matches = [Match(word, leaf, self.word) for word, leaf in words if word is not None]
        elif self.start is not None:
            parts = ((part_of(data, leaf, self.start), leaf) for leaf in at_path)
            matches = [Match(part, leaf, start=self.start) for part, leaf in parts if part]
        else:
            matches = [Match(leaf, leaf) for leaf in at_path]
        if not matches or not (self.where or self.skip):
            return matches
        rows = Rows(leaves)
        skipped = set(self.skip)
        return [
            match
            for match in matches
            if self.where.items() <= rows.neighbours(match.whole).items()
            and rows.fingerprint(match.whole) not in skipped
        ]
