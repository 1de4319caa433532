"""The wire `amqp`, with frames as RabbitMQ and its clients send them."""

from __future__ import annotations

import struct

import pytest
from talks import heard, sides

from straybit.testing import check_wire
from straybit_faults.wires import find_wire, recognise_wire

PROTOCOL = b">AMQP\0\0\x09\x01"


def frame(kind: int, channel: int, content: bytes) -> bytes:
    """One frame."""
    return struct.pack(">BHI", kind, channel, len(content)) + content + b"\xce"


def method(class_: int, number: int, *content: bytes, channel: int = 1) -> bytes:
    """A method frame."""
    return frame(1, channel, struct.pack(">HH", class_, number) + b"".join(content))


def text(content: bytes) -> bytes:
    """A short text behind its length."""
    return bytes([len(content)]) + content


def publish(
    key: bytes,
    *bodies: bytes,
    channel: int = 1,
    properties: bytes = b"\0\0",
    exchange: bytes = b"shop",
) -> bytes:
    """A message of the application, in as many bodies as given."""
    size = struct.pack(">HHQ", 60, 0, sum(map(len, bodies)))
    head = method(60, 40, b"\0\0", text(exchange), text(key), b"\0", channel=channel)
    return (
        head
        + frame(2, channel, size + properties)
        + b"".join(frame(3, channel, body) for body in bodies)
    )


def test_header_and_bodies_have_the_name_of_their_message() -> None:
    """An empty message has no body, and a large one has several."""
    found = heard(
        "amqp", PROTOCOL, b">" + publish(b"order.7", b"19.", b"99") + publish(b"order.8")
    )[1:]
    assert [one.kind for one in found] == ["publish", "header", "body", "body", "publish", "header"]
    assert [one.identity for one in found] == ["publish shop order.7"] * 4 + [
        "publish shop order.8"
    ] * 2


def test_a_price_in_json_is_a_value() -> None:
    """A price in a JSON body is a value,
    and so is the routing key, whose damage makes messages disappear.
    """
    head, _, body = heard("amqp", PROTOCOL, b">" + publish(b"order.7", b'{"price": 19.99}'))[1:]
    assert body.values == {"price": b"19.99"}
    assert b"39.99" in body.flipped("price")
    assert head.values == {"routing_key": b"order.7"}


def test_channels_interleave() -> None:
    """Frames are assigned to messages per channel and per direction."""
    one, two = publish(b"a", b"1", channel=1), publish(b"b", b"2", channel=2)
    cut = one.index(b"\2\0\1")
    mixed = heard("amqp", PROTOCOL, b">" + one[:cut] + two + one[cut:])
    assert [(found.kind, found.identity[-1]) for found in mixed[-2:]] == [
        ("header", "a"),
        ("body", "a"),
    ]
    delivery = method(60, 60, text(b"ctag1.x"), bytes(8), b"\0", text(b"shop"), text(b"c"))
    *_, body = heard("amqp", PROTOCOL, b"<" + delivery, b">" + one, b"<" + frame(3, 1, b"3"))
    assert body.identity == "deliver shop c"


def test_headers_of_a_message_are_values() -> None:
    """Message headers are values, but ids and types are not;
    flags say which properties are present.
    """
    price = text(b"price") + b"d" + struct.pack(">d", 19.99)
    amount = text(b"amount") + b"I" + struct.pack(">i", 7)
    owner = (
        text(b"by") + b"F" + struct.pack(">I", 9) + text(b"n") + b"S" + struct.pack(">I", 2) + b"me"
    )
    table = price + amount + owner
    properties = (
        b"\xa0\x80" + text(b"text/plain") + struct.pack(">I", len(table)) + table + text(b"id-1")
    )
    _, header, _ = heard("amqp", PROTOCOL, b">" + publish(b"k", b"x", properties=properties))[1:]
    assert header.texts["content_type"] == b"text/plain"
    assert header.texts["message_id"] == b"id-1"
    assert set(header.values) == {"headers.price", "headers.amount", "headers.by.n"}
    assert struct.pack(">d", 23.99) in header.flipped("headers.price")
    assert struct.pack(">i", 6) in header.flipped("headers.amount")


def closed(code: int, cause: tuple[int, int] = (50, 10)) -> bytes:
    """The server closes a channel, and names the method that caused it."""
    return b"<" + method(
        20, 40, struct.pack(">H", code), text(b"NOT_FOUND"), struct.pack(">HH", *cause)
    )


