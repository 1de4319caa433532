"""Snapshots of Redis and Valkey (RDB files): where their data is (https://rdb.fnordig.de/file_format.html); pure."""

from __future__ import annotations

from collections.abc import Iterator

_HEADER = 9  # REDIS0011, or VALKEY080
_AUX, _END = 0xFA, 0xFF

_FACT_NUMBERS = {0xF4: 3, 0xF8: 1, 0xFB: 2, 0xFE: 1}
"""Entries without data, and how many numbers each has: a slot, an idle time, the numbers of keys, a database."""
_FACT_TEXTS = {0xF5: 1, _AUX: 2}
"""The same with texts: a function, a fact about the server."""
_FACT_BYTES = {0xF9: 1, 0xFC: 8, 0xFD: 4}
"""The same with bytes: how often a key is used, and when it expires in milliseconds or seconds."""

_STRINGS = {1: 1, 2: 1, 4: 2, 14: 1}
"""Types that consist of a number of elements, with the number of texts in each: lists, sets and hashes."""
_SORTED = 5
_NODES = 18
_WHOLE = frozenset({0, 9, 10, 11, 12, 13, 16, 17, 20})
"""Types that are written as one text: strings, and small lists, sets and hashes."""


def data_at(snapshot: bytes, at: int = 0) -> int:
    """Return where the data begins, behind facts about the server such as the time; `at` if this is no snapshot."""
    if not snapshot.startswith((b"REDIS", b"VALKEY"), at):
        return at
    place = at + _HEADER
    try:
        while snapshot[place] == _AUX:
            place = _text(snapshot, _text(snapshot, place + 1)[1])[1]
    except IndexError:
        return at
    return place


def values_at(snapshot: bytes, at: int) -> Iterator[tuple[str, int, int]]:
    """Yield the name, the beginning and the end of every key and value.

    This stops at the first type that it does not know, such as a stream.
    """
    place = data_at(snapshot, at)
    try:
        while (kind := snapshot[place]) != _END:
            place += 1
            if kind in _FACT_NUMBERS:
                for _ in range(_FACT_NUMBERS[kind]):
                    place = _number(snapshot, place)[1]
            elif kind in _FACT_TEXTS:
                for _ in range(_FACT_TEXTS[kind]):
                    place = _text(snapshot, place)[1]
            elif kind in _FACT_BYTES:
                place += _FACT_BYTES[kind]
            else:
                start, place = _text(snapshot, place)
                yield "key", start, place
                for element in _elements(snapshot, place, kind):
                    place = element[1]
                    yield "value", *element
    except (IndexError, ValueError):  # the end is missing, or the type is unknown
        return


def _elements(snapshot: bytes, place: int, kind: int) -> Iterator[tuple[int, int]]:
    """Yield where the texts in a value begin and end. Raises ValueError for an unknown type."""
    if kind in _WHOLE:
        yield _text(snapshot, place)
        return
    if kind not in (*_STRINGS, _SORTED, _NODES):
        raise ValueError(f"type {kind}")
    count, place = _number(snapshot, place)
    for _ in range(count * _STRINGS.get(kind, 1)):
        if kind == _NODES:
            place = _number(snapshot, place)[1]
        start, place = _text(snapshot, place)
        yield start, place
        if kind == _SORTED:
            yield place, place + 8
            place += 8


def _number(snapshot: bytes, at: int) -> tuple[int, int]:
    """Return a length, and where it ends. Its first bits say how it is written."""
    first = snapshot[at]
    if first >> 6 == 0:
        return first & 0x3F, at + 1
    if first >> 6 == 1:
        return (first & 0x3F) << 8 | snapshot[at + 1], at + 2
    size = 8 if first & 1 else 4
    return int.from_bytes(snapshot[at + 1 : at + 1 + size]), at + 1 + size


def _text(snapshot: bytes, at: int) -> tuple[int, int]:
    """Return where a text begins and ends; it may be written as a number, or compressed."""
    first = snapshot[at]
    if first >> 6 < 3:
        length, start = _number(snapshot, at)
    elif first & 0x3F < 3:
        length, start = 1 << (first & 0x3F), at + 1
    else:
        length, start = _number(snapshot, at + 1)
        start = _number(snapshot, start)[1]
    if start + length > len(snapshot):
        raise IndexError(start + length)
    return start, start + length
