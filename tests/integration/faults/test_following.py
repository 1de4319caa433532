"""Toxics on open connections: each hits the message it names, or reports that it cannot."""

from __future__ import annotations

import itertools
import json
import random
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import requests

from straybit_faults.client import NewProxy
from straybit_faults.proxy.backlog import MAX_READS
from straybit_faults.wires import find_wire
from straybit_nodes.gossip import messages as gossip
from straybit_nodes.gossip.codec import encode

NUMBERS = itertools.count()


def read(sock: socket.socket, count: int) -> bytes:
    """That many bytes, or fewer at the end."""
    got = b""
    while len(got) < count and (piece := sock.recv(count - len(got))):
        got += piece
    return got


def events(proxy: Any, link: str, kind: str) -> list[dict[str, Any]]:
    """What happened on a link."""
    log = requests.get(f"http://{proxy.host}:{proxy.port}/events", timeout=5).text
    found = [json.loads(line) for line in log.splitlines()]
    return [event for event in found if event.get("proxy") == link and event["event"] == kind]


class OpenLink:
    """One connection through a proxy that may have been told its wire."""

    def __init__(self, proxy: Any, name: str, wire: str | None) -> None:
        self.proxy, self.name = proxy, name
        with socket.create_server(("127.0.0.1", 0)) as far:
            address = proxy.populate(
                [NewProxy(name, "127.0.0.1:0", f"127.0.0.1:{far.getsockname()[1]}", wire)]
            )[name]
            self.client = socket.create_connection(address, timeout=10)
            self.server = far.accept()[0]
        self.server.settimeout(10)
        for sock in (self.client, self.server):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def up(self, data: bytes) -> bytes:
        """What the server gets of these bytes."""
        self.client.sendall(data)
        return read(self.server, len(data))

    def down(self, data: bytes) -> bytes:
        """What the client gets of these bytes."""
        self.server.sendall(data)
        return read(self.client, len(data))

    def flip(self, aim: dict[str, Any], name: str = "flip", stream: Any = "upstream") -> Any:
        """Add a flip."""
        return self.proxy.add_toxic(self.name, "bitflip", aim, name=name, stream=stream)

    def close(self) -> None:
        self.client.close()
        self.server.close()
        self.proxy.delete(self.name)


@pytest.fixture
def open_link(proxy: Any) -> Iterator[Callable[..., OpenLink]]:
    """Opens connections, each through a proxy of its own;
    receipts outlive a proxy, so no name is used again.
    """
    made: list[OpenLink] = []

    def make(wire: str | None = None) -> OpenLink:
        made.append(OpenLink(proxy, f"client:following-{next(NUMBERS)}", wire))
        return made[-1]

    yield make
    for link in made:
        link.close()


def put(body: bytes, *headers: bytes) -> bytes:
    """A request."""
    return (
        b"PUT /k HTTP/1.1\r\n"
        + b"".join(h + b"\r\n" for h in headers)
        + b"Content-Length: %d\r\n\r\n" % len(body)
        + body
    )


def ok(body: bytes = b"") -> bytes:
    """A reply."""
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + body


BODY = {"wire": "http1", "message": "request", "field": "body", "bit": 0}
PROTOCOLS: dict[str, tuple[bytes, bytes, dict[str, Any]]] = {
    "http1": (put(b"@" * 30), ok(b"ok"), BODY),
    "resp": (
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\n@@@\r\n",
        b"+OK\r\n",
        {"wire": "resp", "message": "command", "field": "arg2", "bit": 0},
    ),
    "gossip": (
        encode(gossip.Failed("gossip-3", 1_216_540_800, 8), "gossip-1", sealed=True),
        encode(gossip.Ok(), "gossip-2", sealed=True),
        {"wire": "gossip", "message": "failed", "field": "version", "bit": 0},
    ),
}


@pytest.mark.parametrize("declared", [True, False])
@pytest.mark.parametrize("wire", PROTOCOLS)
def test_toxics_come_and_go_under_requests(open_link: Any, wire: str, declared: bool) -> None:
    """Twenty under 400 requests, each added and removed in the middle of one:
    no request fails, and each flip hits.
    """
    request, reply, aim = PROTOCOLS[wire]
    link = open_link(wire if declared else None)
    choice = random.Random(7)
    flipped = []
    for number in range(400):
        cut = choice.randrange(1, len(request))
        link.client.sendall(request[:cut])
        got = b""
        if number % 20 == 5:
            got = read(link.server, cut)
            link.flip(aim)
        if number % 20 == 15:
            link.proxy.remove_toxic(link.name, "flip")
        link.client.sendall(request[cut:])
        got += read(link.server, len(request) - len(got))
        flipped += [number] if got != request else []
        assert sum((a ^ b).bit_count() for a, b in zip(got, request, strict=True)) == (
            got != request
        )
        assert link.down(reply) == reply
    assert flipped == list(range(6, 400, 20))
    assert len(link.proxy.receipts(link.name)) == 20


