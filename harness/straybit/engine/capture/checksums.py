"""Find checksums in messages: in hexadecimal, base64, decimal or binary.

This module does no I/O.
"""

from __future__ import annotations

import re
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterable, Iterator

import msgspec

from straybit_faults.values import Leaf, is_text

MIN_CHECKSUM_CHARS = 4
"""Minimum number of characters of a checksum; shorter ones would match by chance."""

MAX_CHECKSUM_CHARS = 128
"""The length of SHA-512 in hexadecimal."""

_SHORTENED_HEX_LENGTHS = (8, 10, 12, 16, 20, 24, 32, 40, 64)
"""Usual lengths of hexadecimal checksums that were shortened."""

_WORD = re.compile(rb"[\w+/-]+")


def _text_encodings(digest: bytes) -> Iterator[bytes]:
    """Yield the text encodings of a checksum, without padding.

    Hexadecimal digits are in lower case.
    """
    for ordered in (digest, digest[::-1]):
        yield b64encode(ordered).rstrip(b"=")
        yield urlsafe_b64encode(ordered).rstrip(b"=")
    hexadecimal = digest.hex().encode()
    yield hexadecimal
    if len(digest) <= 8:
        number = int.from_bytes(digest)
        yield b"%d" % number
        yield b"%x" % number
        # The digits of the same bits read as a negative number.
        yield b"%d" % ((1 << 8 * len(digest)) - number)
    else:
        for length in _SHORTENED_HEX_LENGTHS:
            if length < len(hexadecimal):
                yield hexadecimal[:length]


class Checksums:
    """A set of checksums that can be found in messages."""

    def __init__(self, digests: Iterable[bytes]) -> None:
        self._texts: set[bytes] = set()
        self._binary: list[bytes] = []
        for digest in frozenset(digests):
            self._texts.update(
                text for text in _text_encodings(digest) if len(text) >= MIN_CHECKSUM_CHARS
            )
            self._binary += [digest, digest[::-1]]

    def places(
        self, data: bytes, start: int = 0, stop: int | None = None
    ) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each checksum in that part of `data`."""
        if not self._binary:
            return
        if stop is None:
            stop = len(data)
        for word in _WORD.finditer(data, start, stop):
            if word[0] in self._texts or word[0].lower() in self._texts:
                yield word.span()
        if not is_text(data[start:stop]):
            for digest in self._binary:
                offset = data.find(digest, start, stop)
                if offset >= 0:
                    yield offset, offset + len(digest)

    def is_checksum(self, data: bytes, value: Leaf) -> bool:
        """Return whether a value in the message `data` is nothing but a checksum."""
        if value.text.encode(errors="replace").rstrip(b"=") in self._texts:
            return True
        # The bytes of compressed data are not searched again for each value in it.
        is_searched = not value.steps or value.length <= MAX_CHECKSUM_CHARS
        return is_searched and not any(self._other_parts(data, value))

    def without(self, data: bytes, value: Leaf) -> Iterator[Leaf]:
        """Yield the parts of a value that are not checksums. An encoded value is not split."""
        if not value.steps:
            yield from self._other_parts(data, value)
        elif not self.is_checksum(data, value):
            yield value

    def _other_parts(self, data: bytes, value: Leaf) -> Iterator[Leaf]:
        start = value.at
        stop = value.at + value.length
        for checksum_start, checksum_stop in sorted(self.places(data, start, stop)):
            if _WORD.search(data, start, checksum_start):
                yield msgspec.structs.replace(value, at=start, length=checksum_start - start)
            start = max(start, checksum_stop)
        has_no_checksum = start == value.at
        if has_no_checksum or _WORD.search(data, start, stop):
            yield msgspec.structs.replace(value, at=start, length=stop - start)
