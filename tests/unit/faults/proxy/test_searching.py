"""Flips that find their own place: in binary WebSocket frames, and in bytes nobody can read."""

import pytest

from straybit_faults.toxics import TOXICS, Matcher
from straybit_faults.wire import Direction

from .test_owners import Talk

UP, DOWN = Direction
UPGRADE = b"Upgrade: websocket\r\nConnection: Upgrade\r\n\r\n"
SHARD = bytes(range(200, 232)) + b"xxprice19.99xx"


def send(talk, data, direction=UP):
    """Return the bytes as they were passed on."""
    talk.editors[direction].push(memoryview(bytearray(data)))
    return bytes(talk.lines[direction].out[-len(data) :])


def arm_together(talks, **attributes):
    toxic = TOXICS["bitflip"](group="all", **attributes)
    toxic.check(UP)
    matchers = [Matcher("a:b", "flip", "bitflip", UP, toxic) for _ in talks]
    for talk, matcher in zip(talks, matchers, strict=True):
        matcher.fellows = matchers
        talk.editors[UP].arm([matcher])


def masked(data):
    return bytes(byte ^ b"mask"[index % 4] for index, byte in enumerate(data))


@pytest.mark.parametrize("payload", [SHARD, bytes([0x92, 1, 0xC4, len(SHARD)]) + SHARD])
def test_a_value_in_a_masked_binary_frame_is_flipped_once(payload):
    """It may be inside MessagePack. The other links of the group leave it alone."""
    talks = [Talk("http1"), Talk("http1")]
    for talk in talks:
        send(talk, b"GET / HTTP/1.1\r\n" + UPGRADE)
        send(talk, b"HTTP/1.1 101 OK\r\n" + UPGRADE, DOWN)
    arm_together(talks, text="19.99", bit=3, decoded=True)
    frame = bytes([0x82, 0x80 | len(payload)]) + b"mask" + masked(payload)
    received = [masked(send(talk, frame)[6:]) for talk in talks]
    assert received == [payload.replace(b"19.99", b"99.99"), payload]


def test_a_burst_is_the_first_read_that_is_large_enough():
    """Its middle byte changes, on one link of the group."""
    first, second = Talk("raw"), Talk("raw")
    arm_together([first, second], burst=5, bit=0)
    assert send(first, b"0000") == b"0000"
    assert send(second, b"00000") == b"00100"
    assert send(first, b"00000") == b"00000"


@pytest.fixture
def talk():
    """A connection with a flip that waits for an id of four bytes."""
    talk = Talk("raw")
    talk.editors[UP].back = talk.editors[DOWN]
    arm_together([talk], text="id", bit=0, id_length=4)
    return talk


def test_each_copy_of_an_id_is_changed(talk):
    """Other ids in the same read stay as they are."""
    assert send(talk, b"SET id01 id01 SET id02 id02") == b"SET hd01 hd01 SET id02 id02"


def test_a_copy_may_come_with_the_next_read(talk):
    """A later one is another message."""
    assert send(talk, b"PUT /id01") == b"PUT /hd01"
    assert send(talk, b"id01") == b"hd01"
    assert send(talk, b"id01") == b"id01"


def test_an_id_that_is_sent_again_after_an_answer_is_spared(talk):
    """That is how a sender repairs a rejected message."""
    assert send(talk, b"SET id01") == b"SET hd01"
    send(talk, b"BAD CHECKSUM", DOWN)
    assert send(talk, b"SET id01") == b"SET id01"
