"""Toxics that interrupt a connection at a message: disconnect, stall, error_reply and outage."""

from __future__ import annotations

import http.client
import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest
import requests
from hpack import Decoder, Encoder

from straybit_faults.client import ProxyError

REQUEST = {"wire": "http1", "message": "request"}
REPLY = {"wire": "http1", "message": "reply"}
GET = b"GET /jobs HTTP/1.1\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
PING = b"*1\r\n$4\r\nPING\r\n"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
LARGE = 5_000_000  # more than the proxy can hold back


def read(sock: socket.socket, count: int = 1 << 30) -> bytes:
    """Return that many bytes, or fewer at the end of the stream."""
    got = bytearray()
    while len(got) < count and (piece := sock.recv(min(1 << 20, count - len(got)))):
        got += piece
    return bytes(got)


def relay(sender: socket.socket, receiver: socket.socket, data: bytes) -> None:
    """Send bytes, and check that they arrive unchanged."""
    sender.sendall(data)
    assert read(receiver, len(data)) == data


def receipts(link: Any) -> list[Any]:
    """Return the receipts of the link's latest toxic, once there is one and it is delivered."""
    deadline = time.monotonic() + 10
    while time.monotonic() < deadline:
        found = link.proxy.receipts(link.name, since=link.since)
        if found and found[-1].delivered is not None:
            return list(found)
    raise AssertionError("no receipt was delivered")


def arm(link: Any, kind: str, aim: dict[str, Any], stream: str = "", **more: Any) -> None:
    """Add a toxic called `it`; replies travel downstream."""
    link.since = max((one.seq + 1 for one in link.proxy.receipts(link.name)), default=0)
    stream = stream or ("downstream" if aim["message"] == "reply" else "upstream")
    link.proxy.add_toxic(link.name, kind, aim | more, stream=stream, name="it")


def frame(kind: int, flags: int, stream: int, content: bytes) -> bytes:
    """Return a frame of HTTP/2."""
    return len(content).to_bytes(3) + bytes((kind, flags)) + stream.to_bytes(4) + content


def assert_down(address: tuple[str, int]) -> None:
    """Check that a new connection is reset."""
    with pytest.raises(ConnectionResetError), socket.create_connection(address, 10) as sock:
        sock.recv(1)


def test_disconnect_loses_a_request(upstream: Any) -> None:
    """The command before it arrives, both ends are closed, and the receipt names the message."""
    arm(upstream, "disconnect", {"wire": "resp", "message": "command"}, ordinal=1)
    client, server = upstream.connect()
    client.sendall(PING * 3)
    assert (read(server), read(client)) == (PING, b"")
    (receipt,) = receipts(upstream)
    assert (receipt.message, receipt.identity, receipt.ordinal) == ("command", "PING", 1)
    assert (receipt.offset, receipt.dropped) == (len(PING), True)
    assert receipt.sent == receipt.delivered


@pytest.mark.parametrize(
    "reply",
    [
        OK,
        CHUNKED,
        b"HTTP/1.0 200 OK\r\n\r\nok",
        b"HTTP/1.1 200 OK\r\nContent-Length: 9999999\r\n\r\n",
    ],
)
def test_disconnect_loses_a_reply_of_any_size(upstream: Any, reply: bytes) -> None:
    """The reply need not be complete, small, or of a known length."""
    arm(upstream, "disconnect", REPLY)
    client, server = upstream.connect()
    relay(client, server, GET)
    server.sendall(reply)
    assert (read(client), read(server)) == (b"", b"")
    assert receipts(upstream)[0].identity == "GET /jobs"


def test_disconnect_works_in_an_unknown_protocol(upstream: Any) -> None:
    """The wire `turns` has messages, too."""
    arm(upstream, "disconnect", {"wire": "turns", "message": "data"}, ordinal=1)
    client, server = upstream.connect()
    relay(client, server, b"one")
    relay(server, client, b"fine")
    client.sendall(b"two")
    assert read(server) == b""


def test_an_observer_records_the_dropped_message(upstream: Any, proxy: Any) -> None:
    """The traffic log has the bytes that the receipt's offset refers to."""
    proxy.add_toxic(upstream.name, "observe", {"brief": True})
    arm(upstream, "disconnect", REQUEST)
    client, _ = upstream.connect()
    client.sendall(b"GET /observed HTTP/1.1\r\n\r\n")
    assert read(client) == b""
    assert b"GET /observed" in b"".join(one.data for one in proxy.traffic().passages)


