"""Clients that send garbage, stop halfway, or send less than they announced."""

import socket
import threading
from contextlib import contextmanager

import pytest

from straybit.backends.clock import LIVE
from straybit_nodes.storage.body import IDLE_S
from straybit_nodes.storage.listener import Limits

from .conftest import run_lone

UNREAD = 16_000_000
"""Size of a reply in bytes: more than the kernel buffers for a connection."""


def raw(node, data, *, shut=False):
    """Send raw bytes and return everything received until the node closes the connection."""
    with socket.create_connection(("127.0.0.1", node.port), timeout=5) as connection:
        connection.sendall(data)
        if shut:
            connection.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: connection.recv(65536), b""))


def retried(condition):
    """Return whether a condition holds within five seconds."""
    return LIVE.wait_until(condition, 5, every_s=0.02)


@contextmanager
def unread(node):
    """A connection that has requested an object too large for the kernel's buffers."""
    with socket.socket() as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.settimeout(5)
        connection.connect(("127.0.0.1", node.port))
        connection.sendall(head("GET", "/photos/k"))
        yield connection


def head(method, target, *headers):
    lines = [f"{method} {target} HTTP/1.1", "Host: x", "Connection: close", *headers]
    return "\r\n".join(lines).encode() + b"\r\n\r\n"


@pytest.fixture
def lone(folder, port):
    """A lone node that waits only briefly for the rest of a body that it has refused."""
    with run_lone(folder, port=port, limits=Limits(linger_s=0.02)) as lone:
        yield lone


@pytest.fixture
def node(lone):
    lone.request("PUT", "/photos")
    yield lone
    assert lone.request("GET", "/photos/k").status == 404, "what was refused is stored"
    lone.request("PUT", "/photos/after", body=b"fine")
    assert lone.request("GET", "/photos/after").data == b"fine"


@pytest.mark.parametrize(
    "rubbish",
    [b"\x00\xff" * 100 + b"\r\n\r\n", b"GET\r\n\r\n", b"sb\x01\x02" + b"\0" * 40 + b"\r\n\r\n"],
)
def test_rubbish_is_answered_400(node, rubbish):
    """Bytes that are not HTTP are refused, and the node keeps serving."""
    assert raw(node, rubbish).startswith((b"HTTP/1.1 400", b"HTTP/1.0 400"))
    (line,) = node.events("parse-error")
    assert line["why"]


@pytest.mark.parametrize(
    ("request_head", "body", "status", "code"),
    [
        (head("PUT", "/photos/k"), b"", 411, b"MissingContentLength"),
        (
            head("PUT", "/photos/k", "Transfer-Encoding: chunked"),
            b"1\r\nx\r\n0\r\n\r\n",
            411,
            b"MissingContentLength",
        ),
        (head("PUT", "/photos/k", "Content-Length: 99999999999"), b"", 400, b"EntityTooLarge"),
        (
            head("PUT", "/photos/k", "Content-Length: 3", "Content-Encoding: aws-chunked"),
            b"abc",
            411,
            b"MissingContentLength",
        ),
        (
            head(
                "PUT",
                "/photos/k",
                "Content-Length: 3",
                "Content-Encoding: aws-chunked",
                "x-amz-decoded-content-length: -3",
            ),
            b"abc",
            400,
            b"InvalidArgument",
        ),
        (
            head(
                "PUT",
                "/photos/k",
                "Content-Length: 3",
                "Content-Encoding: aws-chunked",
                "x-amz-decoded-content-length: 3",
            ),
            b"abc",
            400,
            b"IncompleteBody",
        ),
        (head("PUT", "/photos/" + "k" * 1025, "Content-Length: 1"), b"x", 400, b"KeyTooLongError"),
        (head("PUT", "/photos/%80", "Content-Length: 1"), b"x", 400, b"InvalidURI"),
        (head("PUT", "/UPPER/k", "Content-Length: 1"), b"x", 400, b"InvalidBucketName"),
        (head("GET", "/photos?list-type=2&continuation-token=x"), b"", 400, b"InvalidArgument"),
        (head("PATCH", "/photos/k"), b"", 405, b"MethodNotAllowed"),
    ],
)
def test_a_bad_request_has_s3s_own_code(node, request_head, body, status, code):
    """An invalid request is refused with status, code and request id, and nothing is stored."""
    answer = raw(node, request_head + body)
    assert answer.startswith(f"HTTP/1.1 {status} ".encode())
    assert b"<Code>" + code + b"</Code>" in answer
    assert b"<RequestId>" in answer


def test_a_body_that_ends_early_is_not_stored(node):
    """A client that hangs up in the middle of its body leaves nothing behind."""
    raw(node, head("PUT", "/photos/k", "Content-Length: 10") + b"half", shut=True)


def test_a_client_that_stalls_is_told_so(lone):
    """A body that stalls is answered with RequestTimeout."""
    with socket.create_connection(("127.0.0.1", lone.port), timeout=5) as connection:
        connection.sendall(
            head("PUT", "/photos/k", "Content-Length: 10", "Expect: 100-continue") + b"half"
        )
        assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
        lone.loop.skip(IDLE_S)
        answer = b"".join(iter(lambda: connection.recv(65536), b""))
    assert b"<Code>RequestTimeout</Code>" in answer


def test_bodies_beyond_the_memory_bound_are_told_to_slow_down(folder):
    """The total size of bodies in memory is limited; beyond the limit, a client gets SlowDown."""
    with run_lone(folder, limits=Limits(memory=100)) as lone:
        lone.request("PUT", "/photos")
        assert lone.request("PUT", "/photos/k", body=b"x" * 100).status == 200
        answer = lone.request("PUT", "/photos/k", body=b"x" * 101)
        assert (answer.status, b"SlowDown" in answer.data) == (503, True)
        assert lone.request("PUT", "/photos/k", body=b"x" * 100).status == 200


