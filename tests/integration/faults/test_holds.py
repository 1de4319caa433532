"""Requests are held until they are released, aimed at by what came before, and sent again."""

from __future__ import annotations

import select
import socket
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from hpack import Encoder

from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.holds import HoldAim, holding
from straybit.apps.disrupt.resend import can_resend, resend
from straybit.targets.compose.network.traffic import ComposeTraffic

POST = b"POST /orders HTTP/1.1\r\nContent-Length: 2\r\n\r\nhi"
CHUNKED_POST = b"POST /orders HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CHUNKED_OK = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n"
REQUEST = {"wire": "http1", "message": "request"}


def read(sock, count=-1):
    with sock.makefile("rb") as stream:
        return stream.read(count)


def relay(sender, receiver, data):
    sender.sendall(data)
    assert read(receiver, len(data)) == data


def is_readable(sock):
    return bool(select.select([sock], [], [], 0)[0])


def aims(link, *patterns):
    return [HoldAim(link.name, "http1", "request", pattern) for pattern in patterns]


def test_each_request_is_held_once_before_its_first_byte(upstream):
    """Overlapping patterns hold it once, and other requests pass."""
    client, server = upstream.connect()
    seen = []

    def look(receipt):
        seen.append((receipt.identity, is_readable(server)))

    with holding(upstream.proxy, aims(upstream, "POST *", "* /orders"), look):
        for request in (POST, b"GET / HTTP/1.1\r\n\r\n", CHUNKED_POST):
            relay(client, server, request)
            relay(server, client, OK)
    assert seen == [("POST /orders", False)] * 2
    assert upstream.proxy.proxies()[upstream.name].toxics == []


def test_a_request_of_http2_is_held_at_its_headers_only(upstream):
    """Its trailers are not held again."""
    client, server = upstream.connect()
    encoder, seen = Encoder(), []
    aim = HoldAim(upstream.name, "http2", "headers", "POST *")
    with holding(upstream.proxy, [aim], lambda _: seen.append(is_readable(server))):
        relay(client, server, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        for flags, headers in ((4, {":method": "POST", ":path": "/a"}), (5, {"sum": "1"})):
            block = encoder.encode(headers)
            relay(client, server, len(block).to_bytes(3) + bytes((1, flags, 0, 0, 0, 1)) + block)
    assert seen == [False]


@pytest.mark.parametrize(
    ("kind", "attributes", "arrives"),
    [
        ("disconnect", {}, b""),
        ("error_reply", {}, b""),
        ("outage", {}, b""),
        ("outage", {"deliver": True}, POST),
        ("truncate", {"bytes": 1}, POST[:-1]),
        ("stall", {"delay": 1}, POST),
    ],
)
def test_a_fault_acts_after_the_hold(upstream, kind, attributes, arrives):
    """It keeps its ordinal, although it was added first."""
    proxy, name, seen = upstream.proxy, f"{kind}{len(arrives)}", []
    proxy.add_toxic(upstream.name, kind, {**REQUEST, **attributes, "ordinal": 1}, name=name)
    client, server = upstream.connect()
    with holding(proxy, aims(upstream, "*"), lambda _: seen.append(proxy.receipts(toxic=name))):
        relay(client, server, POST)
        relay(server, client, OK)
        client.sendall(POST)
        assert read(server, len(POST)) == arrives
    assert seen == [[], []]
    assert [receipt.ordinal for receipt in proxy.receipts(toxic=name)] == [1]


def test_an_error_releases_all_requests_and_is_raised_on_exit(upstream):
    """The test does not hang because a store could not be read."""
    client, server = upstream.connect()
    failing = holding(upstream.proxy, aims(upstream, "*"), lambda _: 1 / 0)
    with pytest.raises(ZeroDivisionError), failing:
        relay(client, server, POST * 2)


def test_a_hold_that_outlasts_its_limit_is_an_error(upstream):
    """The request passes, so what was read meanwhile cannot be trusted."""
    client, server = upstream.connect()
    slow = holding(upstream.proxy, aims(upstream, "*"), lambda _: client.recv(1), limit_s=1)

    def order():
        relay(client, server, POST)
        server.sendall(OK)

    with pytest.raises(DisruptError, match="more than 1 s"), slow:
        order()


def test_removing_the_toxic_releases_its_message(upstream):
    """Nothing waits for the timeout."""
    upstream.proxy.add_toxic(upstream.name, "hold", {**REQUEST, "timeout": 60_000}, name="it")
    client, server = upstream.connect()
    client.sendall(POST)
    assert any(upstream.proxy.holds() for _ in range(40))
    upstream.proxy.remove_toxic(upstream.name, "it")
    assert read(server, len(POST)) == POST


@pytest.mark.parametrize(("stream", "kind"), [("upstream", "request"), ("downstream", "reply")])
def test_after_counts_only_what_follows_on_the_same_connection(upstream, stream, kind):
    """The second commit after a payment is lost."""
    aim = {"wire": "http1", "message": kind, "identity": "* /commit", "after": "* /pay*"}
    upstream.proxy.add_toxic(upstream.name, "disconnect", {**aim, "ordinal": 1}, stream=stream)
    first, second = upstream.connect(), upstream.connect()

    def is_answered(ends, path):
        client, server = ends
        client.sendall(f"GET /{path} HTTP/1.1\r\n\r\n".encode())
        if server.recv(100):
            server.sendall(OK)
        return bool(client.recv(100))

    for path in ("commit", "pay1", "commit", "pay2", "log", "commit", "pay3"):
        assert is_answered(first, path)
    assert is_answered(second, "commit")
    assert not is_answered(first, "commit")


@pytest.mark.parametrize(("sent", "reply"), [(POST, OK), (CHUNKED_POST, CHUNKED_OK)])
def test_a_request_is_sent_again_through_its_link(local_proxy, sent, reply):
    """The server gets the same bytes, and the capture has the request and its reply."""
    traffic = ComposeTraffic(local_proxy())
    session = SimpleNamespace(traffic=traffic, services=None, containers=None)
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(10)
        address = traffic.through(listener.getsockname(), "web")
        with socket.create_connection(address, 10) as client, listener.accept()[0] as server:
            relay(client, server, sent)
        requests = traffic.exchange().messages
        assert can_resend(requests)

        resent = pool.submit(resend, session, requests, 30)
        with listener.accept()[0] as server:
            assert read(server, len(sent)) == sent
            server.sendall(reply)
            resent.result(10)
    messages = traffic.exchange().messages
    assert [message.content_of("body") for message in messages] == [b"hi", b"ok"]
    assert not can_resend(messages[1:])


def test_a_request_that_matches_unless_is_not_held(upstream):
    """It does not count either, so the first other one is held."""
    client, server = upstream.connect()
    upstream.proxy.add_toxic(upstream.name, "hold", {**REQUEST, "unless": "GET *"})
    relay(client, server, b"GET / HTTP/1.1\r\n\r\n")
    relay(server, client, OK)
    client.sendall(POST)
    held = next(filter(None, (upstream.proxy.holds() for _ in range(40))))
    assert [receipt.identity for receipt in held] == ["POST /orders"]
    assert not is_readable(server)
