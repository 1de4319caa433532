"""What one flipped bit did to a value, in readable form; pure."""

from __future__ import annotations

import msgspec

from straybit.capture.candidates import data_in
from straybit.capture.messages import CapturedMessage
from straybit.report.values import ChangedValue, numbers_in, readable
from straybit_faults.values import is_text
from straybit_faults.wire import Field


def changed_value(sent: CapturedMessage | None, name: str, field_bit: int) -> ChangedValue | None:
    """Return the smallest readable value around a bit of the field `name`.

    None if there is no such bit.
    """
    field = None if sent is None else sent.field(name)
    if sent is None or field is None:
        return None
    value = sent.data[field.at : field.at + sent.size_of(field)]
    if field_bit >= 8 * len(value):
        return None
    byte, bit = msgspec.structs.replace(field, length=len(value)).locate(field_bit)
    flipped = value[:byte] + bytes([value[byte] ^ 1 << bit]) + value[byte + 1 :]
    numbers = (
        numbers_in(value, flipped, field.form, little=not field.number) if field.is_number else None
    )
    if numbers is None:
        start, stop = _own_part(sent, field, value, byte)
        numbers = readable(value[start:stop], flipped[start:stop], byte - start)
    before, after = numbers
    return ChangedValue(about=sent.identity, before=before, after=after, cls=field.cls)


def _own_part(sent: CapturedMessage, field: Field, content: bytes, byte: int) -> tuple[int, int]:
    """Return where the value that holds a byte starts and ends in its field.

    In text, `readable` finds the word.
    """
    if not is_text(content):
        for one in data_in(sent):
            start = one.at - field.at
            if one.field == field.name and start <= byte < start + one.length:
                return start, start + one.length
    return 0, len(content)
