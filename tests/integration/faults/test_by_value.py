"""Flips that are aimed at a text."""

import socket

import pytest

from straybit import BitFlip, Flip
from straybit_faults.client import ProxyError
from straybit_faults.flip import FlipIdError

POST = b"POST /orders HTTP/1.1\r\n"


@pytest.mark.parametrize(
    ("wire", "pieces", "named"),
    [
        (
            "resp",
            [
                (
                    b"*1\r\n$4\r\nPING\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$5\r\n19.99\r\n*1\r\n"
                    b"$4\r\nPING\r\n"
                )
            ],
            ("SET a", "arg2"),
        ),
        ("auto", [POST + b"Content-Length: 5\r\n\r\n", b"19.99"], ("POST /orders", "body")),
        (
            "http1",
            [POST + b"Transfer-Encoding: chunked\r\n\r\n", b"5\r\n19.99\r\n0\r\n\r\n"],
            ("POST /orders", "body"),
        ),
        (None, [b"<19.99>"], (None, None)),
    ],
)
def test_the_receipt_names_the_message_and_the_field(proxy, wire, pieces, named):
    """If a wire reads the link, the receipt names the message and field,
    even if the message began earlier.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener:
        name = f"by-value:{wire}"
        address = proxy.create(name, "{}:{}".format(*listener.getsockname()), wire=wire).address
        proxy.add_toxic(name, "bitflip", {"text": "19.99", "bit": 3})
        with socket.create_connection(address) as client, listener.accept()[0] as server:
            for piece in pieces:
                client.sendall(piece)
                assert server.recv(len(piece), socket.MSG_WAITALL) == piece.replace(
                    b"19.99", b"99.99"
                )
    (receipt,) = proxy.receipts(name)
    proxy.delete(name)
    assert (receipt.identity, receipt.field) == named


@pytest.mark.parametrize(
    ("pieces", "bit", "arrives"),
    [
        ([b"<1", b"9.", b"99><19.99>"], 32, b"<19.98><19.99>"),
        ([b"<19.", b"99><19.99>"], 3, b"<19.99><19.99>"),
        ([b"<719.", b"99><19.99>"], 3, b"<719.99><99.99>"),
    ],
)
def test_a_text_that_arrives_in_pieces_counts(proxy, pieces, bit, arrives):
    """A text that arrives in pieces counts.

    If its bit was already sent, the miss is reported instead.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = proxy.create("in:pieces", "{}:{}".format(*listener.getsockname())).address
        proxy.add_toxic("in:pieces", "bitflip", {"text": "19.99", "bit": bit}, name="price")
        with socket.create_connection(address) as client, listener.accept()[0] as server:
            got = b"".join(server.recv(client.send(piece), socket.MSG_WAITALL) for piece in pieces)
    reason = proxy.missed("price")
    proxy.delete("in:pieces")
    assert (got, "had been sent before" in reason) == (arrives, arrives == b"".join(pieces))


def test_a_fault_of_whole_messages_cannot_be_aimed_at_a_text(upstream, proxy):
    """A fault of whole messages cannot be aimed at a text,
    since it must know where the message ends.
    """
    with pytest.raises(ProxyError, match="message"):
        proxy.add_toxic(upstream.name, "duplicate", {"text": "19.99"})


@pytest.mark.parametrize(
    ("value", "bit"), [("19.99", 3), ("80", 0), ("-5", 10), ("é a/b=*", 27), ("+", 0)]
)
def test_the_default_bit_leaves_a_plausible_value(value, bit):
    """The default bit leaves a plausible value, and the flip id contains the bit and the text."""
    flip = Flip.parse(str(BitFlip("web:db", value=value)))
    assert dict(flip.aim.attributes) == {"bit": str(bit), "decoded": "true", "text": value}


@pytest.mark.parametrize(
    "aim", [{}, {"value": ""}, {"value": 19.99}, {"value": "1", "field": "body"}]
)
def test_an_aim_is_a_text_or_a_field(aim):
    """An aim needs either a text or a field; otherwise the error shows an example."""
    with pytest.raises(FlipIdError, match=r'"19\.99"'):
        BitFlip("web:db", **aim)
