"""Recognise a result that proves by itself what a flip did.

A finding usually needs a second run, because chance or an earlier flip may have caused it.
Neither can explain a result whose only wrong byte is the flipped one, among the same neighbours
as in the message.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence

from straybit.apps.scan.observation import SubjectRun
from straybit.engine.state.difference import Difference
from straybit.engine.state.large import prefix_length

MIN_NEIGHBOURS = 12
"""Number of bytes around the flipped one that the message and the result must have in common."""


def shows_flip(run: SubjectRun, differences: Sequence[Difference]) -> bool:
    """Return whether the command succeeded, and its result differs in nothing but the flipped bit.

    `differences` are those of its output and of the data that it left behind.
    """
    evidence, receipt, message = run.evidence, run.receipt, run.sent
    is_quiet = evidence.failure is None or evidence.failure.silent
    if not is_quiet or evidence.hung or evidence.wire or len(differences) != 1:
        return False
    if receipt is None or message is None or len(receipt.bytes) != 1:
        return False
    (difference,) = differences
    if difference.has_more or difference.right is None or difference.found is None:
        return False

    right, found = _as_bytes(difference.right), _as_bytes(difference.found)
    ((stream_offset, before, after),) = receipt.bytes
    index = prefix_length(right, found)
    is_same_change = right[index : index + 1] == bytes([before]) and found == b"".join(
        [right[:index], bytes([after]), right[index + 1 :]]
    )
    offset = stream_offset - message.offset
    if not is_same_change or offset < 0 or message.data[offset : offset + 1] != bytes([before]):
        return False
    return _count_neighbours(message.data, offset, right, index) >= MIN_NEIGHBOURS


def _as_bytes(value: str | bytes) -> bytes:
    return value.encode(errors="replace") if isinstance(value, str) else value


def _count_neighbours(message: bytes, offset: int, result: bytes, index: int) -> int:
    """Count the equal bytes on both sides of `offset` in the message and `index` in the result."""
    earlier = prefix_length(message[:offset][::-1], result[:index][::-1])
    later = prefix_length(message[offset + 1 :], result[index + 1 :])
    return earlier + later
