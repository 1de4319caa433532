"""Toxics that act on the connections that are open, and cuts in the middle of a transfer."""

from __future__ import annotations

import select
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

REQUEST = {"wire": "http1", "message": "request"}


def connect(link):
    client, server = link.connect()
    for sender, receiver in [(client, server), (server, client)] * 2:
        sender.sendall(b"x")
        assert receiver.recv(1) == b"x"
    return client, server


def read(sock, count=-1):
    with sock.makefile("rb") as stream:
        return stream.read(count)


def test_a_silent_connection_says_nothing_until_the_toxic_is_removed(upstream):
    """The server's end is closed, and a new connection works during and after the fault."""
    client, server = connect(upstream)
    upstream.proxy.add_toxic(upstream.name, "silence", {}, name="it")
    client.sendall(b"lost")
    assert read(server) == b""
    server.sendall(b"goodbye")
    server.close()
    new_client, new_server = connect(upstream)
    assert select.select([client], [], [], 0)[0] == []
    assert [receipt.connection for receipt in upstream.proxy.receipts(upstream.name)] == [-1]

    upstream.proxy.remove_toxic(upstream.name, "it")
    with pytest.raises(ConnectionResetError):
        client.recv(1)
    new_client.sendall(b"y")
    assert new_server.recv(1) == b"y"


@pytest.mark.skipif(sys.platform != "linux", reason="packets are only dropped on Linux")
def test_the_kernel_of_the_caller_notices_the_silence(upstream):
    """Packets are dropped, so TCP_USER_TIMEOUT ends the connection."""
    client, _ = connect(upstream)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 100)
    upstream.proxy.add_toxic(upstream.name, "silence", {})
    assert upstream.proxy.receipts(upstream.name)[0].dropped
    client.sendall(b"lost")
    with pytest.raises(TimeoutError, match="Connection timed out"):
        client.recv(1)


def test_idle_connections_are_closed_with_a_receipt_each(upstream):
    """Later connections stay open."""
    ends = [*connect(upstream), *connect(upstream)]
    upstream.proxy.add_toxic(upstream.name, "close_idle", {})
    assert [read(sock) for sock in ends] == [b""] * 4
    connect(upstream)
    assert len(upstream.proxy.receipts(upstream.name)) == 2


def test_an_upload_of_any_size_is_cut_at_its_byte(upstream):
    """It is larger than what the proxy can hold back."""
    upload = b"PUT /a HTTP/1.1\r\nContent-Length: 6000000\r\n\r\n" + bytes(6_000_000)
    upstream.proxy.add_toxic(upstream.name, "disconnect", {**REQUEST, "bytes": 3_000_000})
    client, server = upstream.connect()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(client.sendall, upload)
        assert read(server) == upload[:3_000_000]


@pytest.mark.parametrize("rest", [b"\r\n", b"Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n"])
def test_a_cut_never_moves_into_the_next_message(upstream, rest):
    """The toxic misses a message that is too short."""
    upstream.proxy.add_toxic(upstream.name, "disconnect", {**REQUEST, "bytes": 60}, name="cut")
    client, server = upstream.connect()
    requests = (b"PUT /a HTTP/1.1\r\n" + rest) * 5
    client.sendall(requests)
    assert read(server, len(requests)) == requests
    assert "ended before" in upstream.proxy.missed("cut")
