"""Random requests with their replies: mostly ordinary ones, and some that must not be skimmed."""

from __future__ import annotations

from random import Random

Exchange = tuple[bytes, bytes]


def _array(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(one), one) for one in words)


def resp(draw: Random) -> Exchange:
    """Return a command and its reply."""
    key = b"k%d" % draw.randrange(100)
    value = draw.choice([b"", b"19.99", b"19.99", b"a\r\n", b"a\r\n$1\r\nb", b"\xff" * 30])
    commands = [(b"GET", key), (b"set", key, value), (b"PING",), (b"MGET", key, b"b", b"c")] * 9
    commands += [(b"AUTH", b"secret"), (b"CLIENT", b"ID")]
    if not draw.randrange(8):
        commands += [(b"subscribe", key), (b"client", b"reply", b"on"), (b"SYNC",)]
    bulk = b"$%d\r\n%b\r\n" % (len(value), value)
    replies = [b"+OK\r\n", b":7\r\n", b"-ERR no\r\n", b"$-1\r\n", b"*0\r\n", bulk, bulk]
    replies += [_array(key, value), b"*2\r\n:1\r\n" + bulk, b">1\r\n+x\r\n" + bulk]
    return _array(*draw.choice(commands)), draw.choice(replies)


def _http_message(draw: Random, line: bytes, *, has_body: bool, sends_body: bool = True) -> bytes:
    body = draw.choice([b"19.99", b"GET / HTTP/1.1\r\n\r\n", b"0\r\n\r\n"])
    headers = [b"Host: a", b"Content-Type: text/plain", b"ETag: 7"]
    if not draw.randrange(12):
        headers.append(draw.choice([b"X-Folded: a\r\n b", b"X-Bare: a\nX-Next: b"]))
    if has_body and draw.randrange(3):
        name = draw.choice([b"Content-Length", b"content-length"])
        headers.append(b"%b: %d" % (name, len(body)))
    elif has_body:
        headers.append(b"Transfer-Encoding: chunked")
        body = b"%x\r\n%b\r\n" % (len(body), body) * draw.randrange(3) + b"0\r\n\r\n"
    draw.shuffle(headers)
    return b"\r\n".join([line, *headers, b"", body if has_body and sends_body else b""])


def http1(draw: Random) -> Exchange:
    """Return a request and its reply."""
    method = draw.choice([b"GET", b"GET", b"PUT", b"HEAD"])
    line = b"%b /%d HTTP/1.1" % (method, draw.randrange(100))
    interim = b""
    if method == b"PUT" and not draw.randrange(6):
        line += b"\r\nExpect: 100-continue"
        interim = b"HTTP/1.1 100 Continue\r\n\r\n"
    status = draw.choice([b"200 OK", b"200 OK", b"404 Not Found", b"304 Not Modified"])
    sends_body = method != b"HEAD" and not status.startswith(b"304")
    reply = _http_message(draw, b"HTTP/1.1 " + status, has_body=True, sends_body=sends_body)
    return _http_message(draw, line, has_body=method == b"PUT"), interim + reply


def packet(kind: bytes, content: bytes = b"") -> bytes:
    """Return a message of PostgreSQL."""
    return kind + (len(content) + 4).to_bytes(4) + content


def row(text: bytes) -> bytes:
    """Return a `data_row` with one column."""
    return packet(b"D", b"\0\1" + len(text).to_bytes(4) + text)


def columns(name: bytes) -> bytes:
    """Return the description of one column of the type `int4`."""
    return packet(b"T", b"\0\1" + name + bytes(7) + (23).to_bytes(4) + bytes(8))


READY = packet(b"Z", b"I")
DONE = packet(b"C", b"SELECT 1\0")


def postgres(draw: Random) -> Exchange:
    """Return a statement in one of the ways that drivers send them, and its reply."""
    sql = b"SELECT * FROM t%d WHERE id = $1\0" % draw.randrange(5)
    name = draw.choice([b"", b"", b"a", b"b"])
    portal = draw.choice([b""] * 9 + [b"p"])
    result = b"".join(row(b"%04d" % number) for number in range(draw.choice([0, 1, 1, 9])))
    result += DONE if draw.randrange(12) else packet(b"E", b"SERROR\0C23505\0\0")
    description = columns(b"c%d" % draw.randrange(4))
    if not draw.randrange(4):
        return packet(b"Q", sql), description + result + READY
    request = reply = b""
    if draw.randrange(6) < (1 if name else 5):
        types = draw.choice([b"\0\0", b"\0\1\0\0\0\x17", b"\0\1\0\0\2\xbc"])
        request, reply = packet(b"P", name + b"\0" + sql + types), packet(b"1")
    formats = b"\0\1\0" + draw.choice([b"\0", b"\1"])
    parameters = formats + b"\0\1\0\0\0\4" + draw.randbytes(4)
    request += packet(b"B", portal + b"\0" + name + b"\0" + parameters + formats)
    reply += packet(b"2")
    if draw.randrange(4):
        request += packet(b"D", b"P" + portal + b"\0")
        reply += description
    return request + packet(b"E", portal + bytes(5)) + packet(b"S"), reply + result + READY


TALKS = {"resp": resp, "http1": http1, "postgres": postgres}


def sends(wire: str, draw: Random, count: int) -> list[tuple[bool, bytes]]:
    """Return what is sent in `count` exchanges, each piece after whether the client sends it.

    Some messages come in two pieces, and some requests before the previous reply.
    """
    pieces: list[tuple[bool, bytes]] = []
    replies: list[bytes] = []

    def send(is_up: bool, data: bytes) -> None:
        cut = len(data) if draw.randrange(8) else draw.randrange(len(data))
        pieces.extend((is_up, piece) for piece in (data[:cut], data[cut:]) if piece)

    for _ in range(count):
        request, reply = TALKS[wire](draw)
        send(True, request)
        replies.append(reply)
        while replies and draw.randrange(10):
            together = draw.choice([1, 1, 2])
            send(False, b"".join(replies[:together]))
            del replies[:together]
    return pieces
