"""A flip that is aimed at the place of a value, through the real proxy."""

import base64
import gzip
import json

import pytest

from straybit import BitFlip
from straybit.chaos.faults.flips import toxic_for_wire
from straybit_faults.client import ProxyError

PRICE = {"wire": "http1", "message": "request", "path": "body/price"}


def post(body, *headers):
    return b"\r\n".join(
        [b"POST /orders HTTP/1.1", *headers, b"Content-Length: %d" % len(body), b"", body]
    )


def passed(proxy, pair, *pieces):
    """Send pieces that the proxy reads one by one, and return what the server gets."""
    client, server = pair
    for piece in pieces:
        client.sendall(piece)
        proxy.traffic()
    got = b""
    while len(got) < sum(map(len, pieces)):
        got += server.recv(65_536)
    return got


def test_the_bit_is_chosen_when_the_message_passes(upstream, proxy):
    """Only messages with the path count, and the receipt has both values."""
    proxy.add_toxic(upstream.name, "bitflip", {**PRICE, "ordinal": 1, "choice": -1})
    pair = upstream.connect()
    for body in (b'{"price": 5.25}', b'{"name": "pears"}'):
        assert passed(proxy, pair, post(body)) == post(body)
    sent = post(b'{"id": "a9f3", "price": 17.12}')
    assert passed(proxy, pair, sent[:-4], sent[-4:]) == sent.replace(b"17.12", b"17.13")
    (receipt,) = proxy.receipts(upstream.name)
    assert (receipt.path, receipt.was, receipt.became) == ("body/price", "17.12", "17.13")
    assert (receipt.field, receipt.field_bit, receipt.ordinal) == ("body", 8 * 28, 2)
    assert passed(proxy, pair, sent) == sent


def test_a_value_is_found_across_chunks(upstream, proxy):
    """The sizes of the chunks stay as they are."""
    proxy.add_toxic(upstream.name, "bitflip", PRICE)
    head = b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
    chunks = [b'6\r\n{"pric\r\n', b'5\r\ne": 1\r\n', b"5\r\n9.99}\r\n", b"0\r\n\r\n"]
    got = passed(proxy, upstream.connect(), head, *chunks)
    assert got == head + b"".join(chunks).replace(b": 1\r", b": 9\r")


def test_a_sender_that_waits_for_an_answer_is_not_held_up(upstream, proxy):
    """The head is passed on, and the body is still flipped when it comes."""
    proxy.add_toxic(upstream.name, "bitflip", PRICE)
    body = b'{"price": 19.99}'
    head = post(body, b"Expect: 100-continue").removesuffix(body)
    client, server = pair = upstream.connect()
    assert passed(proxy, pair, head) == head
    server.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
    client.recv(100)
    assert passed(proxy, pair, body) == b'{"price": 99.99}'


def test_the_receipt_names_a_checksum_that_refuses_the_flip(upstream, proxy):
    """It also says what a receiver gets that ignores the checksum."""
    proxy.add_toxic(upstream.name, "bitflip", PRICE)
    packed = gzip.compress(b'{"price": 19.99}')
    got = passed(proxy, upstream.connect(), post(packed))
    with pytest.raises(gzip.BadGzipFile, match="CRC"):
        gzip.decompress(got[-len(packed) :])
    (receipt,) = proxy.receipts(upstream.name)
    assert (receipt.was, receipt.refused_by) == ("19.99", "gzip's checksum")


def test_a_flip_by_value_finds_other_encodings(upstream, proxy):
    """Plain and encoded places are counted together, each of them once."""
    link = proxy.proxies()[upstream.name]
    proxy.populate([(link.name, link.listen, link.upstream, "http1")])
    toxic_for_wire("http1", BitFlip(upstream.name, value="19.99", ordinal=1)).arm(proxy, "flip")
    pair = upstream.connect()
    assert passed(proxy, pair, post(b'{"price": 19.99}')) == post(b'{"price": 19.99}')
    coded = base64.b64encode(b'{"price": 19.99}')
    got = passed(proxy, pair, post(coded))[-len(coded) :]
    (receipt,) = proxy.receipts(upstream.name)
    assert str(json.loads(base64.b64decode(got))["price"]) == receipt.became != "19.99"


def test_removing_the_toxic_releases_a_message(upstream, proxy):
    """Its rest then passes unchanged."""
    proxy.add_toxic(upstream.name, "bitflip", PRICE, name="flip")
    sent = post(b'{"price": 19.99}')
    client, server = upstream.connect()
    client.sendall(sent[:-9])
    proxy.traffic(remove=(upstream.name, "flip"))
    client.sendall(sent[-9:])
    client.close()
    assert b"".join(iter(lambda: server.recv(4096), b"")) == sent


@pytest.mark.parametrize(
    ("aim", "words"),
    [
        ({**PRICE, "field": "body"}, "path and field belong to different ways"),
        ({"text": "19.99", "bit": 0, "path": "body"}, "a path needs a wire and a message"),
        ({"wire": "http1", "message": "request", "equals": "1"}, "need a path"),
    ],
)
def test_an_aim_that_mixes_two_ways_is_refused(upstream, proxy, aim, words):
    """One of them would be ignored."""
    with pytest.raises(ProxyError, match=words):
        proxy.add_toxic(upstream.name, "bitflip", aim)