@pytest.mark.parametrize(("reads", "each"), [(0, 0), (3, 1), (MAX_READS, 1), (1, 2_000)])
def test_a_short_connection_is_read_when_a_toxic_comes(open_link, reads, each):
    """The next message is hit, although no reply shows where it begins, and has its true offset."""
    request, _, aim = PROTOCOLS["gossip"]
    link = open_link("gossip")
    for data in [request * each] * reads + [request[:-1]]:
        assert link.up(data) == data
    link.flip(aim)
    sent = request[-1:] + request
    (changed,) = [at for at, byte in enumerate(link.up(sent)) if byte != sent[at]]
    (receipt,) = link.proxy.receipts(link.name)
    assert changed == len(request)
    assert receipt.offset == (reads * each + 2) * len(request) - 1


def test_a_short_connection_is_not_read_without_a_toxic(open_link):
    """Bytes of another protocol are reported once they matter."""
    link = open_link("gossip")
    link.up(put(b"x" * 99))
    assert events(link.proxy, link.name, "lost") == []
    link.flip(PROTOCOLS["gossip"][2])
    assert len(events(link.proxy, link.name, "lost")) == 1


@pytest.mark.parametrize("size", [1_000, 60_000, 200_000])
def test_a_body_that_is_under_way_arrives(open_link: Any, size: int) -> None:
    """A body arrives unchanged if a toxic is added in its middle,
    even if the rest looks like a request.
    """
    link = open_link()
    half = put(b"x" * size)[: -size // 2]
    assert link.up(half) == half
    link.flip({**BODY, "ordinal": 5})
    rest = (put(b"y" * 9) * size)[: size // 2]
    assert link.up(rest) == rest


def test_a_reply_to_head_has_no_body(open_link: Any) -> None:
    """A reply to HEAD has no body, even if the toxic is added meanwhile,
    so the next reply's body is hit.
    """
    for wire in (None, "http1"):
        link = open_link(wire)
        link.up(b"HEAD /k HTTP/1.1\r\nHost: x\r\n\r\n")
        link.flip(
            {**BODY, "message": "reply", "ordinal": 0 if wire is None else 1}, stream="downstream"
        )
        head = b"HTTP/1.1 200 OK\r\nContent-Length: 500\r\n\r\n"
        assert link.down(head) == head
        link.up(b"GET /k HTTP/1.1\r\nHost: x\r\n\r\n")
        assert link.down(ok(b"@@")) == ok(b"A@")


def test_a_wire_keeps_its_place_while_no_toxic_asks_for_it(open_link: Any) -> None:
    """A toxic that is removed and added again hits the field it names,
    beside a toxic of another wire.
    """
    link = open_link()
    link.flip(
        {"wire": "raw", "message": "stream", "field": "payload", "bit": 8 * 10_000_000}, name="far"
    )
    link.flip({**BODY, "ordinal": 99})
    link.up(put(b"x" * 11))
    link.down(ok())
    link.proxy.remove_toxic(link.name, "flip")
    link.up(put(b"y" * 20))
    link.down(ok())
    link.flip(BODY)
    assert link.up(put(b"@" * 40, b"X-Date: 2008")) == put(b"A" + b"@" * 39, b"X-Date: 2008")


def test_two_wires_on_one_stream_do_not_interfere(open_link: Any) -> None:
    """Byte 300 of the stream is hit, though other messages begin before it."""
    link = open_link()
    link.flip({"wire": "raw", "message": "stream", "field": "payload", "bit": 8 * 300}, name="far")
    link.flip({**BODY, "ordinal": 99})
    sent = got = b""
    for _ in range(6):
        sent += put(b"x" * 60)
        got += link.up(put(b"x" * 60))
        link.down(ok())
    assert [index for index, byte in enumerate(got) if byte != sent[index]] == [300]


def test_a_stream_without_a_protocol_begins_where_a_toxic_is_added(open_link: Any) -> None:
    """On a raw stream, each toxic counts bytes from the point at which it was added."""
    link = open_link()
    assert link.up(b"@@") == b"@@"
    for name in ("first", "second"):
        link.flip({"wire": "raw", "message": "stream", "field": "payload", "bit": 8}, name=name)
        assert link.up(b"@@@") == b"@A@"


def test_a_toxic_added_in_mid_frame_needs_a_declared_wire(open_link: Any) -> None:
    """Without a declared wire, frame boundaries are unknown:
    nothing is flipped, and the reason is reported.
    """
    link = open_link()
    frame = (800).to_bytes(4, "big") + b"".join(number.to_bytes(4, "big") for number in range(200))
    link.up(frame[:100])
    added = link.flip({"wire": "framed", "message": "frame", "field": "payload", "bit": 0})
    ((reason, count),) = added.unread.items()
    assert "create the proxy with this wire" in reason
    assert count == 1
    assert link.up(frame[100:] + frame) == frame[100:] + frame
    assert len(events(link.proxy, link.name, "lost")) == 1


HELLO = b"\x16\x03\x01\x00\xf4\x01\x00\x00\xf0\x03\x03" + bytes(237)


def test_tls_passes_untouched_and_is_reported(open_link: Any) -> None:
    """TLS passes unchanged, and is reported in the events and
    when a toxic of another wire is added.
    """
    link = open_link("http1")
    assert link.up(HELLO) == HELLO
    assert link.flip(BODY).unread == {"the connection speaks tls": 1}
    assert "speaks tls" in events(link.proxy, link.name, "lost")[0]["reason"]
    undeclared = open_link()
    assert undeclared.up(HELLO) == HELLO
    assert undeclared.flip(BODY).unread == {"the connection speaks tls": 1}
    assert undeclared.up(put(b"@")) == put(b"@")


def test_a_command_typed_by_hand_is_not_held_back(open_link: Any) -> None:
    """An inline `PING` that ends in a line feed, as Redis accepts it, is read without delay."""
    link = open_link("resp")
    link.flip({"wire": "resp", "message": "command", "ordinal": 1, "field": "name", "bit": 0})
    assert link.up(b"PING\n") == b"PING\n"
    assert link.up(b"PING\n") == b"QING\n"


def test_a_wire_keeps_its_place_behind_a_large_body(open_link: Any) -> None:
    """The next request is found after a large body whose bytes were not parsed."""
    link = open_link("http1")
    large = put(random.Random(3).randbytes(20_000_000))
    sender = threading.Thread(target=link.client.sendall, args=(large,))
    sender.start()
    assert read(link.server, len(large)) == large
    sender.join()
    assert link.down(ok()) == ok()
    link.flip(BODY)
    assert link.up(put(b"@@")) == put(b"A@")


def test_reading_goes_on_after_a_message_that_came_late(open_link: Any) -> None:
    """An incomplete message is forwarded after a short wait.

    Its body and the next message are still changed.
    """
    link = open_link("http1")
    link.flip({**BODY, "count": 2})
    request = put(b"@")
    assert link.up(request[:9]) == request[:9]  # after 2 s
    assert "did not come" in events(link.proxy, link.name, "lost")[0]["reason"]
    assert link.up(request[9:] + request) == request[9:-1] + b"A" + put(b"A")
    toxic = link.proxy.proxies()[link.name].toxics[0]
    assert (toxic.matched, toxic.unread) == (2, {})


@pytest.mark.parametrize("wire", ["auto", None])
def test_a_long_url_is_recognised(open_link: Any, wire: str | None) -> None:
    """A request is recognised on an open connection even
    if its first line exceeds the lookahead or a segment.
    """
    link = open_link(wire)
    request = b"GET /%b HTTP/1.1\r\nHost: x\r\n\r\n" % (b"q" * 3_000)
    link.up(request)
    link.down(ok())
    link.flip({**BODY, "message": "reply"}, stream="downstream")
    assert link.up(request[:1_400]) + link.up(request[1_400:]) == request
    assert link.down(ok(b"@")) == ok(b"A")


def test_a_reply_to_an_earlier_request_gets_no_wrong_name(open_link: Any) -> None:
    """Replies to pipelined requests from before the toxic was added cannot be counted,
    so they get no identity.
    """
    link = open_link()
    link.up(b"GET /a HTTP/1.1\r\nHost: x\r\n\r\n" * 2)
    link.down(ok())
    aim = {**BODY, "message": "reply", "count": 2}
    link.flip({**aim, "identity": "GET /b"}, name="named", stream="downstream")
    link.flip({**aim, "bit": 1}, name="any", stream="downstream")
    link.up(b"GET /b HTTP/1.1\r\nHost: x\r\n\r\n")
    assert link.down(ok(b"@") + ok(b"@")) == ok(b"B") + ok(b"B")
    assert [receipt.identity for receipt in link.proxy.receipts(link.name)] == [None, None]
    named = next(toxic for toxic in link.proxy.proxies()[link.name].toxics if toxic.name == "named")
    assert (named.matched, "replies to earlier requests" in str(named.unread)) == (0, True)


def test_the_reason_outlives_the_connection(open_link: Any) -> None:
    """A toxic keeps its reason for not flipping after the connection ends,
    and a new toxic starts without one.
    """
    link = open_link("http1")
    link.flip(BODY)
    assert link.up(HELLO) == HELLO
    link.client.close()
    assert read(link.server, 1) == b""
    link.server.close()
    (toxic,) = link.proxy.proxies()[link.name].toxics
    assert toxic.unread == {"the connection speaks tls": 1}
    assert link.flip(BODY, name="new").unread == {}


def test_a_toxic_that_needs_the_body_asks_for_it(open_link: Any) -> None:
    """The client waits for `100 Continue` before it sends the body,
    and the server has not even got the head.
    """
    link = open_link("http1")
    link.proxy.add_toxic(
        link.name, "drop_header", {"wire": "http1", "message": "request", "name": "X_Sum"}
    )
    head = put(b"@@", b"X_Sum: 1", b"Expect: 100-continue")[:-2]
    link.client.sendall(head)
    go_on = b"HTTP/1.1 100 Continue\r\n\r\n"
    assert read(link.client, len(go_on)) == go_on
    link.client.sendall(b"@@")
    expected = head.replace(b"X_Sum: 1\r\n", b"") + b"@@"
    assert read(link.server, len(expected)) == expected
    assert link.down(go_on + ok(b"yes")) == go_on + ok(b"yes")


def test_a_server_may_speak_first(local_proxy: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its greeting is read once the client's first bytes tell the protocol,
    so the next message begins at its place.
    """
    monkeypatch.setattr(find_wire("framed"), "greeting", rb"\0\0\0.")
    link = OpenLink(local_proxy(), "client:greeted", "auto")
    assert link.down(b"\0\0\0\5hel") == b"\0\0\0\5hel"
    assert link.up(b"\0\0\0\2hi") == b"\0\0\0\2hi"
    link.flip(
        {"wire": "framed", "message": "frame", "field": "payload", "bit": 0}, stream="downstream"
    )
    assert link.down(b"lo\0\0\0\1@") == b"lo\0\0\0\1A"
    link.close()


def test_a_removed_toxic_does_not_affect_the_next_one(open_link: Any) -> None:
    """After a toxic is removed from an idle connection, the next toxic hits the next request."""
    link = open_link()
    link.up(put(b"x"))
    link.down(ok())
    link.flip(BODY)
    link.proxy.remove_toxic(link.name, "flip")
    assert link.flip(BODY).unread == {}
    assert link.up(put(b"@")) == put(b"A")


@pytest.mark.parametrize("ordinal", [0, 7, 59])
def test_a_flip_hits_its_byte_among_large_and_small_messages(proxy, open_link, ordinal):
    """Most of each large message bypasses the wire, which must still find every beginning."""
    draw = random.Random(ordinal)
    sizes = [draw.choice([9, 32_764, 229_376, 262_140, 300_000, 700_000]) for _ in range(60)]
    frames = [size.to_bytes(4) + draw.randbytes(size) for size in sizes]
    link, sent = open_link("framed"), b"".join(frames)
    link.flip(
        {
            "wire": "framed",
            "message": "frame",
            "ordinal": ordinal,
            "field": "payload",
            "bit": 8 * sizes[ordinal] - 8,
        }
    )
    sender = threading.Thread(target=link.client.sendall, args=[sent])
    sender.start()
    with link.server.makefile("rb") as received:
        got = bytearray(received.read(len(sent)))
    sender.join()
    (receipt,) = proxy.receipts(link.name)
    assert receipt.offset == sum(map(len, frames[: ordinal + 1])) - 1
    got[receipt.offset] ^= 1
    assert got == sent


@pytest.mark.parametrize("seed", range(3))
def test_a_wire_keeps_its_place_in_bulk_that_no_toxic_needs(proxy, open_link, seed):
    """The wire only gets a copy of these bytes.

    A toxic that comes afterwards finds the next message.
    """
    draw = random.Random(seed)
    sizes = draw.choices([9, 16_384, 70_000, 300_000], [3, 30, 3, 1], k=400)
    link, sent = (
        open_link("framed"),
        b"".join(size.to_bytes(4) + draw.randbytes(size) for size in sizes),
    )
    sender = threading.Thread(target=link.client.sendall, args=[sent])
    sender.start()
    with link.server.makefile("rb") as received:
        assert received.read(len(sent)) == sent
    sender.join()
    link.flip({"wire": "framed", "message": "frame", "ordinal": 0, "field": "payload", "bit": 0})
    assert link.up(b"\0\0\0\1a") == b"\0\0\0\1`"
    assert [receipt.offset for receipt in proxy.receipts(link.name)] == [len(sent) + 4]
