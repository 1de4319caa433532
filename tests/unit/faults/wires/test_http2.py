"""The wire `http2`, with frames as gRPC and other clients send them."""

from __future__ import annotations

import struct
import zlib
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Any

import pytest
from hpack import Encoder
from talks import heard, sides

from straybit.testing import UnreadableError, check_wire
from straybit_faults.wires import find_wire, recognise_wire
from straybit_faults.wires.http2 import WIRE

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
SETTINGS = bytes(3) + b"\4" + bytes(5)
HELLO = (b">" + PREFACE + SETTINGS, b"<" + SETTINGS)


def frame(kind: int, stream: int, content: bytes, flags: int = 4) -> bytes:
    """One frame."""
    return (
        len(content).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + content
    )


def call(coder: Encoder, stream: int, path: str = "/shop.Orders/Place", **more: str) -> bytes:
    """The headers of a gRPC call."""
    names = {":method": "POST", ":path": path, "content-type": "application/grpc", **more}
    return b">" + frame(1, stream, coder.encode(names.items(), huffman=False))


def member(number: int, kind: int, data: bytes) -> bytes:
    """One field of a protobuf message."""
    return bytes([number << 3 | kind]) + data


def grpc(message: bytes) -> bytes:
    """A message behind its length."""
    return b"\0" + len(message).to_bytes(4, "big") + message


ORDER = (
    member(1, 0, b"\xac\2")
    + member(2, 2, b"\5apple")
    + member(3, 1, struct.pack("<d", 19.99))
    + member(4, 2, b"\2" + member(1, 0, b"\3"))
)


def test_fields_of_a_call_are_values() -> None:
    """Protobuf fields are values named by number, and a flip never changes where a varint ends."""
    *_, head, data = heard("http2", *HELLO, call(Encoder(), 1), b">" + frame(0, 1, grpc(ORDER), 1))
    assert head.identity == data.identity == "/shop.Orders/Place"
    assert set(data.values) == {"field.1", "field.2", "field.3", "field.4.1"}
    assert struct.pack("<d", 23.99) in data.flipped("field.3")
    assert len(data.flipped("field.1")) == 8
    assert all(one[0] >= 0x80 > one[1] for one in data.flipped("field.1"))
    assert head.values == {}


