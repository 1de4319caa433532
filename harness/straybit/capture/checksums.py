"""How programs write checksums: in hexadecimal, base64, decimal or binary, whole or shortened.

Pure.
"""

from __future__ import annotations

import re
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterable, Iterator

import msgspec

from straybit_faults.about import Value
from straybit_faults.values import is_text

SHORTEST = 4
"""Minimum number of characters of a checksum; shorter ones could be anything."""

_SHORTENED = (8, 10, 12, 16, 20, 24, 32, 40, 64)
"""Usual lengths of hexadecimal checksums that were shortened."""

_WORD = re.compile(rb"[\w+/-]+")


def texts_of(digest: bytes) -> Iterator[bytes]:
    """Yield the ways to write a checksum as text, without padding.

    Hexadecimal digits are in lower case.
    """
    for one in (digest, digest[::-1]):
        yield b64encode(one).rstrip(b"=")
        yield urlsafe_b64encode(one).rstrip(b"=")
    yield digest.hex().encode()
    if len(digest) <= 8:
        number = int.from_bytes(digest)
        yield from (b"%d" % number, b"%x" % number, b"%d" % ((1 << 8 * len(digest)) - number))
    else:
        yield from (
            digest.hex()[:length].encode() for length in _SHORTENED if length < 2 * len(digest)
        )


class Checksums:
    """A set of checksums that can be found in messages."""

    def __init__(self, digests: Iterable[bytes]) -> None:
        every = frozenset(digests)
        self._texts = {
            text for digest in every for text in texts_of(digest) if len(text) >= SHORTEST
        }
        self._binary = [order for digest in every for order in (digest, digest[::-1])]

    def places(
        self, data: bytes, start: int = 0, stop: int | None = None
    ) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each checksum in that part of `data`."""
        stop = len(data) if stop is None else stop
        for word in _WORD.finditer(data, start, stop) if self._texts else ():
            if word[0] in self._texts or word[0].lower() in self._texts:
                yield word.span()
        if not is_text(data[start:stop]):
            for digest in self._binary:
                place = data.find(digest, start, stop)
                if place >= 0:
                    yield place, place + len(digest)

    def without(self, data: bytes, value: Value) -> Iterator[Value]:
        """Yield the parts of a value that are not checksums."""
        at, stop = value.at, value.at + value.length
        for first, last in sorted(self.places(data, at, stop)):
            if _WORD.search(data, at, first):
                yield msgspec.structs.replace(value, at=at, length=first - at)
            at = max(at, last)
        if at == value.at or _WORD.search(data, at, stop):
            yield msgspec.structs.replace(value, at=at, length=stop - at)
