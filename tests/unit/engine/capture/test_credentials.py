"""A credential that travelled over a link is masked wherever else it appears."""

import base64

import pytest
from hpack import Encoder

from straybit.engine.capture.messages import TrafficReader
from straybit.quoting import gate
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

SECRET = b"k7Qm2xVb9LpZ"


@pytest.fixture(autouse=True)
def _empty_gate():
    gate.forget()
    yield
    gate.forget()


def read(wire, request, reply=b"", since=0.0):
    """Return the messages in a request and its reply, which pass at the time 1."""
    events = [
        TrafficEvent(
            seq=0, t=1.0, proxy="link", connection=0, event="data", direction=direction, data=data
        )
        for direction, data in ((Direction.UP, request), (Direction.DOWN, reply))
        if data
    ]
    return TrafficReader({"link": wire}).read(events, since=since).messages


def http(target=b"/", header=b"Accept: */*", body=b""):
    head = b"POST %s HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n" % (target, header, len(body))
    return head + body


def http2(*, huffman):
    headers = [(":method", "GET"), (":path", "/"), ("authorization", b"Bearer " + SECRET)]
    block = Encoder().encode(headers, huffman=huffman)
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + len(block).to_bytes(3) + b"\1\5\0\0\0\1" + block


def redis(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def postgres(kind, content):
    return kind + (4 + len(content)).to_bytes(4) + content


def amqp_login():
    response = b"\0shop\0" + SECRET
    method = b"\0\x0a\0\x0b\0\0\0\0\x05PLAIN" + len(response).to_bytes(4) + response + b"\x05en_US"
    return b"AMQP\0\0\x09\x01" + b"\1\0\0" + len(method).to_bytes(4) + method + b"\xce"


COLUMN = postgres(b"T", b"\0\1password\0" + bytes(6) + (25).to_bytes(4) + b"\xff" * 6 + b"\0\0")
ROW = postgres(b"D", b"\0\1" + len(SECRET).to_bytes(4) + SECRET)

TRAFFIC = {
    "bearer token": ("http1", http(header=b"Authorization: Bearer " + SECRET)),
    "basic": ("http1", http(header=b"Authorization: Basic " + base64.b64encode(b"me:" + SECRET))),
    "cookie": ("http1", http(header=b"Cookie: currency=EUR; sid=" + SECRET)),
    "new cookie": ("http1", http(), b"HTTP/1.1 204 OK\r\nSet-Cookie: sid=%s\r\n\r\n" % SECRET),
    "api key": ("http1", http(header=b"X-Api-Key: " + SECRET)),
    "query string": ("http1", http(target=b"/file?sig=" + SECRET)),
    "form": ("http1", http(body=b"user=me&password=" + SECRET)),
    "JSON": ("http1", http(body=b'{"login": {"refreshToken": "%s"}}' % SECRET)),
    "URL in JSON": ("http1", http(body=b'{"mirror": "ftp://me:%s@host/"}' % SECRET)),
    "HTTP/2": ("http2", http2(huffman=False)),
    "HTTP/2, compressed": ("http2", http2(huffman=True)),
    "Redis AUTH": ("resp", redis(b"AUTH", SECRET)),
    "Redis AUTH with a user": ("resp", redis(b"auth", b"me", SECRET)),
    "Redis HELLO": ("resp", redis(b"HELLO", b"3", b"AUTH", b"me", SECRET, b"SETNAME", b"shop")),
    "PostgreSQL login": ("postgres", postgres(b"p", SECRET + b"\0")),
    "PostgreSQL column": ("postgres", postgres(b"Q", b"TABLE account\0"), COLUMN + ROW),
    "AMQP": ("amqp", amqp_login()),
    "NATS": ("nats", b'CONNECT {"user":"me","pass":"%s"}\r\n' % SECRET),
    "memcached": ("memcached", b"set auth 0 0 15\r\nme %s\r\n" % SECRET),
}


@pytest.mark.parametrize("traffic", TRAFFIC.values(), ids=TRAFFIC)
def test_a_credential_that_travelled_is_masked(traffic):
    """The gate knows a credential as soon as its message has been read."""
    line = f"rejected {SECRET.decode()} at once"
    assert gate.mask(line) == line
    read(*traffic)
    assert gate.mask(line) == "rejected *** at once"


def test_a_login_before_the_run_is_learned_too():
    """Fixtures log in before the observed part of a test begins."""
    assert read("resp", redis(b"AUTH", SECRET), since=2.0) == ()
    assert gate.mask(SECRET.decode()) == "***"


def test_data_is_not_masked_and_messages_stay_whole():
    """Only credentials are learned, and a captured message keeps them for aiming flips."""
    request = http(header=b"X-Api-Key: " + SECRET, body=b'{"key": "order7731x", "price": 19.99}')
    (message,) = read("http1", request)
    assert message.data == request
    assert gate.mask("order7731x costs 19.99") == "order7731x costs 19.99"
