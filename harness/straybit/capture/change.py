"""Format a value before and after a bit flip.

This module does no I/O.
"""

from __future__ import annotations

import msgspec

from straybit.capture.candidates import data_in
from straybit.capture.messages import CapturedMessage
from straybit.report.values import ChangedValue, numbers_in, readable
from straybit_faults.values import is_text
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
