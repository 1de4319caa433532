"""A duplicated request reaches the server twice, and the client gets one reply."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

HTTP = {"wire": "http1", "message": "request"}
RESP = {"wire": "resp", "message": "command"}


def request(line: bytes) -> bytes:
    """Return a request without a body."""
    return line + b" HTTP/1.1\r\n\r\n"


def sized(body: bytes) -> bytes:
    """Return a reply with a Content-Length."""
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


def chunked(body: bytes) -> bytes:
    """Return a reply of one chunk."""
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    return head + b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)


def incr(key: bytes) -> bytes:
    """Return a command of Redis."""
    return b"*2\r\n$4\r\nINCR\r\n$1\r\n%s\r\n" % key


def read(sock: socket.socket, count: int = 1 << 30) -> bytes:
    """Return that many bytes, or fewer at the end of the stream."""
    got = bytearray()
    while len(got) < count and (piece := sock.recv(min(1 << 20, count - len(got)))):
        got += piece
    return bytes(got)


A, B, C = (request(b"POST /" + name) for name in (b"a", b"b", b"c"))
HEADLESS = sized(b"12345")[:-5]
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
PUSH = b">2\r\n$10\r\ninvalidate\r\n_\r\n"
CONVERSATIONS = {
    "sized": (HTTP, [A, B, C], [sized(b"a"), sized(b"b"), sized(b"again"), sized(b"c")]),
    "chunked": (HTTP, [A, B, C], [chunked(b"a"), chunked(b"b"), chunked(b"again"), sized(b"c")]),
    "head": (HTTP, [A, request(b"HEAD /b"), C], [sized(b"a"), HEADLESS, HEADLESS, sized(b"c")]),
    "interim": (
        HTTP,
        [A, B, C],
        [sized(b"a"), CONTINUE + sized(b"b"), CONTINUE + sized(b"again"), sized(b"c")],
    ),
    "redis": (
        RESP,
        [incr(b"a"), incr(b"b"), incr(b"c")],
        [b":7\r\n", b":1\r\n" + PUSH, b":2\r\n", b":9\r\n"],
    ),
}


@pytest.mark.parametrize("piece", [1, 7, 1000])
@pytest.mark.parametrize("name", CONVERSATIONS)
def test_only_the_second_reply_is_removed(upstream: Any, proxy: Any, name: str, piece: int) -> None:
    """That holds in a pipeline, however the replies are split, and after the toxic is removed."""
    aim, (first, second, third), replies = CONVERSATIONS[name]
    proxy.add_toxic(upstream.name, "duplicate", aim | {"ordinal": 1}, name="twice")
    client, server = upstream.connect()
    client.sendall(first + second + third)
    arrives = first + second + second + third
    assert read(server, len(arrives)) == arrives
    proxy.remove_toxic(upstream.name, "twice")
    answer = b"".join(replies)
    for at in range(0, len(answer), piece):
        server.sendall(answer[at : at + piece])
        proxy.version()  # the proxy reads each piece on its own
    server.close()
    assert read(client) == replies[0] + replies[1] + replies[3]


def test_large_replies_to_many_duplicates_are_removed(upstream: Any, proxy: Any) -> None:
    """Bytes that would bypass the editor do not bypass the filter."""
    proxy.add_toxic(upstream.name, "duplicate", HTTP | {"every": 1})
    client, server = upstream.connect()
    client.sendall(A + B)
    assert read(server, 4 * len(A)) == A + A + B + B
    replies = [sized(bytes([number]) * 3_000_000) for number in range(4)]
    with ThreadPoolExecutor(1) as pool:
        got = pool.submit(read, client)
        server.sendall(b"".join(replies))
        server.close()
        is_right = got.result() == replies[0] + replies[2]
    assert is_right


def test_later_replies_keep_their_identity(upstream: Any, proxy: Any) -> None:
    """Observers and other toxics see one reply for each request."""
    proxy.add_toxic(upstream.name, "observe", {}, stream="downstream")
    proxy.add_toxic(upstream.name, "duplicate", HTTP)
    aim = {"wire": "http1", "message": "reply", "identity": "POST /b", "field": "body", "bit": 0}
    proxy.add_toxic(upstream.name, "bitflip", aim, stream="downstream")
    client, server = upstream.connect()
    client.sendall(A)
    assert read(server, 2 * len(A)) == A + A
    server.sendall(sized(b"a"))
    assert read(client, len(sized(b"a"))) == sized(b"a")
    client.sendall(B)
    assert read(server, len(B)) == B
    server.sendall(sized(b"again") + sized(b"0"))
    assert read(client, len(sized(b"1"))) == sized(b"1")
    observed = (one.data for one in proxy.traffic().passages if one.proxy == upstream.name)
    assert b"".join(observed) == sized(b"a") + sized(b"0")
