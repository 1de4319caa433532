"""The witness: a second flip that tells a checksum from a rule of the business.

Theory of operation.
Both refuse a wrong value, and may do so in the same words. Only the checksum also refuses the right
value if the checksum beside it is wrong. So the witness of a flip in a value is a flip in its
checksum, and the other way round. If both get the same reaction, the receiver compares the two.

This module finds the checksums, says which of their bits to flip, and makes reactions comparable.
It does no I/O.
"""

from __future__ import annotations

import hashlib
import re
import zlib
from collections.abc import Iterable, Iterator
from itertools import islice

import google_crc32c

from straybit.engine.capture.candidates import data_in
from straybit.engine.capture.checksums import Checksums
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.wire import Field

MAX_PARTS = 200
"""Number of values and fields of a message whose checksums are looked for."""

MIN_ADLER_BYTES = 4
"""The Adler-32 of less data has so many zeros that it matches by chance."""

MAX_COMPARED_LENGTH = 10_000
"""Number of characters of an error's text that are compared."""

_VARYING = re.compile(r"(?<![\w+/=.-])[\w+/=.-]*\d[\w+/=.-]*|\b[a-f]{4,}\b|0(?:\s*0)+")
_RANDOM_LETTERS = re.compile(r"(?<![\w+/=-])(?=\S*[a-z][A-Z]{2})[\w+/=-]{20,}")
_HASHES = ("md5", "sha1", "sha256", "sha512")
_DIGEST_SIZES = (4, 8, 16, 20, 32)
_HEXADECIMAL = b"0123456789abcdefABCDEF"

Span = tuple[int, int]
"""The start and the end of some bytes in a message."""


def checksums_of(parts: Iterable[bytes]) -> Checksums:
    """Return the usual checksums of each part."""
    return Checksums(digest for part in parts for digest in _digests(part))


def spans_around(message: CapturedMessage, offset: int) -> Iterator[Span]:
    """Yield what a checksum may cover: the field at `offset`, also without one at either end."""
    for field in message.fields:
        start, stop = _span_of(message, field)
        if not start <= offset < stop:
            continue
        yield start, stop

        first_space = message.data.find(b" ", start, stop)
        if first_space >= 0:
            yield first_space + 1, stop
            yield start, message.data.rfind(b" ", start, stop)

        for size in _DIGEST_SIZES:
            if size < stop - start:
                yield start + size, stop
                yield start, stop - size


def counterparts_of(message: CapturedMessage, offset: int) -> Iterator[Span]:
    """Yield the checksums of the data at `offset`, or the data of the checksum at `offset`."""
    spans = [(value.at, value.at + value.length) for value in islice(data_in(message), MAX_PARTS)]
    spans += [_span_of(message, field) for field in message.fields[:MAX_PARTS]]
    spans += spans_around(message, offset)

    for data, checksum in _with_checksums(message.data, spans):
        if offset in range(*data):
            yield checksum
        elif offset in range(*checksum):
            yield data


def keeps_form(byte: int, bit: int) -> bool:
    """Return whether a hexadecimal digit stays one, so that no parser refuses the flip."""
    return byte not in _HEXADECIMAL or byte ^ (1 << bit) in _HEXADECIMAL


def without_tokens(reaction: str) -> str:
    """Return the text of a reaction without the numbers, ids and checksums that it quotes."""
    text = _RANDOM_LETTERS.sub("0", reaction[:MAX_COMPARED_LENGTH])
    text = _VARYING.sub("0", text)
    return _VARYING.sub("0", text)  # the first pass leaves a zero for each of several tokens


def _with_checksums(data: bytes, spans: Iterable[Span]) -> Iterator[tuple[Span, Span]]:
    """Yield each span whose checksum is elsewhere in `data`, and the span of that checksum."""
    digests = {span: list(_digests(data[slice(*span)])) for span in dict.fromkeys(spans)}

    # Search a long message only once, and then each of the few places that were found.
    all_checksums = Checksums(digest for of_span in digests.values() for digest in of_span)
    for checksum_start, checksum_stop in islice(all_checksums.places(data), MAX_PARTS):
        for (start, stop), of_span in digests.items():
            is_apart = checksum_stop <= start or stop <= checksum_start
            if is_apart and any(Checksums(of_span).places(data, checksum_start, checksum_stop)):
                yield (start, stop), (checksum_start, checksum_stop)


def _digests(data: bytes) -> Iterator[bytes]:
    if not data:
        return
    yield zlib.crc32(data).to_bytes(4)
    yield google_crc32c.value(data).to_bytes(4)
    if len(data) >= MIN_ADLER_BYTES:
        yield zlib.adler32(data).to_bytes(4)
    for name in _HASHES:
        yield hashlib.new(name, data, usedforsecurity=False).digest()


def _span_of(message: CapturedMessage, field: Field) -> Span:
    return field.at, field.at + message.size_of(field)