def test_errors() -> None:
    """A missing queue is an answer to a passive declare; other failures are errors."""
    declare = [
        b">" + method(50, 10, b"\0\0", text(b"orders"), bytes([passive]), bytes(4))
        for passive in (0, 1)
    ]
    for asked, error in zip(declare, ("404", ""), strict=True):
        *_, answer = heard("amqp", PROTOCOL, asked, closed(404))
        assert (answer.identity, answer.error) == ("declare orders", error)
    assert heard("amqp", PROTOCOL, declare[1], closed(403))[-1].error == "403"
    assert heard("amqp", PROTOCOL, b"<" + method(60, 120, bytes(9)))[-1].error == "nack"
    back = method(60, 50, struct.pack(">H", 312), text(b"NO_ROUTE"), text(b"shop"), text(b"x"))
    assert heard("amqp", PROTOCOL, b"<" + back)[-1].error == "312"


def test_names_that_the_server_invents_are_left_out() -> None:
    """Names that the server generates are replaced by a star,
    since they vary and may have no digit.
    """
    found = heard("amqp", PROTOCOL, b">" + publish(b"amq.gen-JzTY_x-Qq", exchange=b""))
    assert found[1].identity == "publish amq.gen-*"


def test_a_text_of_255_bytes() -> None:
    """A text of 255 bytes is read,
    although a length with all bits set means "no value" elsewhere.
    """
    head, *_ = heard("amqp", PROTOCOL, b">" + publish(b"k" * 255, b"x"))[1:]
    assert head.texts["routing_key"] == b"k" * 255


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire` however the stream is cut or damaged, and is recognised."""
    talk = (
        PROTOCOL,
        b">" + publish(b"order.7", b"19.99", properties=b"\x80\0" + text(b"a/b")),
        closed(404),
    )
    check_wire(find_wire("amqp"), *sides(*talk, b"<" + frame(8, 0, b"")))
    assert recognise_wire(PROTOCOL[1:]) == "amqp"


@pytest.mark.parametrize(("class_", "options"), [(50, b"\x0d"), (40, text(b"topic") + b"\3")])
def test_a_passive_declare_with_other_options(class_: int, options: bytes) -> None:
    """A 404 answers a passive declare of a queue or an exchange, whatever other options are set."""
    asked = b">" + method(class_, 10, b"\0\0", text(b"orders"), options, bytes(4))
    assert heard("amqp", PROTOCOL, asked, closed(404, (class_, 10)))[-1].error == ""


def test_an_error_belongs_to_the_method_that_it_names() -> None:
    """The refusal of a publish is not taken for the answer to a later passive declare."""
    asked = b">" + publish(b"a") + method(50, 10, b"\0\0", text(b"orders"), b"\1", bytes(4))
    answer = heard("amqp", PROTOCOL, asked, closed(404, (60, 40)))[-1]
    assert (answer.identity, answer.error) == ("close", "404")


def test_a_message_answers_a_get() -> None:
    """Later replies are not named after a get that was answered with a message."""
    get = b">" + method(60, 70, b"\0\0", text(b"orders"), b"\1")
    got = b"<" + method(60, 71, bytes(9), text(b""), text(b"orders"), bytes(4))
    assert (
        heard("amqp", PROTOCOL, get, got, b">" + method(90, 20), b"<" + method(90, 21))[-1].identity
        == "method"
    )


@pytest.mark.parametrize("start", ["amq.gen-", "spring.gen-", "amq.rabbitmq.reply-to."])
def test_generated_routing_keys_are_no_data(start: str) -> None:
    """The generated address of a reply is neither a value nor part of the identity."""
    token = b"gXhA+q==.aL/w==" if start.endswith(".") else b"JzTY_x-Qq"
    found = heard("amqp", PROTOCOL, b">" + publish(start.encode() + token, exchange=b""))[1]
    assert (found.identity, found.values) == (f"publish {start}*", {})


def test_credentials_and_traces_in_headers_are_no_data() -> None:
    """Headers with credentials or trace ids are not flipped, so no finding shows them."""
    table = b"".join(
        text(name) + b"S\0\0\0\1x" for name in (b"Authorization", b"traceparent", b"owner")
    )
    properties = b"\x20\0" + struct.pack(">I", len(table)) + table
    assert heard("amqp", PROTOCOL, b">" + publish(b"k", properties=properties))[-1].values == {
        "headers.owner": b"x"
    }
