"""The parts of a captured message that reports may show."""

from __future__ import annotations

import re
from typing import NamedTuple

import msgspec

from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.messages import CapturedMessage
from straybit.quoting.gate import mask_bytes
from straybit.quoting.patterns import MASK
from straybit_faults.wire import FieldClass
from straybit_faults.wires.header_names import header_class

MAX_EXCERPT_BYTES = 1_024

CONTEXT_BYTES = 256
"""How far around a byte to look for the rest of a secret, or for its name."""

_LINE_ENDS = {ord("\r"): "␍", ord("\n"): "␊"}


class MessageExcerpt(NamedTuple):
    """The beginning of a message, with `***` for each secret and one character for other bytes.

    `positions` maps the offsets of the bytes that are shown to their places in `text`.
    """

    text: str
    positions: dict[int, int]
    is_cut: bool


def excerpt_of(message: CapturedMessage) -> MessageExcerpt:
    """Return the beginning of a message."""
    # Read past the cutoff, so that a secret that spans the cutoff is still recognised.
    data = message.data[: MAX_EXCERPT_BYTES + CONTEXT_BYTES]
    hidden = _secret_offsets(data) | _credential_offsets(message)
    text = ""
    positions = {}
    for offset, byte in enumerate(data[:MAX_EXCERPT_BYTES]):
        if offset not in hidden:
            positions[offset] = len(text)
            text += _character_for(byte)
        elif offset - 1 not in hidden:
            text += MASK  # mask now, so that the journal's gate does not shift positions
    return MessageExcerpt(text, positions, is_cut=len(message.data) > MAX_EXCERPT_BYTES)


def split_at_line_ends(text: str) -> tuple[str, ...]:
    """Split the text of an excerpt into lines and line ends."""
    return tuple(re.findall("[␍␊]+|[^␍␊]+", text))


def offset_of(flip: PlannedFlip, message: CapturedMessage) -> int | None:
    """Return the offset of the flipped byte in a message; None if the bit is out of range."""
    field = message.field(flip.field)
    if field is None or flip.bit >= 8 * message.size_of(field):
        return None
    sized_field = msgspec.structs.replace(field, length=message.size_of(field))
    byte, _ = sized_field.locate(flip.bit)
    return field.at + byte


def distance_to_secret(message: CapturedMessage, offset: int) -> int:
    """Return the number of bytes from `offset` to the nearest secret, at most CONTEXT_BYTES."""
    start = max(0, offset - CONTEXT_BYTES)
    window = message.data[start : offset + CONTEXT_BYTES]
    distances = (abs(start + hidden - offset) for hidden in _secret_offsets(window))
    return min(distances, default=CONTEXT_BYTES)


def _secret_offsets(data: bytes) -> set[int]:
    """Return the offsets of the bytes that the gate masks."""
    masked = mask_bytes(data)
    return {offset for offset, byte in enumerate(data) if masked[offset] != byte}


def _credential_offsets(message: CapturedMessage) -> set[int]:
    """Return the offsets of the bytes in headers such as Authorization."""
    offsets: set[int] = set()
    for field in message.fields:
        if not (field.name.startswith("header.") and field.length):
            continue
        if header_class(field.name) is not FieldClass.PAYLOAD:
            offsets.update(range(field.at, field.at + field.length))
    return offsets


def _character_for(byte: int) -> str:
    """Return printable ASCII unchanged, a line end as `␍` or `␊`, and any other byte as `·`."""
    if ord(" ") <= byte <= ord("~"):
        return chr(byte)
    return _LINE_ENDS.get(byte, "·")