@pytest.mark.parametrize(
    ("empty", "job"),
    [
        ([OK], [b"HTTP/1.1 200 OK\r\nContent-Length: 60\r\n\r\n" + bytes(60)]),
        ([CHUNKED, b"0\r\n\r\n"], [CHUNKED, b"3c\r\n" + bytes(60) + b"\r\n0\r\n\r\n"]),
        ([OK], [b"HTTP/1.0 200 OK\r\n\r\n", bytes(70)]),
    ],
)
def test_min_size_skips_empty_polls(upstream: Any, empty: list[bytes], job: list[bytes]) -> None:
    """Short replies do not count, also if the head does not tell the size."""
    arm(upstream, "disconnect", REPLY, min_size=80)
    client, server = upstream.connect()
    for pieces, expected in ((empty, b"".join(empty)), (job, b"")):
        relay(client, server, GET)
        for piece in pieces:
            server.sendall(piece)
            upstream.proxy.version()  # the proxy reads each piece on its own
        assert read(client, len(expected) or 1) == expected
    assert receipts(upstream)[0].ordinal == 0


def test_min_size_works_for_a_bitflip(upstream: Any) -> None:
    """The receipt has no flip id, since its ordinal would name another message."""
    arm(upstream, "bitflip", REPLY, min_size=60, field="body", bit=0)
    client, server = upstream.connect()
    relay(client, server, GET * 2)
    long = CHUNKED + b"9\r\n%s\r\n0\r\n\r\n"
    server.sendall(OK + long % b"012345678")
    assert read(client, len(OK + long) + 7) == OK + long % b"112345678"
    assert receipts(upstream)[0].flip == ""


def test_stall_outlasts_the_sender_and_the_toxic(upstream: Any, proxy: Any) -> None:
    """The reply and the end of the stream arrive late, but complete."""
    arm(upstream, "stall", REPLY, delay=400)
    client, server = upstream.connect()
    relay(client, server, GET)
    server.sendall(b"HTTP/1.0 200 OK\r\n\r\nok")
    server.close()
    (receipt,) = receipts(upstream)
    proxy.remove_toxic(upstream.name, "it")
    assert client.recv(1) == b"H"
    assert time.monotonic() >= receipt.sent + 0.4
    assert read(client) == b"TTP/1.0 200 OK\r\n\r\nok"
    assert not receipt.dropped


def test_stall_holds_only_what_is_behind_its_message(upstream: Any) -> None:
    """Earlier messages, replies and other connections pass meanwhile."""
    arm(upstream, "stall", REQUEST, ordinal=1, delay=60_000)
    client, server = upstream.connect()
    client.sendall(GET * 3)
    assert read(server, len(GET)) == GET
    relay(server, client, OK)
    relay(*upstream.connect(), GET)
    server.setblocking(False)
    with pytest.raises(BlockingIOError):
        server.recv(1)


def test_stall_passes_on_a_large_message(upstream: Any) -> None:
    """The sender is blocked meanwhile, and nothing is lost."""
    arm(upstream, "stall", REQUEST, delay=100)
    client, server = upstream.connect()
    put = b"PUT / HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % LARGE + bytes(LARGE) + GET
    threading.Thread(target=client.sendall, args=(put,)).start()
    assert read(server, len(put)) == put


@pytest.mark.parametrize("size", [0, LARGE])
def test_error_reply_answers_instead_of_the_server(upstream: Any, size: int) -> None:
    """http.client gets the status, also after a large upload, and the server gets nothing."""
    arm(upstream, "error_reply", REQUEST, status=429)
    client = http.client.HTTPConnection(*upstream.address, timeout=10)
    client.sock, server = upstream.connect()
    client.request("POST", "/orders", bytes(size))
    with client.getresponse() as reply:
        assert (reply.status, reply.getheader("Connection"), reply.read()) == (429, "close", b"")
    assert read(server) == b""
    assert receipts(upstream)[0].identity == "POST /orders"


def test_error_reply_replaces_a_reply(upstream: Any) -> None:
    """The server has executed the request, and the caller sees 503."""
    arm(upstream, "error_reply", REPLY)
    client = http.client.HTTPConnection(*upstream.address, timeout=10)
    client.sock, server = upstream.connect()
    client.request("POST", "/orders")
    assert server.recv(4096).startswith(b"POST /orders")
    server.sendall(OK)
    with client.getresponse() as reply:
        assert (reply.status, reply.read()) == (503, b"")


def test_error_reply_misses_a_pipelined_request(upstream: Any, proxy: Any) -> None:
    """The caller would take the error for the reply to the request before."""
    arm(upstream, "error_reply", REQUEST, ordinal=1)
    relay(*upstream.connect(), GET * 2)
    assert "still waits for its reply" in proxy.missed("it")


