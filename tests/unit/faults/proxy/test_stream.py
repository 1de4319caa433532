"""Bytes that are spliced, in a proxy whose loop the test turns,
so that things happen at an exact moment.
"""

import random
import socket
import time
from contextlib import ExitStack, suppress
from itertools import accumulate

import pytest

from straybit_faults.proxy.bodies import ProxyBody, ToxicBody
from straybit_faults.proxy.connection import TcpConnection
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.server import Server

BULK = random.Random(0).randbytes(170_000)
"""Fits into the sender's socket, but not into the receiver's:
the proxy has to keep the end in a pipe.
"""


def tcp_pair():
    """Two ends of a TCP connection."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        near = socket.create_connection(listener.getsockname())
        near.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return near, listener.accept()[0]


class TurnedLink:
    """One connection through a proxy.

    By default, its sockets are local ones, which block at a certain byte.
    """

    def __init__(self, stack, wire, pair=socket.socketpair):
        self.loop = Loop()
        self.shared = Server(self.loop)
        self.loop.failed = lambda error: pytest.fail(f"the proxy failed: {error!r}")
        stack.callback(self.loop.close)
        stack.callback(self.shared.close)
        proxy = self.shared.create(
            ProxyBody(name="a:b", upstream="127.0.0.1:9", wire=wire, enabled=False)
        )
        (self.client, near), (far, self.server) = pair(), socket.socketpair()
        for sock, size in (
            (self.client, 200_000),
            (self.server, 200_000),
            (near, 50_000),
            (far, 50_000),
        ):
            stack.enter_context(sock).setblocking(False)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, size)
        self.connection = proxy.connections[0] = TcpConnection(
            proxy, near, far, 0, "", proxy.gone, proxy.dial, ()
        )

    def turn(self):
        """Let the proxy handle what has happened."""
        self.loop.submit(self.loop.stop)
        self.loop.run()

    def add(self, kind, attributes, stream="upstream"):
        """Add a toxic that is named after its kind."""
        self.shared.add_toxic(
            "a:b", ToxicBody(type=kind, name=kind, stream=stream, attributes=attributes)
        )

    def read(self, sock, count):
        """That many bytes, or fewer at the end."""
        got, deadline = bytearray(), time.monotonic() + 5
        while len(got) < count:
            assert time.monotonic() < deadline, f"stalled after {len(got)} bytes"
            self.turn()
            with suppress(BlockingIOError):
                if not (piece := sock.recv(count - len(got))):
                    break
                got += piece
        return bytes(got)

    def fill(self, sock, data):
        """Send bytes that nobody reads yet."""
        sock.sendall(data)
        self.turn()
        self.turn()


@pytest.fixture
def turned():
    """Create links, and close them after the test."""
    with ExitStack() as stack:
        yield lambda *options: TurnedLink(stack, *options)


@pytest.mark.parametrize("seed", range(6))
def test_a_toxic_comes_while_the_receiver_blocks(turned, seed):
    """Nothing is lost, and the first frame that begins after the bytes in the proxy is hit,
    as the receipt says.
    """
    draw, link = random.Random(seed), turned("framed")
    sizes = draw.choices([1, 700, 16_384, 40_000], k=40)
    sent = b"".join(size.to_bytes(4) + BULK[:size] for size in sizes)
    starts = [*accumulate(4 + size for size in sizes)]
    cut = (
        next(start for start in starts if start > 150_000) + seed - 2
    )  # before, at, in and behind a head
    link.fill(link.client, sent[:cut])
    assert link.connection.up.is_blocked
    hit = next(start for start in starts if start >= link.connection.up.received) + 4
    link.add("bitflip", {"wire": "framed", "message": "frame", "field": "payload", "bit": 0})
    got = bytearray(link.read(link.server, cut))
    link.client.sendall(sent[cut : cut + 100_000])
    got += link.read(link.server, 100_000)
    assert [receipt.offset for receipt in link.shared.book.records] == [hit]
    got[hit] ^= 1
    assert got == sent[: len(got)]


def test_the_end_comes_behind_bytes_that_the_wire_only_looked_at(turned):
    """The sender closes its half while the receiver blocks."""
    link = turned("turns")
    link.client.sendall(BULK)
    link.client.shutdown(socket.SHUT_WR)
    assert link.read(link.server, len(BULK) + 1) == BULK


def test_the_proxys_own_answer_does_not_overtake_a_reply(turned):
    """`100 Continue` for the next request comes behind a reply that the client has not read yet."""
    link, reply = (
        turned("http1"),
        b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(BULK), BULK),
    )
    link.fill(link.client, b"GET / HTTP/1.1\r\n\r\n")
    link.add("duplicate", {"wire": "http1", "message": "request"})
    link.fill(link.server, reply)
    link.fill(link.client, b"PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
    expected = reply + b"HTTP/1.1 100 Continue\r\n\r\n"
    assert link.read(link.client, len(expected)) == expected


def test_bytes_in_transit_arrive_if_a_toxic_ends_the_other_direction(turned):
    """What the proxy has taken from the sender is delivered before the connection is closed."""
    link = turned(None)
    link.add("limit_data", {"bytes": 1}, "downstream")
    link.fill(link.client, BULK)
    taken = link.connection.up.received
    link.fill(link.server, b"x")
    assert link.read(link.server, len(BULK)) == BULK[:taken]


@pytest.mark.parametrize("ends", [False, True])
def test_bulk_goes_on_behind_urgent_data(turned, ends):
    """A splice stops at an urgent byte,
    which means neither that the socket is empty nor that the stream has ended.
    """
    link = turned("turns", tcp_pair)
    for _ in range(3):  # the window of TCP has to grow first
        link.client.sendall(BULK)
        assert link.read(link.server, len(BULK)) == BULK
    link.client.sendall(BULK[:80_000])
    link.client.send(b"!", socket.MSG_OOB)
    link.client.sendall(b"rest")
    if ends:
        link.client.shutdown(socket.SHUT_WR)
    assert link.read(link.server, 80_004) == BULK[:80_000] + b"rest"
