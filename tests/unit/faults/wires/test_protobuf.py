"""The fields of Protocol Buffers, which have no names and no types on the wire."""

import struct

import pytest

from straybit_faults.wires.protobuf import message_fields


def found(message, known=None):
    """The bytes of each field of a message,
    of which only the first `known` bytes are in the frame.
    """
    return {
        one.name: message[one.at :][: one.length]
        for one in message_fields(message[:known], 0, len(message))
    }


def test_bytes_with_zeros_are_no_nested_message():
    """There is no field 0, so bytes that would need one are a single value."""
    assert found(b"\x0a\4\0\7\0\x09") == {"field.1": b"\0\7\0\x09"}


@pytest.mark.parametrize("text", [b"order-1234", b"x" * 50])
def test_a_nested_message_that_is_all_text(text):
    """A nested message is found even if its tag and its length are characters of text."""
    assert found(bytes([0x0A, len(text) + 2, 0x0A, len(text)]) + text) == {"field.1.1": text}


def test_a_message_that_continues_in_the_next_frame():
    """Wherever a frame ends, the earlier fields are found, and no number extends beyond it."""
    message = b"\x08\7" + b"\x10\xac\2" * 8 + b"\x19" + struct.pack("<d", 19.99)
    for known in range(20, len(message)):
        fields = found(message, known)
        assert fields["field.1"] == b"\7"
        assert "field.3" not in fields
