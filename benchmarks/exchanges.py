"""Small requests and their replies, as common clients and servers write them.

Keys, values, lengths and some headers differ from one request to the next.
"""

from __future__ import annotations

import json
import random
import struct
from collections.abc import Callable

Exchange = tuple[bytes, bytes]

COUNT = 500
"""Number of exchanges after which a connection repeats them."""


def _order(draw: random.Random) -> tuple[int, bytes]:
    number = draw.randrange(1_000_000)
    order = {
        "id": number,
        "customer": draw.choice(("Ada", "Grace Hopper", "Edsger W. Dijkstra")),
        "total": f"{draw.randrange(100_000) / 100:.2f}",
        "status": draw.choice(("new", "paid", "shipped")),
    }
    return number, json.dumps(order).encode()


def _bulk(text: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(text), text)


def _command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(map(_bulk, words))


def _resp(draw: random.Random) -> Exchange:
    """Return a read, a write or an increment of a cache."""
    number, order = _order(draw)
    key = b"order:%d" % number
    get = _command(b"GET", key), _bulk(order)
    put = _command(b"SET", key, order, b"EX", b"3600"), b"+OK\r\n"
    count = _command(b"INCR", b"views:" + key), b":%d\r\n" % draw.randrange(1000)
    return draw.choice((get, get, put, count))


def _http1(draw: random.Random) -> Exchange:
    """Return a GET or a POST of JSON, with the headers of the library `requests`."""
    number, order = _order(draw)
    headers = (
        b"Host: orders:8000\r\nUser-Agent: python-requests/2.32.3\r\n"
        b"Accept-Encoding: gzip, deflate\r\nAccept: */*\r\nConnection: keep-alive\r\n"
    )
    content = b"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%b" % (
        len(order),
        order,
    )
    reply = b'Date: Sun, 20 Jul 2008 15:40:00 GMT\r\nETag: "%x"\r\n' % draw.getrandbits(64)
    get = (
        b"GET /orders/%d HTTP/1.1\r\n%b\r\n" % (number, headers),
        b"HTTP/1.1 200 OK\r\n" + reply + content,
    )
    post = (
        b"POST /orders HTTP/1.1\r\n" + headers + content,
        b"HTTP/1.1 201 Created\r\n" + reply + content,
    )
    return draw.choice((get, get, post))


def _packet(kind: bytes, content: bytes = b"") -> bytes:
    return kind + struct.pack(">I", len(content) + 4) + content


def _values(*texts: bytes) -> bytes:
    return struct.pack(">H", len(texts)) + b"".join(len(text).to_bytes(4) + text for text in texts)


def _postgres(draw: random.Random) -> Exchange:
    """Return a SELECT or an UPDATE.

    It is a simple query as from psycopg2, or has parameters as from libpq, prepared or not.
    """
    number, order = _order(draw)
    key = b"%d" % number
    if draw.randrange(3):
        name, sql = b"read", b"SELECT id, customer, total, status FROM orders WHERE id = $1"
        row = {name: str(value).encode() for name, value in json.loads(order).items()}
        columns = [
            name.encode() + struct.pack(">xIHIhiH", 16_384, 1, 25, -1, -1, 0) for name in row
        ]
        description = _packet(b"T", struct.pack(">H", len(row)) + b"".join(columns))
        result = _packet(b"D", _values(*row.values())) + _packet(b"C", b"SELECT 1\0")
    else:
        name, sql = b"pay", b"UPDATE orders SET status = 'paid' WHERE id = $1"
        description, result = b"", _packet(b"C", b"UPDATE 1\0")
    result += _packet(b"Z", b"I")
    style = draw.choice(("simple", "unnamed", "prepared"))
    if style == "simple":
        return _packet(b"Q", sql.replace(b"$1", key) + b"\0"), description + result
    statement = name if style == "prepared" else b""
    request = _packet(b"B", b"\0%b\0\0\0%b\0\1\0\0" % (statement, _values(key)))
    request += _packet(b"D", b"P\0") + _packet(b"E", bytes(5)) + _packet(b"S")
    reply = _packet(b"2") + (description or _packet(b"n")) + result
    if style == "prepared":
        return request, reply
    return _packet(b"P", b"\0%b\0\0\0" % sql) + request, _packet(b"1") + reply


def _script(opening: Exchange, make: Callable[[random.Random], Exchange]) -> bytes:
    """Return the exchanges as the load generator reads them: each message after its length."""
    draw = random.Random(0)
    exchanges = [opening, *(make(draw) for _ in range(COUNT))]
    return b"".join(len(message).to_bytes(4) + message for both in exchanges for message in both)


_STARTUP = (
    _packet(b"", b"\0\3\0\0user\0shop\0\0"),
    _packet(b"R", bytes(4)) + _packet(b"Z", b"I"),
)
_HEALTH = b"GET /health HTTP/1.1\r\nHost: orders:8000\r\n\r\n", b"HTTP/1.1 204 No Content\r\n\r\n"

SCRIPTS = {
    "resp": _script((_command(b"PING"), b"+PONG\r\n"), _resp),
    "postgres": _script(_STARTUP, _postgres),
    "http1": _script(_HEALTH, _http1),
}
"""The exchanges of each wire. The first one opens a connection, and the others are repeated."""