def test_messages_span_frames_or_share_one() -> None:
    """Messages may span frames or share one, and a call may end with an empty frame."""
    two = grpc(ORDER) * 2
    for cut in (3, 5, 7, 20, len(two) // 2 + 2):
        frames = [b">" + frame(0, 1, part, 0) for part in (two[:cut], two[cut:], b"")]
        found = heard("http2", *HELLO, call(Encoder(), 1), *frames)[-3:]
        assert sum("field.3" in one.texts for one in found) >= 1
        last = [field for field in found[1].fields if field.name == "field.4.1"][-1]
        assert found[1].data[last.at : last.at + 1] == b"\3"
        assert found[2].identity == "/shop.Orders/Place"


def test_large_messages() -> None:
    """Only the beginning of a message is searched, and what follows in other frames is counted."""
    text = b"a" * 300_000
    large = grpc(member(1, 0, b"\7") + member(2, 2, b"\xe0\xa7\x12" + text))
    cuts = (0, 130_000, 260_000, len(large))
    parts = [large[start:stop] for start, stop in pairwise(cuts)]
    frames = [b">" + frame(0, 1, part, 0) for part in (*parts[:-1], parts[-1] + grpc(ORDER))]
    first, middle, last = heard("http2", *HELLO, call(Encoder(), 1), *frames)[-3:]
    assert first.texts["field.1"] == b"\7"
    assert set(middle.texts["body"]) == {ord("a")}
    assert last.texts["field.2"] == b"apple"


def test_errors_are_known_although_they_have_no_bytes() -> None:
    """The second time, a header is only a number that refers to the first."""
    coder = Encoder()
    failed = [
        frame(1, stream, coder.encode([(":status", "200"), ("grpc-status", "5")]), 5)
        for stream in (1, 3)
    ]
    assert len(failed[1]) < len(failed[0])
    asked = Encoder()
    talk = (call(asked, 1), b"<" + failed[0], call(asked, 3, "/shop.Orders/Find"), b"<" + failed[1])
    found = heard("http2", *HELLO, *talk)
    assert [(one.error, one.identity) for one in found if one.error] == [
        ("grpc-status 5", "/shop.Orders/Place"),
        ("grpc-status 5", "/shop.Orders/Find"),
    ]


@pytest.mark.parametrize(("status", "error"), [("200", ""), ("404", ""), ("500", "500")])
def test_http_without_grpc(status: str, error: str) -> None:
    """Identities are like those of HTTP/1, and JSON is read in the body."""
    names = [(":method", "POST"), (":path", "/orders"), ("x-user", "eve")]
    asked = b">" + frame(1, 1, Encoder().encode(names)), b">" + frame(0, 1, b'{"price": 19.99}', 1)
    answer = b"<" + frame(1, 1, Encoder().encode([(":status", status)]), 5)
    *_, head, body, reply = heard("http2", *HELLO, *asked, answer)
    assert (head.identity, body.values) == ("POST /orders", {"price": b"19.99"})
    assert (reply.identity, reply.error) == ("POST /orders", error)


def test_headers_are_found_where_they_are() -> None:
    """Headers are located correctly despite padding, a priority or a long value."""
    names = [(":method", "GET"), (":path", "/" + "a" * 200), ("x-user", "eve"), ("x-user", "eve")]
    block = Encoder().encode(names, huffman=False)
    sent = frame(1, 1, b"\3" + bytes(5) + block + bytes(3), 0x04 | 0x08 | 0x20)
    found = heard("http2", *HELLO, b">" + sent)[-1]
    assert found.texts["header.x-user"] == b"eve"
    assert found.texts["header.:path"] == b"/" + b"a" * 200


def test_headers_may_continue_in_the_next_frame() -> None:
    """The request has its name from there on."""
    block = Encoder().encode([(":method", "GET"), (":path", "/a")])
    found = heard(
        "http2",
        *HELLO,
        b">" + frame(1, 1, block[:2], 0) + frame(9, 1, block[2:], 4) + frame(0, 1, b"x"),
    )
    assert [one.identity for one in found[-2:]] == ["GET /a"] * 2


def test_headers_may_be_split_anywhere() -> None:
    """The rest of a block can't be read by itself,
    so no field in it may have the name of another header.
    """
    block = Encoder().encode(
        [(":method", "GET"), (":path", "/orders"), ("x-user", "eve")], huffman=False
    )
    for cut in range(1, len(block)):
        last = heard(
            "http2", *HELLO, b">" + frame(1, 1, block[:cut], 0) + frame(9, 1, block[cut:], 4)
        )[-1]
        assert last.identity == "GET /orders"
        assert last.texts.get("header.x-user") == (b"eve" if cut <= len(block) - 3 else None)


def test_of_a_repeated_field_only_the_first_is_a_value() -> None:
    """Only the first of a repeated field is a value,
    since a flip by name could not reach the others.
    """
    items = member(2, 2, b"\5apple") + member(2, 2, b"\4pear")
    assert heard("http2", *HELLO, call(Encoder(), 1), b">" + frame(0, 1, grpc(items)))[
        -1
    ].values == {"field.2": b"apple"}


def test_a_compressed_message_has_the_same_values() -> None:
    """They all lie in the compressed bytes."""
    packed = zlib.compress(ORDER)
    data = b">" + frame(0, 1, b"\1" + grpc(packed)[1:])
    plain = heard("http2", *HELLO, call(Encoder(), 1), b">" + frame(0, 1, grpc(ORDER)))[-1]
    values = heard("http2", *HELLO, call(Encoder(), 1), data)[-1].values
    assert values == dict.fromkeys(plain.values, packed)


def test_streams_that_are_given_up() -> None:
    """Only some RST_STREAM codes count as errors."""
    codes = [
        heard("http2", *HELLO, b"<" + frame(3, 1, struct.pack(">I", code)))[-1].error
        for code in (8, 7)
    ]
    assert codes == ["", "RST_STREAM 7"]


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire` however the stream is cut or damaged, and is recognised."""
    check_wire(
        find_wire("http2"), *sides(*HELLO, call(Encoder(), 1), b">" + frame(0, 1, grpc(ORDER), 1))
    )
    assert (
        recognise_wire(PREFACE)
        == recognise_wire(b"", SETTINGS)
        == recognise_wire(PREFACE, b"?")
        == "http2"
    )
    with pytest.raises(UnreadableError, match="cannot be decoded"):
        heard("http2", *HELLO, b">" + frame(1, 1, b"\xff\xff\xff"))


def test_a_long_call_outlives_many_short_ones() -> None:
    """A stream that is still open, such as a watch, keeps its name.

    So do those that have just ended.
    """
    wire = replace(WIRE, session=partial(WIRE.session, max_streams=4))
    asked, ok = Encoder(), Encoder().encode([(":status", "200")])
    talk = [call(asked, 1, "/shop.Orders/Watch")]
    for stream in range(3, 43, 2):
        ends = b"<" + frame(1, stream, ok, 5), b">" + frame(3, stream, bytes(4))
        talk += [call(asked, stream), ends[stream % 4 // 2]]
    *_, late, watch = heard(
        wire, *HELLO, *talk, b">" + frame(3, 39, bytes(4)), b"<" + frame(0, 1, grpc(ORDER), 0)
    )
    assert late.identity == "/shop.Orders/Place"
    assert (watch.identity, watch.texts["field.2"]) == ("/shop.Orders/Watch", b"apple")


@pytest.mark.parametrize("size", [5 << 20, (1 << 24) - 1])
def test_very_large_frames(size: int) -> None:
    """The length of a frame of 5 MiB begins with the same byte as the preface,
    and any length is allowed.
    """
    parser = find_wire("http2").open().up
    parser.read(PREFACE)
    found: Any = parser.read(size.to_bytes(3, "big") + frame(0, 1, bytes(99), 0)[3:])
    assert (found.kind, found.size) == ("data", 9 + size)


def test_padding_is_no_part_of_a_body() -> None:
    """A flip of the body's first byte must not change the length of the padding instead."""
    assert heard("http2", *HELLO, b">" + frame(0, 1, b"\2body\0\0", 8))[-1].texts["body"] == b"body"


def test_a_promise_does_not_rename_its_request() -> None:
    """PUSH_PROMISE has the path of another request."""
    asked, pushed = (
        Encoder().encode([(":method", "GET"), (":path", path)]) for path in ("/page", "/style")
    )
    talk = (
        b">" + frame(1, 1, asked, 5),
        b"<" + frame(5, 1, b"\0\0\0\2" + pushed),
        b"<" + frame(0, 1, b"x", 1),
    )
    assert heard("http2", *HELLO, *talk)[-1].identity == "GET /page"
