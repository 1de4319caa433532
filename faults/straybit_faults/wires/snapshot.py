"""Pure functions that locate the data in snapshots of Redis and Valkey (RDB files).

Source: https://rdb.fnordig.de/file_format.html
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

_HEADER = 9  # REDIS0011, or VALKEY080
_AUX, _END = 0xFA, 0xFF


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


def _score(snapshot: bytes, at: int) -> tuple[int, int]:
    return at, at + 8


_FACTS = {
    0xF4: (_number, _number, _number),  # a slot
    0xF5: (_text,),  # a function
    0xF8: (_number,),  # an idle time
    _AUX: (_text, _text),  # a fact about the server
    0xFB: (_number, _number),  # the numbers of keys
    0xFE: (_number,),  # a database
}
"""Entries without data, and the functions that read their parts."""
_FACT_BYTES = {0xF9: 1, 0xFC: 8, 0xFD: 4}
"""The same with a fixed size:
how often a key is used, and when it expires in milliseconds or seconds.
"""

_WHOLE = dict.fromkeys((0, 9, 10, 11, 12, 13, 16, 17, 20), (_text,))
"""Types that are written as one text: strings, and small lists, sets and hashes."""
_TYPES = {
    **_WHOLE,
    1: (_text,),
    2: (_text,),
    14: (_text,),
    4: (_text, _text),
    5: (_text, _score),
    18: (_number, _text),
}
"""The parts of an element of each type.

Unless a type is written as one text, it begins with its number of elements.
"""


def data_at(snapshot: bytes, at: int = 0) -> int:
    """Return where the data begins, after the facts about the server.

    `at` if this is not a snapshot.
    """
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
    with suppress(LookupError):  # the end is missing, or the type is unknown
        while (kind := snapshot[place]) != _END:
            place += 1
            if kind in _FACTS:
                for read in _FACTS[kind]:
                    place = read(snapshot, place)[1]
            elif kind in _FACT_BYTES:
                place += _FACT_BYTES[kind]
            else:
                start, place = _text(snapshot, place)
                yield "key", start, place
                element = _TYPES[kind]
                count, place = (1, place) if kind in _WHOLE else _number(snapshot, place)
                for _ in range(count):
                    for read in element:
                        start, place = read(snapshot, place)
                        if read is not _number:
                            yield "value", start, place
