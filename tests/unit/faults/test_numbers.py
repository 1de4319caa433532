"""Numbers in binary form, and the bits whose flip leaves them plausible."""

import struct

import pytest

from straybit_faults.numbers import Form, plausible_bits_of, read_number, size_of


def flipped(data, form, *, little):
    """Everything that one plausible flip can make of a number."""
    way = "little" if little else "big"
    bits = plausible_bits_of(data, form, little=little)
    changed = [(int.from_bytes(data, way) ^ 1 << bit).to_bytes(len(data), way) for bit in bits]
    return [read_number(one, form, little=little) for one in changed]


@pytest.mark.parametrize(
    ("data", "form", "values"),
    [
        (struct.pack("<i", 7), Form.SIGNED, [6, 5]),
        (struct.pack("<i", 0), Form.SIGNED, [1]),
        (struct.pack("<q", -7), Form.SIGNED, [-8, -5]),
        (b"\xac\2", Form.VARINT, [301, 302, 296, 292, 316, 268, 364, 428]),
        (b"\x05", Form.LENENC, [4, 7]),
        (b"\xfc\x00\x01", Form.LENENC, [257, 258, 260, 264, 272, 288, 320, 384]),
        (struct.pack("<d", 0), Form.FLOAT, [2.0]),
    ],
)
def test_a_number_keeps_its_magnitude(data, form, values):
    """A plausible flip keeps a number's highest bit, its sign and its length byte."""
    assert flipped(data, form, little=True) == values


def test_a_price_changes_visibly():
    """A plausible flip changes a price visibly, so the lowest bits of a float are left alone."""
    found = flipped(struct.pack(">d", 19.99), Form.FLOAT, little=False)
    assert set(found) >= {17.99, 18.99, 23.99, 27.99}
    assert all(abs(one - 19.99) > 0.1 for one in found)


def test_no_value():
    """MySQL's NULL marker has no plausible flips, and no flip produces it."""
    assert read_number(b"\xfb", Form.LENENC) is None
    assert not [*plausible_bits_of(b"\xfb", Form.LENENC)]
    assert None not in flipped(b"\xfa", Form.LENENC, little=True)


def test_a_number_without_an_end():
    """An unterminated varint has no size, and one of more than 64 bits is an error."""
    assert size_of(Form.VARINT, b"\x80\x80") == 0
    with pytest.raises(ValueError, match="more than 10 bytes"):
        size_of(Form.VARINT, b"\x80" * 10)


def test_floats_that_differ_are_shown_as_different_numbers():
    """A float of four bytes gets as many digits as it needs, and no more."""
    assert read_number(struct.pack(">f", 12_345_678), Form.FLOAT) == 12_345_678
    price = struct.unpack(">I", struct.pack(">f", 19.99))[0]
    assert [read_number(struct.pack(">I", price ^ bit), Form.FLOAT) for bit in (0, 1)] == [
        19.99,
        19.989998,
    ]
