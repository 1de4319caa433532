"""Inputs that once made a reader of values fail or hang; `make fuzz` looks for more."""

from __future__ import annotations

import time

import pytest
from nestings import body

from straybit_faults.values import LARGEST, values_in
from straybit_faults.values.places import ValueAim


def select(data: bytes, aim: ValueAim) -> list[bytes]:
    """Return the bytes of the places in a body at which a flip is aimed."""
    matches = aim.select(data, list(values_in("http1", body(data))))
    return [data[match.leaf.at :][: match.leaf.length] for match in matches]


@pytest.mark.timeout(10)
def test_a_negative_length_is_not_protobuf() -> None:
    """It would lead back to the start of its own field."""
    data = b"\x0a\x0b\x0a\xf5" + b"\xff" * 8 + b"\1"
    (leaf,) = values_in("http1", body(data, "protobuf"))
    assert (leaf.name, leaf.length) == ("field.1", 11)


def test_a_word_lies_within_its_value() -> None:
    """Invalid bytes near the end are not text, unless they begin a character that is cut off."""
    assert select(b"it\xff\xff3", ValueAim(word=1)) == []
    assert select(b"it 3\xc3", ValueAim(word=1)) == [b"3"]


@pytest.mark.parametrize("line", [b"19.99 ", b"19.99\\n"])
def test_a_value_that_fills_a_long_text_is_found_quickly(line: bytes) -> None:
    """The text is not searched again for each place."""
    count = (LARGEST - 4) // len(line)
    started = time.process_time()
    assert select(b'["%s"]' % (line * count), ValueAim(equals="19.99")) == [b"19.99"] * count
    assert time.process_time() - started < 3