@pytest.mark.parametrize("is_busy", [False, True])
def test_error_reply_keeps_http2_well_formed(upstream: Any, is_busy: bool) -> None:
    """The error comes after settings, and never in the middle of another frame."""
    arm(upstream, "error_reply", {"wire": "http2", "message": "headers"})
    client, server = upstream.connect()
    relay(client, server, PREFACE)
    settings = frame(4, 0, 0, b"\0\3\0\0\0\x64" * 2 if is_busy else b"")
    if is_busy:
        relay(server, client, settings[:12])
    client.sendall(frame(1, 5, 3, Encoder().encode({":method": "GET", ":path": "/"})))
    receipts(upstream)
    if is_busy:
        server.sendall(settings[12:] + frame(6, 0, 0, bytes(8)))
    goaway = frame(7, 0, 0, b"\x7f\xff\xff\xff" + bytes(4))
    before = (settings[12:] if is_busy else settings) + goaway
    assert read(client, len(before)) == before
    error, decoder = read(client), Decoder()
    assert error == frame(1, 5, 3, error[9:])
    assert decoder.decode(error[9:]) == [(":status", "503")]
    assert not decoder.header_table.dynamic_entries


@pytest.mark.slow  # grpcio belongs to the extra `dev`
@pytest.mark.parametrize(
    ("stream", "ordinal", "status", "code", "executed"),
    [
        ("upstream", 0, 503, "UNAVAILABLE", []),
        ("upstream", 0, 429, "RESOURCE_EXHAUSTED", []),
        ("downstream", 0, 503, "UNAVAILABLE", [b"1"]),
        ("downstream", 0, 429, "RESOURCE_EXHAUSTED", [b"1"]),
        ("downstream", 1, 429, "RESOURCE_EXHAUSTED", [b"1"]),  # the trailers
    ],
)
def test_error_reply_fails_a_grpc_call(
    local_proxy: Any, *, stream: str, ordinal: int, status: int, code: str, executed: list[bytes]
) -> None:
    """grpcio reports the code, and its next call succeeds."""
    import grpc

    calls: list[bytes] = []

    def place(order: bytes, _: object) -> bytes:
        calls.append(order)
        return order

    methods = {"Place": grpc.unary_unary_rpc_method_handler(place)}
    server = grpc.server(
        ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("shop.Orders", methods)]
    )
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    proxy = local_proxy()
    link = proxy.create("web:orders", f"127.0.0.1:{port}", wire="http2")
    aim = {"wire": "http2", "message": "headers", "ordinal": ordinal, "status": status}
    try:
        with grpc.insecure_channel(link.listen, [("grpc.enable_http_proxy", 0)]) as channel:
            call = channel.unary_unary("/shop.Orders/Place")
            assert call(b"0", timeout=10) == b"0"
            proxy.add_toxic(link.name, "error_reply", aim, stream=stream)
            with pytest.raises(grpc.RpcError) as failed:
                call(b"1", timeout=10)
            assert failed.value.code().name == code
            assert failed.value.details() == http.client.responses[status]
            assert calls[1:] == executed
            assert call(b"2", timeout=10) == b"2"
    finally:
        server.stop(0).wait()


@pytest.fixture
def second(upstream: Any) -> Iterator[Any]:
    """Another link through the same proxy."""
    link = type(upstream)(upstream.proxy, "worker:queue")
    yield link
    link.close()


@pytest.mark.parametrize("deliver", [False, True])
def test_outage_takes_links_down_until_removed(upstream: Any, second: Any, deliver: bool) -> None:
    """Open connections are closed and new ones are reset, on both links."""
    arm(upstream, "outage", REQUEST, duration=60_000, deliver=deliver, links=[second.name])
    bystanders = [upstream.connect(), second.connect()]
    for pair in bystanders:
        relay(*pair, b"\r\n")
    client, server = upstream.connect()
    client.sendall(GET * 2)
    assert (read(server), read(client)) == (GET if deliver else b"", b"")
    assert [read(sock) for pair in bystanders for sock in pair] == [b""] * 4
    assert_down(upstream.address)
    assert_down(second.address)
    (receipt,) = receipts(upstream)
    assert receipt.dropped is not deliver
    upstream.proxy.remove_toxic(upstream.name, "it")
    relay(*upstream.connect(), GET)
    relay(*second.connect(), GET)


@pytest.mark.parametrize(
    "reply",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % LARGE + bytes(LARGE),
        CHUNKED + b"2\r\nok\r\n0\r\n\r\n",
        b"HTTP/1.0 200 OK\r\n\r\nok",
    ],
    ids=["large", "chunked", "until-closed"],
)
def test_outage_delivers_the_whole_message(upstream: Any, reply: bytes) -> None:
    """The outage starts at the end of the message, however that is marked."""
    arm(upstream, "outage", REPLY, duration=60_000, deliver=True)
    client, server = upstream.connect()
    relay(client, server, GET)
    with ThreadPoolExecutor(1) as pool:
        got = pool.submit(read, client)
        server.sendall(reply)
        server.shutdown(socket.SHUT_WR)
        assert got.result() == reply
    assert_down(upstream.address)
    assert receipts(upstream)[0].offset == 0


