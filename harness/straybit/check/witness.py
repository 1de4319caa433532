"""Find out from outside a process whether a refused flip was refused by a checksum.

A rule of the business and a checksum both refuse a wrong value, and may do so in the same words.
Only the checksum also refuses the right value if the checksum beside it is wrong. So the *witness*
of a flip in a value is a flip in its checksum, and the other way round. If both get the same
reaction, the receiver compares the two.

Names and shapes do not identify a checksum: a wrong id is refused as well. The checksum is
therefore computed again here, and must be in the same message.

This module does no I/O.
"""

from __future__ import annotations

import hashlib
import re
import zlib
from collections.abc import Iterator
from itertools import islice

import google_crc32c
import msgspec

from straybit.capture.candidates import PlannedFlip, data_in
from straybit.capture.checksums import Checksums
from straybit.capture.messages import CapturedMessage
from straybit.capture.replies import error_in
from straybit.check.observation import SubjectRun
from straybit.report.values import ChangedValue
from straybit_faults.values import Leaf, plausible_bits
from straybit_faults.wire import Direction, Field

WITNESSED = "a checksum that the receiver verifies"
POSSIBLE_CHECK = "the test or a check: the test also fails if only the checksum is wrong"

MAX_PARTS = 200
"""Number of values and fields of a message whose checksums are looked for."""

_HASHES = ("md5", "sha1", "sha256", "sha512")

_NUMBER_OR_DIGEST = re.compile(r"[\w+/.=-]*\d[\w+/.=-]*")

_Span = tuple[int, int]
"""The start and the end of some bytes in a message."""


def witness_of(flip: PlannedFlip, message: CapturedMessage) -> PlannedFlip | None:
    """Return the witness of a flip in `message`; None if the message has no checksum for it."""
    field = message.field(flip.field)
    if flip.by_path is not None or field is None or field.is_number:
        return None
    offset = field.at + flip.bit // 8
    for data, checksum in _checksummed_spans(message):
        for flipped, other in ((data, checksum), (checksum, data)):
            if flipped[0] <= offset < flipped[1] and (place := _bit_in(message, other)):
                field_name, bit = place
                return msgspec.structs.replace(flip, field=field_name, bit=bit)
    return None


def reaction_of(run: SubjectRun) -> tuple[object, ...]:
    """Return how a flip was refused, without the numbers and checksums that errors quote."""
    evidence = run.evidence
    failure = "" if evidence.failure is None else evidence.failure.what
    texts = [failure]
    for message in run.exchange.messages:
        if error_in(message):
            texts += [value.text for value in islice(data_in(message), MAX_PARTS)]
    return evidence.hung, evidence.wire, [_NUMBER_OR_DIGEST.sub("0", text) for text in texts]


def may_be_dropped(flip: PlannedFlip, run: SubjectRun, change: ChangedValue | None) -> bool:
    """Return whether only a test noticed a flip in a reply, without quoting the wrong value."""
    evidence = run.evidence
    if flip.direction is not Direction.DOWN or evidence.is_impartial:
        return False
    if evidence.failure is None or evidence.failure.notices:
        return False
    if evidence.hung or evidence.wire or evidence.state_differs:
        return False
    wrong_value = "" if change is None else change.after
    # A single character could be in the text by chance.
    return len(wrong_value) <= 1 or wrong_value not in evidence.failure.what


def _checksummed_spans(message: CapturedMessage) -> list[tuple[_Span, _Span]]:
    """Return each value or field whose checksum is in the message, and that checksum."""
    parts = [(value.at, value.at + value.length) for value in islice(data_in(message), MAX_PARTS)]
    parts += [_span_of(message, field) for field in message.fields[:MAX_PARTS]]
    digests = {part: list(_digests(message.data[slice(*part)])) for part in dict.fromkeys(parts)}

    # Search a long message only once, and then each of the few places that were found.
    all_digests = Checksums(digest for of_part in digests.values() for digest in of_part)
    pairs = []
    for place in islice(all_digests.places(message.data), MAX_PARTS):
        for part, of_part in digests.items():
            is_apart = place[1] <= part[0] or part[1] <= place[0]
            if is_apart and any(Checksums(of_part).places(message.data, *place)):
                pairs.append((part, place))
    return pairs


def _digests(data: bytes) -> Iterator[bytes]:
    """Yield the usual checksums of some data. Adler-32 is too small to tell from a number."""
    if not data:
        return
    yield zlib.crc32(data).to_bytes(4)
    yield google_crc32c.value(data).to_bytes(4)
    for name in _HASHES:
        yield hashlib.new(name, data, usedforsecurity=False).digest()


def _span_of(message: CapturedMessage, field: Field) -> _Span:
    return field.at, field.at + message.size_of(field)


def _bit_in(message: CapturedMessage, span: _Span) -> tuple[str, int] | None:
    """Return a field and a bit in the span whose flip no parser refuses."""
    for value in message.leaves:
        field = message.field(value.field)
        if field is None or field.is_number or not _overlaps(value, span):
            continue
        for bit in plausible_bits(message, value):
            offset = field.at + bit // 8
            if span[0] <= offset < span[1] and _keeps_form(message.data[offset], bit % 8):
                return field.name, bit
    return None


def _overlaps(value: Leaf, span: _Span) -> bool:
    return not value.steps and value.at < span[1] and span[0] < value.at + value.length


def _keeps_form(byte: int, bit: int) -> bool:
    """Return whether a hexadecimal digit stays one."""
    hexadecimal = b"0123456789abcdefABCDEF"
    return byte not in hexadecimal or byte ^ (1 << bit) in hexadecimal
