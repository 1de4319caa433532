"""What a flip did to a value, according to its receipt."""

import struct

import pytest

from straybit.report.values import change_of
from straybit_faults.numbers import Form
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


def flipped(data, at, mask, **about):
    """The receipt of a flip in the byte at `at`; `data` is what was sent around it."""
    sent = bytearray(data)
    sent[at] ^= mask
    done = {
        "offset": at,
        "bytes": ((at, data[at], sent[at]),),
        "context": sent.hex(),
        "context_at": 0,
    }
    return change_of(Receipt(link="a:b", direction=Direction.UP, field="price", **done, **about))


@pytest.mark.parametrize(
    ("data", "form", "at", "mask", "texts"),
    [
        (struct.pack("<d", 19.99), Form.FLOAT, 6, 0x04, ("19.99", "23.99")),
        (struct.pack("<f", 19.99), Form.FLOAT, 2, 0x20, ("19.99", "23.99")),
        (struct.pack("<i", -3), Form.SIGNED, 0, 0x01, ("-3", "-4")),
        (b"\xac\2", Form.VARINT, 0, 0x04, ("300", "296")),
        (b"\xfc\x2c\1", Form.LENENC, 1, 0x04, ("300", "296")),
    ],
)
def test_numbers_are_shown_as_people_write_them(data, form, at, mask, texts):
    """This holds for every notation."""
    change = flipped(
        b"\0" + data + b"\0",
        at + 1,
        mask,
        number_size=len(data),
        form=form,
        little=True,
        field_bit=8 * at,
    )
    assert (change.before, change.after) == texts


def test_a_text_ends_where_its_field_does():
    """Length fields around it are not part of it, even if they look like characters."""
    change = flipped(b"8\x0519.99\x03bob", 2, 0x02, field_bit=1)
    assert (change.before, change.after) == ("19.99", "39.99")
    change = flipped(b"519.99\0", 1, 0x02, field_bit=1)
    assert (change.before, change.after) == ("19.99", "39.99")