def test_outage_ends_after_its_duration(upstream: Any) -> None:
    """The toxic stays, and the link works again."""
    arm(upstream, "outage", REQUEST, duration=50)
    upstream.connect()[0].sendall(GET)
    time.sleep(max(0, receipts(upstream)[0].sent + 0.3 - time.monotonic()))
    relay(*upstream.connect(), GET)


def test_outage_resets_adopted_connections(local_proxy: Any) -> None:
    """A message on an adopted connection starts it, and the next one is reset at both ends."""
    proxy = local_proxy()
    proxy.create("web:api", "127.0.0.1:1", wire="http1")
    proxy.add_toxic("web:api", "outage", REQUEST | {"duration": 60_000})

    def adopt() -> list[socket.socket]:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            ends = [socket.create_connection(listener.getsockname(), 10) for _ in range(2)]
            inner = [listener.accept()[0] for _ in ends]
        done: Future[int] = Future()
        link = proxy.server.proxies["web:api"]
        proxy.loop.submit(lambda: done.set_result(link.adopt(*inner, source="127.0.0.1")))
        done.result(10)
        return ends

    client, server = adopt()
    with client, server:
        client.sendall(GET)
        assert (read(server), read(client)) == (b"", b"")
    for sock in adopt():
        with sock, pytest.raises(ConnectionResetError):
            sock.recv(1)


@pytest.mark.parametrize(
    ("kind", "more"),
    [
        ("disconnect", {}),
        ("stall", {"delay": 60_000}),
        ("error_reply", {}),
        ("outage", {"duration": 60_000}),
        ("outage", {"duration": 60_000, "deliver": True}),
    ],
)
def test_a_control_only_writes_its_receipt(upstream: Any, kind: str, more: dict[str, Any]) -> None:
    """The message, its reply and new connections pass."""
    arm(upstream, kind, REQUEST, control=True, **more)
    client, server = upstream.connect()
    relay(client, server, GET)
    relay(server, client, OK)
    relay(*upstream.connect(), GET)
    (receipt,) = receipts(upstream)
    assert (receipt.control, receipt.dropped) == (True, False)


@pytest.mark.parametrize(
    ("kind", "attributes", "says"),
    [
        ("error_reply", {"wire": "resp", "message": "command"}, "http1 or http2"),
        ("error_reply", {"wire": "http2", "message": "data"}, "at headers of http2"),
        ("error_reply", REQUEST | {"status": 200}, ">= 400"),
        ("outage", REQUEST | {"links": ["no:link"]}, "no tcp proxy 'no:link'"),
        ("disconnect", {"wire": "raw", "message": "stream"}, "needs whole messages"),
        ("bitflip", {"text": "a", "min_size": 1}, "min_size needs a wire"),
    ],
)
def test_impossible_toxics_are_refused(
    upstream: Any, kind: str, attributes: Any, says: str
) -> None:
    """The error says what is wrong."""
    with pytest.raises(ProxyError, match=says):
        upstream.proxy.add_toxic(upstream.name, kind, attributes)


@pytest.mark.parametrize("kind", ["disconnect", "stall", "error_reply", "outage"])
def test_udp_links_refuse_them(proxy: Any, kind: str) -> None:
    """A UDP link has no connection to interrupt."""
    toxic = {"type": kind, "stream": "upstream", "attributes": REQUEST}
    body = {"name": "a:udp", "upstream": "127.0.0.1:1", "protocol": "udp", "toxics": [toxic]}
    reply = requests.post(f"http://{proxy.host}:{proxy.port}/proxies", json=body, timeout=10)
    assert reply.status_code == 400
    assert "no meaning on a udp link" in reply.text


@pytest.mark.parametrize(
    ("kind", "aim", "instead"),
    [
        ("reset_peer", REPLY | {"identity": "POST /charges"}, "disconnect"),
        ("latency", {"ordinal": 0}, "stall"),
        ("limit_data", {"text": "19.99"}, "truncate"),
        ("timeout", {"min_size": 9}, "stall or outage"),
    ],
)
def test_an_aim_that_would_be_ignored_is_refused(
    upstream: Any, proxy: Any, kind: str, aim: dict[str, Any], instead: str
) -> None:
    """The error names the toxic to use, also in an update; other unknown attributes are ignored."""
    toxics = f"http://{proxy.host}:{proxy.port}/proxies/{upstream.name}/toxics"
    reply = requests.post(toxics, json={"type": kind, "attributes": aim}, timeout=10)
    assert reply.status_code == 400
    assert f"to aim at a message, use {instead}" in reply.text
    proxy.add_toxic(upstream.name, kind, {"colour": "red", "rate": 1}, name="it")
    with pytest.raises(ProxyError, match="cannot be aimed"):
        proxy.update_toxic(upstream.name, "it", attributes=aim)
