"""Format a value before and after a bit flip.

This module does no I/O.
"""

from __future__ import annotations

import msgspec

from straybit.engine.capture.candidates import data_in
from straybit.engine.capture.messages import CapturedMessage
from straybit.report.values import ChangedValue, decoded_change, numbers_in, readable
from straybit_faults.values import Leaf, describe_flip, is_text, leaf_at
from straybit_faults.wire import Field


def changed_value(
    message: CapturedMessage | None, field_name: str, field_bit: int
) -> ChangedValue | None:
    """Return the value that contains the given bit, formatted before and after the flip.

    Return None if the message has no such bit.
    """
    if message is None:
        return None
    field = message.field(field_name)
    if field is None:
        return None
    original = message.data[field.at : field.at + message.size_of(field)]
    if field_bit >= 8 * len(original):
        return None

    leaf = leaf_at(message.wire, message, field_name, field_bit)
    if leaf is not None and _is_encoded(message, leaf):
        flip = describe_flip(message, leaf, field_bit)
        return decoded_change(message.identity, flip.was, flip.became, flip.refused_by)

    sized_field = msgspec.structs.replace(field, length=len(original))
    byte, bit = sized_field.locate(field_bit)
    flipped_byte = original[byte] ^ (1 << bit)
    flipped = original[:byte] + bytes([flipped_byte]) + original[byte + 1 :]

    texts = None
    if field.is_number:
        is_little_endian = not field.number  # `number` marks big-endian numbers
        texts = numbers_in(original, flipped, field.form, little=is_little_endian)
    if texts is None:
        start, stop = _value_span(message, field, original, byte)
        texts = readable(original[start:stop], flipped[start:stop], byte - start)
    before, after = texts
    return ChangedValue(about=message.identity, before=before, after=after, cls=field.cls)


def _is_encoded(message: CapturedMessage, leaf: Leaf) -> bool:
    """Return whether a value cannot be read from its bytes, like a number in binary form."""
    if leaf.unread:
        return False
    if leaf.steps:
        return True
    content = message.data[leaf.at : leaf.at + leaf.length]
    return leaf.type not in ("text", "bytes") and leaf.text.encode() != content


def _value_span(
    message: CapturedMessage, field: Field, content: bytes, byte: int
) -> tuple[int, int]:
    """Return the start and end, within its field, of the value that contains `byte`.

    For text, return the whole field, since `readable` finds the word.
    """
    if not is_text(content):
        for value in data_in(message):
            start = value.at - field.at
            if value.field == field.name and start <= byte < start + value.length:
                return start, start + value.length
    return 0, len(content)