@pytest.mark.parametrize("wanted", [{}, {"Range": "bytes=1-"}])
def test_replies_count_towards_the_memory_bound(folder, wanted):
    """An unread reply holds its memory,
    so other clients get SlowDown until its client disconnects.
    """
    with run_lone(folder, limits=Limits(memory=UNREAD + 1000)) as lone:
        lone.request("PUT", "/photos")
        lone.request("PUT", "/photos/k", body=bytes(UNREAD))
        with unread(lone) as idle:
            assert idle.recv(9) == b"HTTP/1.1 "
            assert b"SlowDown" in lone.request("GET", "/photos/k", **wanted).data
            assert lone.request("GET", "/photos/k", Range="bytes=0-9").status == 206
        assert retried(lambda: lone.request("GET", "/photos/k", **wanted).status in {200, 206})


def test_a_client_that_does_not_read_is_cut_off(lone):
    """A reply that nobody reads is abandoned, and its memory is released."""

    def is_idle_a_second_later():
        lone.loop.skip(1.0)
        return lone.control("GET", "/view").json()["inflight"] == 0

    lone.request("PUT", "/photos")
    lone.request("PUT", "/photos/k", body=bytes(UNREAD))
    with unread(lone) as idle:
        assert idle.recv(12) == b"HTTP/1.1 200"
        assert any(is_idle_a_second_later() for _ in range(60))


def test_a_client_that_has_gone_writes_nothing(folder):
    """A request that waited in a paused node is not carried out once its client has given up."""
    with run_lone(folder) as lone:
        lone.request("PUT", "/photos")
        resumed = threading.Event()
        lone.loop.call_soon_threadsafe(resumed.wait)
        with socket.create_connection(("127.0.0.1", lone.port), timeout=5) as connection:
            connection.sendall(head("PUT", "/photos/k", "Content-Length: 4") + b"late")
        resumed.set()
        assert lone.request("GET", "/photos/k").status == 404


def test_a_body_is_asked_for_before_it_is_sent(node):
    """`Expect: 100-continue` is answered with 100 if the head is valid,
    and otherwise with the error at once.
    """
    with socket.create_connection(("127.0.0.1", node.port), timeout=5) as connection:
        connection.sendall(head("PUT", "/photos/e", "Content-Length: 3", "Expect: 100-continue"))
        assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        connection.sendall(b"abc")
        assert connection.recv(100).startswith(b"HTTP/1.1 200 ")
    answer = raw(
        node, head("PUT", "/photos/k", "Content-Length: 99999999999", "Expect: 100-continue")
    )
    assert answer.startswith(b"HTTP/1.1 400 ")
    assert b"EntityTooLarge" in answer


@pytest.mark.parametrize("whole", [True, False])
def test_a_refused_body_is_not_taken_for_the_next_request(lone, whole):
    """The bytes of a body that was refused unread are never read as a request."""
    smuggled = b"PUT /photos/smuggled HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"
    lone.request("PUT", "/photos")
    length = len(smuggled) + (0 if whole else 1)
    first = head("PUT", "/UPPER/k", f"Content-Length: {length}")
    answer = raw(lone, first + smuggled)
    assert [line[9:12] for line in answer.split(b"\n") if line.startswith(b"HTTP/")] == [b"400"]
    assert lone.request("GET", "/photos/smuggled").status == 404


def test_a_held_node_serves_nobody(folder):
    """Held and stopped nodes answer 503 ServiceUnavailable; after a resume they serve requests."""
    with run_lone(folder, held=True) as lone:
        assert lone.request("GET", "/").status == 503
        assert lone.control("POST", "/resume", {}).json() == {"state": "running"}
        assert lone.request("PUT", "/photos").status == 200
        assert lone.control("POST", "/stop", {}).json() == {"state": "stopped"}
        answer = lone.request("PUT", "/photos/k", body=b"x")
        assert (answer.status, b"ServiceUnavailable" in answer.data) == (503, True)
        assert lone.control("POST", "/clear", {}).status == 200
        assert lone.control("POST", "/resume", {}).status == 200
        assert lone.control("POST", "/clear", {}).status == 409
        assert lone.request("GET", "/photos").status == 200


def test_requests_beyond_the_bound_are_told_to_slow_down(folder):
    """A node limits the number of concurrent requests and answers SlowDown to further ones."""
    with run_lone(folder, limits=Limits(inflight=1)) as lone:
        assert lone.request("GET", "/").status == 200
        with socket.create_connection(("127.0.0.1", lone.port), timeout=5) as connection:
            connection.sendall(
                head("PUT", "/photos/k", "Content-Length: 10", "Expect: 100-continue")
            )
            assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
            answer = lone.request("GET", "/")
            assert (answer.status, b"SlowDown" in answer.data) == (503, True)


def test_a_stop_does_not_wait_for_a_client_that_stalls(folder):
    """Stopping waits for requests in progress, but no client can delay it indefinitely."""
    with (
        run_lone(folder, limits=Limits(end_s=0.05)) as lone,
        socket.create_connection(("127.0.0.1", lone.port), timeout=5) as connection,
    ):
        connection.sendall(head("PUT", "/photos/k", "Content-Length: 10", "Expect: 100-continue"))
        assert connection.recv(100).startswith(b"HTTP/1.1 100 ")
        assert lone.control("POST", "/stop", {}).json() == {"state": "stopped"}
        (line,) = lone.events("error")
    assert line["why"].startswith("1 requests were still under way")
