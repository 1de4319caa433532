"""Frames that only continue a large content are passed over while no toxic needs them."""

import random
from itertools import pairwise

import pytest
from hpack import Encoder
from test_amqp import PROTOCOL, publish
from test_http2 import PREFACE, SETTINGS, call, frame, grpc, member

from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.wires import find_wire
from straybit_faults.wires.framed import Framed, Frames, Kind, Part


def amqp(draw):
    """Messages on two channels, in bodies that mostly have one size;
    and a heartbeat of the other side.
    """
    bodies = lambda: [  # noqa: E731
        bytes(size) for size in draw.choices([40, 5, 0], [6, 2, 1], k=draw.randrange(9))
    ]
    messages = (publish(b"order.%d" % n, *bodies(), channel=draw.choice([1, 2])) for n in range(5))
    return PROTOCOL[1:] + b"".join(messages), b"\x08" + bytes(6) + b"\xce"


def http2(draw):
    """Two calls that take turns, with messages that span frames or share one;
    and settings of the other side.
    """
    coder, sizes = Encoder(), [0, 3, 13, 33, 73]
    data = {
        number: b"".join(
            grpc(member(1, 2, bytes([size]) + b"x" * size)) for size in draw.choices(sizes, k=8)
        )
        for number in (1, 3)
    }
    sent = PREFACE + b"".join(call(coder, number)[1:] for number in data)
    while any(data.values()):
        number = draw.choice([*data])
        for size in draw.choices([20, 33, 3, 0], [12, 2, 1, 1], k=draw.randrange(9)):
            piece, data[number] = data[number][:size], data[number][size:]
            sent += (
                frame(0, number, piece, 0)
                if draw.randrange(9)
                else frame(0, number, b"\1" + piece + b"\0", 8)
            )
    return sent, SETTINGS


@pytest.mark.parametrize("part", range(3))
@pytest.mark.parametrize("make", [amqp, http2])
def test_a_toxic_that_comes_later_finds_the_same_messages(make, part):
    """It does so however the stream is cut into reads, between which the other side sends."""
    wire, left_out = find_wire(make.__name__), 0
    for seed in range(10 * part, 10 * part + 10):
        draw = random.Random(seed)
        sent, answer = map(memoryview, make(draw))
        cuts = sorted({0, len(sent), *draw.sample(range(len(sent)), 12)})
        armed = draw.choice(cuts[6:-1])
        whole, both = dict(Reader(wire, wire.open().up, 0).feed(sent)), wire.open()
        reader, other, found = Reader(wire, both.up, 0), Reader(wire, both.down, 0), {}
        for start, stop in pairwise(cuts):
            found.update(reader.feed(sent[start:stop], brief=start < armed))
            assert list(other.feed(answer))
        assert found == {at: one for at, one in whole.items() if at in found or at >= armed}, seed
        assert {one.kind for at, one in whole.items() if at not in found} <= {"body", "data"}, seed
        left_out += len(whole) - len(found)
    assert left_out > 30


def test_a_read_may_end_in_any_head():
    """Neither the head of a frame nor that of a gRPC message is taken for complete too early."""
    wire, data = (
        find_wire("http2"),
        grpc(member(1, 2, b"\x1c" + b"x" * 28)) + grpc(member(1, 0, b"\7")),
    )
    frames = b"".join(frame(0, 1, data[at : at + 20], 0) for at in (0, 20, 40))
    sent = memoryview(PREFACE + call(Encoder(), 1)[1:] + frames)
    *_, last = Reader(wire, wire.open().up, 0).feed(sent)
    for cut in range(last[0] - 29, last[0]):
        reader = Reader(wire, wire.open().up, 0)
        list(reader.feed(sent[:cut], brief=True))
        assert [*reader.feed(sent[cut:])][-1] == last, cut


@pytest.mark.parametrize("change", ["then", "answer"])
def test_frames_of_a_new_format_are_no_pieces(change):
    """The other side has changed the format since the last piece."""
    other = Frames(length_size=0, length_adds=6, kinds=Kind("other"))
    pieces = Frames(kinds=Kind("piece", (Part("body"),), piece=4))
    wire = Framed("changing", pieces, down=Frames(kinds=Kind("change", **{change: other})))
    both = wire.open()
    up, down = Reader(wire, both.up, 0), Reader(wire, both.down, 0)
    list(up.feed(memoryview(b"\0\0\0\1a"), brief=True))
    list(down.feed(memoryview(bytes(4))))
    assert [(at, one.kind) for at, one in up.feed(memoryview(b"\0\0\0\1ab"), brief=True)] == [
        (5, "other")
    ]


def test_a_wire_that_fails_to_pass_over_is_lost():
    """Its error must not reach the proxy, which would stop reading the connection."""

    class Failing:
        def pass_over(self, data):
            raise KeyError

    with pytest.raises(UnreadableError, match="the wire failed"):
        list(Reader(find_wire("framed"), Failing(), 0).feed(memoryview(b"x"), brief=True))
