"""How a value is written in messages, and which flips leave another plausible one."""

import base64
import json
import random
import struct

import pytest
from alphabet import UNICODE
from hypothesis import given
from hypothesis import strategies as st

from straybit.apps.follow.route.spelling import Excerpt, find_value, is_like, plausible_flips


@pytest.mark.parametrize(
    ("message", "name"),
    [
        (b'{"price": 19.99}', "text"),
        (b"price=1999&currency=EUR", "text without the point"),
        (b"\x01" + struct.pack(">d", 19.99), "64-bit float"),
        (b"\x01" + struct.pack("<f", 19.99), "32-bit float"),
        (b"\x01" + struct.pack("<i", 1999), "32-bit integer"),
        *(
            (base64.b64encode(b"x" * shift + b'{"price": 19.99, "id": 7}'), "base64")
            for shift in range(3)
        ),
    ],
)
def test_every_flip_of_a_spelling_leaves_the_value_that_a_reader_gets(message, name):
    """The flip is made in the message, and the value read from there."""
    at, spelling = next(find_value("19.99", message))
    assert spelling.name == name
    flips = plausible_flips("19.99", spelling)
    assert len(flips) > 3
    for bit, now in flips:
        changed = bytearray(message)
        changed[at + bit // 8] ^= 1 << bit % 8
        assert now != "19.99"
        assert spelling.read(bytes(changed[at : at + len(spelling.data)])) == now


@pytest.mark.parametrize("message", [b"119.99", b"19.995", b"x19.99.1", b"019.99", b"nothing"])
def test_a_part_of_another_number_is_not_the_value(message):
    """A value is not found inside another number, such as `19.99` in `119.99`."""
    assert list(find_value("19.99", message)) == []


@pytest.mark.parametrize(
    ("value", "other", "expected"),
    [
        ("19.99", "99.99", True),
        ("19.99", "09.99", False),
        ("19.99", "1y.99", False),
        ("19.99", "-19.99", False),
        ("19.99", "19999", False),
        ("apples", "appleq", True),
        ("apples", "appl%s", False),
        ("apples", "appleS", False),
    ],
)
def test_a_plausible_value_is_of_the_same_kind(value, other, expected):
    """A plausible value is of the same kind as the original, so it does not look damaged."""
    assert is_like(value, other) is expected


@given(st.text(UNICODE, min_size=2, max_size=20))
def test_any_text_is_found_in_json(text):
    """Any text is found in JSON, even if it needs escapes."""
    assert next(find_value(text, json.dumps({"name": text}).encode()), None) is not None


def test_an_upload_is_found_by_a_part_of_it():
    """An upload is found by an excerpt at any position, and a flip there changes a byte."""
    body = random.Random(1).randbytes(1_024)
    upload = Excerpt.of(body)
    ((at, spelling),) = find_value(upload, b"head" + body[300:])
    assert (upload, body[300 + at - 4 :][:16]) == ("the upload of 1,024 bytes", spelling.data)
    assert {now for _, now in plausible_flips(upload, spelling)} == {"a changed byte"}
