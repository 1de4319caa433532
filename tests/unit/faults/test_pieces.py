"""Frames that only continue a large content are passed over while no toxic needs them."""

import random
from itertools import pairwise

import pytest
from hpack import Encoder
from test_amqp import PROTOCOL, publish
from test_http2 import PREFACE, call, frame, grpc, member

from straybit_faults.proxy.reader import Reader
from straybit_faults.wires import find_wire


def amqp(draw):
    """Messages in bodies of one size, on two channels."""
    bodies = lambda: [bytes(40)] * draw.randrange(9) + [b"19.99"] * draw.randrange(2)  # noqa: E731
    return PROTOCOL[1:] + b"".join(publish(b"order.%d" % n, *bodies(), channel=draw.choice([1, 2])) for n in range(9))


def http2(draw):
    """Two calls that take turns. Their messages begin in the middle of frames of one size."""
    coder, sizes = Encoder(), [3, 33, 73, 126]
    data = {
        number: b"".join(grpc(member(1, 2, bytes([size]) + b"x" * size)) for size in draw.choices(sizes, k=12))
        for number in (1, 3)
    }
    sent = PREFACE + b"".join(call(coder, number)[1:] for number in data)
    while any(data.values()):
        number = draw.choice([*data])
        for _ in range(draw.randrange(9)):
            sent, data[number] = sent + frame(0, number, data[number][:20], 0), data[number][20:]
    return sent


@pytest.mark.parametrize("make", [amqp, http2])
def test_a_toxic_that_comes_later_finds_the_same_messages(make):
    """A toxic that is added later finds the same messages, however the stream is cut into reads."""
    wire, left_out = find_wire(make.__name__), 0
    for seed in range(60):
        draw = random.Random(seed)
        sent = memoryview(make(draw))
        cuts = sorted({0, len(sent), *draw.sample(range(len(sent)), 5)})
        armed = draw.choice(cuts)
        whole, reader = dict(Reader(wire, wire.open().up, 0).feed(sent)), Reader(wire, wire.open().up, 0)
        found = {}
        for start, stop in pairwise(cuts):
            found.update(reader.feed(sent[start:stop], brief=start < armed))
        assert found == {at: one for at, one in whole.items() if at in found or at >= armed}, seed
        assert {one.kind for at, one in whole.items() if at not in found} <= {"body", "data"}, seed
        left_out += len(whole) - len(found)
    assert left_out > 200
