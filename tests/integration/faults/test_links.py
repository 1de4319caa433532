"""A link leaves bytes unchanged, except as its toxics specify."""

from __future__ import annotations

import contextlib
import os
import random
import socket
import struct
import threading
import time
from functools import partial
from typing import Any

import pytest
import requests

from straybit_faults.client import NewProxy, ProxyError, ProxyServer


def read_exactly(sock: socket.socket, count: int) -> bytes:
    """That many bytes, or fewer at the end."""
    got = b""
    while len(got) < count and (piece := sock.recv(count - len(got))):
        got += piece
    return got


def read_all(sock: socket.socket) -> bytes:
    """Everything until the other side's end."""
    return b"".join(iter(lambda: sock.recv(1 << 20), b""))


def fill(sock: socket.socket) -> int:
    """Send until the socket blocks, and return the number of bytes sent."""
    sent = 0
    filler = bytes(1_000_000)
    while True:
        try:
            sent += sock.send(filler)
        except TimeoutError:
            return sent


def test_bytes_pass_unchanged_both_ways_and_large(upstream: Any) -> None:
    """More data than any buffer holds passes unchanged in both directions at once."""
    client, server = upstream.connect()
    data = os.urandom(8_000_000)
    senders = [
        threading.Thread(target=lambda s=s: (s.sendall(data), s.shutdown(socket.SHUT_WR)))
        for s in (client, server)
    ]
    got: dict[str, bytes] = {}
    readers = [
        threading.Thread(target=lambda n=n, s=s: got.update({n: read_all(s)}))
        for n, s in (("client", client), ("server", server))
    ]
    for thread in senders + readers:
        thread.start()
    for thread in senders + readers:
        thread.join()
    assert got["client"] == data
    assert got["server"] == data


def test_four_slow_readers_get_every_byte(upstream: Any) -> None:
    """Back-pressure on one connection neither loses nor mixes bytes of another."""
    data = [os.urandom(3_000_000) for _ in range(4)]
    pairs = [upstream.connect() for _ in data]
    threads = [
        threading.Thread(target=lambda s=s, d=d: (s.sendall(d), s.shutdown(socket.SHUT_WR)))
        for (_, s), d in zip(pairs, data, strict=True)
    ]
    for thread in threads:
        thread.start()
    got = [bytearray() for _ in data]
    open_ = set(range(4))
    while open_:
        for index in tuple(open_):
            piece = pairs[index][0].recv(10_000 + 7_000 * index)
            got[index] += piece
            if not piece:
                open_.remove(index)
    assert [bytes(one) == d for one, d in zip(got, data, strict=True)] == [True] * 4


def test_a_half_close_lets_the_reply_through(upstream: Any) -> None:
    """The server sees the end of the request and can still answer."""
    client, server = upstream.connect()
    client.sendall(b"question")
    client.shutdown(socket.SHUT_WR)
    assert read_all(server) == b"question"
    server.sendall(b"answer")
    server.close()
    assert read_all(client) == b"answer"


def test_a_reset_is_passed_on(upstream: Any) -> None:
    """A reset by the server reaches the client as a reset."""
    client, server = upstream.connect()
    client.sendall(b"x")
    server.recv(1)
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    server.close()
    with pytest.raises(ConnectionResetError):
        client.recv(1)


def test_a_dead_upstream_closes_the_client_and_leaves_others_alone(
    upstream: Any, proxy: Any, dead_port: int
) -> None:
    """A refused dial ends that client's connection at once; another link goes on."""
    address = proxy.populate([("client:dead", "127.0.0.1:0", f"127.0.0.1:{dead_port}")])[
        "client:dead"
    ]
    with (
        socket.create_connection(address, timeout=5) as client,
        contextlib.suppress(ConnectionResetError),
    ):
        assert client.recv(1) == b""
    client, server = upstream.connect()
    client.sendall(b"alive")
    assert server.recv(5) == b"alive"
    proxy.delete("client:dead")


def test_flips_far_into_a_large_stream_hit_their_byte(upstream: Any, proxy: Any) -> None:
    """Before and behind them nothing looks at the bytes, and still exactly these bits differ,
    in both directions.
    """
    offsets = {0: 1, 262_144: 7, 3_000_001: 0, 3_000_002: 3, 5_999_999: 6}
    for number, (offset, bit) in enumerate(offsets.items()):
        for stream in ("upstream", "downstream"):
            aim = {"connection": 0, "offset": offset, "bit": bit}
            proxy.add_toxic(upstream.name, "bitflip", aim, stream=stream, name=f"{stream}-{number}")
    client, server = upstream.connect()
    data = bytearray(os.urandom(6_000_000))
    for sender, receiver in ((client, server), (server, client)):
        threading.Thread(
            target=lambda s=sender: (s.sendall(data), s.shutdown(socket.SHUT_WR))
        ).start()
        got = bytearray(read_all(receiver))
        for offset, bit in offsets.items():
            got[offset] ^= 1 << bit
        assert got == data
    assert sorted(receipt.offset for receipt in proxy.receipts(upstream.name)) == sorted(
        [*offsets, *offsets]
    )


def test_reset_peer_resets_connections_that_are_open(upstream: Any, proxy: Any) -> None:
    """`reset_peer` sends RST to both ends of an open connection."""
    client, server = upstream.connect()
    proxy.add_toxic(upstream.name, "reset_peer", {"timeout": 0})
    client.sendall(b"x")
    for end in (client, server):
        with pytest.raises(ConnectionResetError):
            end.recv(1)


def test_a_name_that_cannot_be_resolved_ends_the_connection(
    local_proxy: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An unknown upstream ends the connection at once, with an event.

    An unknown host to listen on is refused.
    """
    ask = socket.getaddrinfo

    def unknown(host: str, *rest: Any, **options: Any) -> Any:
        if host == "no-such-host.invalid":
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return ask(host, *rest, **options)

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    proxy = local_proxy()
    address = proxy.populate([("client:lost", "127.0.0.1:0", "no-such-host.invalid:9")])[
        "client:lost"
    ]
    with (
        socket.create_connection(address, timeout=10) as client,
        contextlib.suppress(ConnectionResetError),
    ):
        assert client.recv(1) == b""
    log = requests.get(f"http://{proxy.host}:{proxy.port}/events", timeout=5).text
    assert any('"refused"' in line and "no-such-host.invalid" in line for line in log.splitlines())
    body = {"name": "lost:server", "listen": "no-such-host.invalid:0", "upstream": "127.0.0.1:9"}
    refused = requests.post(f"http://{proxy.host}:{proxy.port}/proxies", json=body, timeout=5)
    assert refused.status_code == 500
    assert (
        refused.json()["error"] == "listen: lookup no-such-host.invalid: Name or service not known"
    )


@pytest.mark.linux("127.0.0.2")
def test_every_address_of_an_upstream_is_tried(
    local_proxy: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one that answers gets every byte, also those that came before."""
    far = socket.create_server(("127.0.0.1", 0))
    addresses = ("127.0.0.3", "127.0.0.2", "127.0.0.1")
    monkeypatch.setattr("straybit_faults.proxy.shared.resolve", lambda _: addresses)
    address = local_proxy().create("client:many", f"many:{far.getsockname()[1]}").address
    with far, socket.socket() as three, socket.socket() as two, socket.socket() as client:
        for dead, host in zip((three, two), addresses, strict=False):
            dead.bind(
                (host, far.getsockname()[1])
            )  # bound but not listening, so it refuses connections
        client.settimeout(5)
        client.connect(address)
        client.sendall(b"first")
        with far.accept()[0] as server:
            assert server.recv(5) == b"first"
            server.sendall(b"reply")
            assert client.recv(5) == b"reply"


def ipv6_loopback() -> bool:
    """Whether anything can listen there."""
    with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return True
    return False


@pytest.mark.skipif(
    not ipv6_loopback(), reason="this machine has no IPv6 loopback: many containers have none"
)
def test_addresses_may_be_of_version_six(proxy: Any) -> None:
    """The listener and the upstream may have IPv6 addresses."""
    far = socket.create_server(("::1", 0), family=socket.AF_INET6)
    upstream = f"[::1]:{far.getsockname()[1]}"
    address = proxy.populate([("client:six", "[::1]:0", upstream)])["client:six"]
    with far, socket.create_connection(address, timeout=5) as client, far.accept()[0] as server:
        client.sendall(b"six")
        assert server.recv(3) == b"six"
    proxy.delete("client:six")


@pytest.mark.skipif(
    not ipv6_loopback(), reason="this machine has no IPv6 loopback: many containers have none"
)
def test_the_client_calls_an_address_of_version_six(proxy: Any) -> None:
    """A link to the API stands in for a server that listens there."""
    address = proxy.populate([("client:api", "[::1]:0", f"{proxy.host}:{proxy.port}")])[
        "client:api"
    ]
    assert ProxyServer(*address).version() == "2.12.0"
    proxy.delete("client:api")


@pytest.mark.skipif(
    not ipv6_loopback(), reason="this machine has no IPv6 loopback: many containers have none"
)
def test_localhost_may_be_of_version_six(proxy: Any, dead_port: int) -> None:
    """An upstream on `localhost` may listen on IPv6 only, as many development servers do."""
    # The proxy tries 127.0.0.1 first, so no other test may listen there.
    far = socket.create_server(("::1", dead_port), family=socket.AF_INET6)
    far.settimeout(5)
    address = proxy.create("client:local", f"localhost:{far.getsockname()[1]}").address
    with (
        far,
        socket.create_connection(address, timeout=5) as client,
        far.accept()[0] as server,
    ):
        client.sendall(b"six")
        assert server.recv(3) == b"six"
    proxy.delete("client:local")


def test_latency_delays_data_on_a_live_connection_and_removal_lets_it_go(
    upstream: Any, proxy: Any
) -> None:
    """Latency delays data by the configured time,
    and removing the toxic releases waiting data at once.
    """
    client, server = upstream.connect()
    proxy.add_toxic(upstream.name, "latency", {"latency": 100})
    start = time.monotonic()
    client.sendall(b"slow")
    assert server.recv(4) == b"slow"
    assert 0.1 <= time.monotonic() - start < 3
    proxy.update_toxic(upstream.name, "latency_upstream", attributes={"latency": 60_000})
    client.sendall(b"held")
    proxy.remove_toxic(upstream.name, "latency_upstream")
    client.sendall(b"more")
    assert read_exactly(server, 8) == b"heldmore"


def test_a_toxic_that_changes_no_bytes_has_a_receipt_once_some_reach_it(
    upstream: Any, proxy: Any
) -> None:
    """There is one receipt, however many bytes follow, and none for the other direction."""
    proxy.add_toxic(upstream.name, "slicer", {"average_size": 4}, name="slow")
    proxy.add_toxic(upstream.name, "slicer", {"average_size": 4}, name="idle", stream="downstream")
    client, server = upstream.connect()
    for _ in range(2):
        client.sendall(b"some bytes")
        assert read_exactly(server, 10) == b"some bytes"
    (receipt,) = (r for r in proxy.receipts(upstream.name) if r.toxic in {"slow", "idle"})
    assert (receipt.toxic, receipt.bytes, receipt.is_about_content) == ("slow", (), False)
    assert receipt.sent == receipt.delivered is not None


def test_a_receipt_repeats_the_flip_id_of_its_toxic(upstream: Any, proxy: Any) -> None:
    """A receipt repeats the flip id given with its toxic,
    which the proxy could not derive itself.
    """
    flip = "3/a:b/up/toxic/slicer/average_size=4"
    proxy.add_toxic(upstream.name, "slicer", {"average_size": 4}, name="named", flip=flip)
    client, server = upstream.connect()
    client.sendall(b"some bytes")
    assert read_exactly(server, 10) == b"some bytes"
    assert [receipt.flip for receipt in proxy.receipts(toxic="named")] == [flip]


def test_timeout_is_a_black_hole_until_its_time(upstream: Any, proxy: Any) -> None:
    """Data is dropped, however much comes, and the connection closes when the time is over."""
    proxy.add_toxic(upstream.name, "timeout", {"timeout": 150})
    start = time.monotonic()
    client, server = upstream.connect()
    client.sendall(b"x")
    client.sendall(b"y")
    assert server.recv(10) == b""
    assert 0.14 <= time.monotonic() - start < 3


def test_removing_a_timeout_closes_its_connections(upstream: Any, proxy: Any) -> None:
    """Removing a timeout closes its connections, since they have lost data."""
    client, server = upstream.connect()
    proxy.add_toxic(upstream.name, "timeout", {"timeout": 0})
    client.sendall(b"lost")
    proxy.remove_toxic(upstream.name, "timeout_upstream")
    assert server.recv(10) == b""


def test_a_receipt_becomes_delivered(upstream: Any, proxy: Any) -> None:
    """A receipt gets its sent and delivered times,
    in order, once the receiver's kernel acknowledges the byte.
    """
    proxy.add_toxic(upstream.name, "bitflip", {"connection": 0, "offset": 2, "bit": 5})
    client, server = upstream.connect()
    before = time.monotonic()
    client.sendall(b"ABCD")
    assert server.recv(4) == b"ABcD"
    while (receipt := proxy.receipts(upstream.name)[0]).delivered is None:
        assert time.monotonic() - before < 10
    assert before <= receipt.sent <= receipt.delivered <= time.monotonic()
    assert receipt.felt is None


def test_a_receipt_of_a_connection_that_ended_at_once_becomes_delivered(
    upstream: Any, proxy: Any
) -> None:
    """Both ends may close right after the flip."""
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0})
    client, server = upstream.connect()
    client.sendall(b"@")
    client.close()
    assert read_all(server) == b"A"
    server.close()
    deadline = time.monotonic() + 10
    while proxy.receipts(upstream.name)[0].delivered is None:
        assert time.monotonic() < deadline


@pytest.mark.linux("loopback, which delivers before `send` returns")
def test_a_receipt_of_bytes_that_were_read_before_a_reset_becomes_delivered(
    upstream: Any, proxy: Any
) -> None:
    """Bytes read before a reset count as delivered, although the reset acknowledges nothing."""
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0}, stream="downstream")
    for number in range(1, 11):
        client, server = upstream.connect()
        client.sendall(b"?")
        assert server.recv(1) == b"?"
        server.sendall(b"@")
        assert client.recv(1) == b"A"
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        deadline = time.monotonic() + 10
        while sum(one.delivered is not None for one in proxy.receipts(upstream.name)) < number:
            assert time.monotonic() < deadline


def test_a_receipt_is_not_delivered_to_a_receiver_that_has_left(upstream: Any, proxy: Any) -> None:
    """Bytes sent to a closed receiver are not delivered,
    although its reset looks as if they had been read.
    """
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0}, stream="downstream")
    client, server = upstream.connect()
    client.close()
    assert server.recv(1) == b""
    server.sendall(b"@")
    server.close()
    deadline = time.monotonic() + 10
    while not proxy.receipts(upstream.name) and time.monotonic() < deadline:
        pass
    assert [one.delivered for one in proxy.receipts(upstream.name)] == [None]


def test_a_receipt_is_not_delivered_to_a_receiver_that_is_stuck(upstream: Any, proxy: Any) -> None:
    """A byte behind a full window is not acknowledged; once the receiver reads on, it is."""
    proxy.add_toxic(upstream.name, "latency", {"latency": 1})
    client, server = upstream.connect()
    client.settimeout(0.2)
    sent = fill(client)
    proxy.add_toxic(upstream.name, "bitflip", {"offset": sent, "bit": 0})
    client.settimeout(10)
    threading.Thread(target=client.sendall, args=(b"@" * 100,), daemon=True).start()
    flips = partial(proxy.receipts, upstream.name, toxic="bitflip_upstream")
    assert all(receipt.delivered is None for receipt in flips())
    got = bytearray()
    while len(got) < sent + 100:
        got += server.recv(1 << 20)
    assert got[sent : sent + 2] == b"A@"
    deadline = time.monotonic() + 10
    while flips()[0].delivered is None:
        assert time.monotonic() < deadline


def test_a_wire_that_is_lost_never_harms_bytes(upstream: Any, proxy: Any) -> None:
    """Rubbish passes unchanged under a toxic that wants HTTP."""
    proxy.add_toxic(
        upstream.name,
        "bitflip",
        {"wire": "http1", "message": "request", "ordinal": 0, "field": "body", "bit": 0},
    )
    client, server = upstream.connect()
    data = os.urandom(300_000)
    threading.Thread(target=lambda: (client.sendall(data), client.shutdown(socket.SHUT_WR))).start()
    assert read_all(server) == data
    assert proxy.receipts(upstream.name) == []


@pytest.mark.parametrize(
    ("attributes", "why"),
    [
        ({}, "exactly one"),
        ({"offset": 3}, "bit in 0..7"),
        ({"offset": -3, "bit": 0}, ">= 0.*offset"),
        ({"message": "request", "field": "body", "bit": 0}, "needs the name of its wire"),
        ({"wire": "gopher", "message": "x", "field": "y", "bit": 0}, "no wire 'gopher'"),
        ({"wire": "http1", "message": "letter", "field": "y", "bit": 0}, "no message 'letter'"),
        ({"offset": "three", "bit": 0}, "Expected `int"),
    ],
)
def test_an_invalid_aim_is_refused(upstream: Any, proxy: Any, attributes: Any, why: str) -> None:
    """An invalid aim is refused with a reason, and traffic continues."""
    with pytest.raises(ProxyError, match=why):
        proxy.add_toxic(upstream.name, "bitflip", attributes)
    client, server = upstream.connect()
    client.sendall(b"on")
    assert server.recv(2) == b"on"


def test_urgent_data_stalls_nothing(upstream: Any) -> None:
    """Reads end before it, and all bytes around it arrive.

    The urgent byte itself is lost, as with Toxiproxy.
    """
    for _ in range(10):
        client, server = upstream.connect()
        client.sendall(b"first")
        assert server.recv(100) == b"first"
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # all in one segment
        client.sendall(b"a" * 100)
        client.send(b"!", socket.MSG_OOB)
        client.sendall(b"b" * 100)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        got = b""
        while len(got) < 200:
            got += server.recv(200)
        assert got == b"a" * 100 + b"b" * 100


HARMLESS: list[tuple[str, dict[str, Any]]] = [
    ("latency", {"latency": 2, "jitter": 2}),
    ("slicer", {"average_size": 20_000, "size_variation": 15_000}),
    ("bandwidth", {"rate": 300_000}),
    ("slow_close", {"delay": 10}),
    (
        "bitflip",
        {"wire": "raw", "message": "stream", "field": "payload", "bit": 1, "control": True},
    ),
    ("bitflip", {"wire": "framed", "message": "frame", "rate": 0.5, "control": True}),
    ("duplicate", {"wire": "framed", "message": "frame", "control": True}),
    ("bitflip", {"wire": "http1", "message": "request", "field": "body", "bit": 0}),
    ("bitflip", {"offset": 100_000, "bit": 0, "control": True}),
]


def test_toxics_that_come_and_go_under_traffic_lose_nothing(upstream: Any, proxy: Any) -> None:
    """Whatever is armed, changed and removed meanwhile, every byte arrives,
    in order, on every connection.
    """
    choice = random.Random(7)
    data = b"".join(
        len(block).to_bytes(4, "big") + block for block in (os.urandom(50_000) for _ in range(60))
    )
    got: dict[int, bytes] = {}
    pairs = [upstream.connect() for _ in range(4)]
    threads = []
    for number, (client, server) in enumerate(pairs):
        sender, receiver = (client, server) if number % 2 else (server, client)
        threads.append(
            threading.Thread(target=lambda s=sender: (s.sendall(data), s.shutdown(socket.SHUT_WR)))
        )
        threads.append(
            threading.Thread(target=lambda n=number, r=receiver: got.update({n: read_all(r)}))
        )
    armed = ["up", "down"]
    for name in armed:  # so that the traffic lasts
        proxy.add_toxic(
            upstream.name, "bandwidth", {"rate": 5_000}, stream=f"{name}stream", name=name
        )
    for thread in threads:
        thread.start()
    for turn in range(80):
        if len(armed) > 2 and choice.random() < 0.4:
            proxy.remove_toxic(upstream.name, armed.pop(choice.randrange(2, len(armed))))
        else:
            kind, attributes = choice.choice(HARMLESS)
            streams = (
                ["upstream"]
                if attributes.get("message") == "request"
                else ["upstream", "downstream"]
            )
            stream = choice.choice(streams)
            proxy.add_toxic(upstream.name, kind, attributes, stream=stream, name=f"t{turn}")
            armed.append(f"t{turn}")
    for name in armed:
        proxy.remove_toxic(upstream.name, name)
    for thread in threads:
        thread.join()
    assert [got[number] == data for number in range(4)] == [True] * 4


def test_a_declared_wire_reads_a_connection_from_its_first_byte(proxy: Any) -> None:
    """A flip that is added in the middle of a frame hits the next frame,
    and the proxy shows its wire.
    """
    far = socket.create_server(("127.0.0.1", 0))
    upstream = f"127.0.0.1:{far.getsockname()[1]}"
    address = proxy.populate([NewProxy("client:declared", "127.0.0.1:0", upstream, "framed")])[
        "client:declared"
    ]
    assert proxy.proxies()["client:declared"].wire == "framed"
    with far, socket.create_connection(address, timeout=5) as client, far.accept()[0] as server:
        client.sendall(b"\0\0\0\6@@")
        assert read_exactly(server, 6) == b"\0\0\0\6@@"
        aim = {"wire": "framed", "message": "frame", "ordinal": 0, "field": "payload", "bit": 0}
        proxy.add_toxic("client:declared", "bitflip", aim)
        client.sendall(b"@@@@\0\0\0\1@")
        assert read_exactly(server, 9) == b"@@@@\0\0\0\1A"
    proxy.delete("client:declared")


def test_the_first_bytes_of_a_connection_tell_its_wire(proxy: Any) -> None:
    """A flip that is added in the middle of a request hits the next one."""
    far = socket.create_server(("127.0.0.1", 0))
    link = proxy.create("client:auto", f"127.0.0.1:{far.getsockname()[1]}", wire="auto")
    assert link.wire == "auto"
    with (
        far,
        socket.create_connection(link.address, timeout=5) as client,
        far.accept()[0] as server,
    ):
        client.sendall(b"PUT /a HTTP/1.1\r\nContent-Length: 4\r\n\r\n@@")
        read_exactly(server, 40)
        aim = {"wire": "http1", "message": "request", "ordinal": 0, "field": "target", "bit": 8}
        proxy.add_toxic("client:auto", "bitflip", aim)
        client.sendall(b"@@GET /b HTTP/1.1\r\n\r\n")
        assert read_exactly(server, 21)[:8] == b"@@GET /c"
    proxy.delete("client:auto")


def test_toxics_of_both_directions_take_turns_on_an_open_connection(proxy: Any) -> None:
    """A wire that was found through the one reads the other as well."""
    far = socket.create_server(("127.0.0.1", 0))
    address = proxy.create("client:turns", f"127.0.0.1:{far.getsockname()[1]}").address
    with far, socket.create_connection(address, timeout=5) as client, far.accept()[0] as server:

        def ask() -> tuple[bytes, bytes]:
            client.sendall(b"*1\r\n$4\r\nPING\r\n")
            asked = read_exactly(server, 14)
            server.sendall(b"+PONG\r\n")
            return asked[8:12], read_exactly(client, 7)[1:5]

        ask()
        for stream, message, field, seen in (
            ("upstream", "command", "name", (b"QING", b"PONG")),
            ("downstream", "reply", "value", (b"PING", b"QONG")),
        ):
            aim = {"wire": "resp", "message": message, "ordinal": 0, "field": field, "bit": 0}
            proxy.add_toxic("client:turns", "bitflip", aim, stream=stream, name="flip")
            assert ask() == seen
            proxy.remove_toxic("client:turns", "flip")
    proxy.delete("client:turns")


def test_an_unknown_wire_of_a_proxy_is_refused(proxy: Any) -> None:
    """The error for a proxy with an unknown wire lists the installed wires."""
    with pytest.raises(ProxyError, match="no wire 'gopher'; installed are .*http1"):
        proxy.populate([NewProxy("client:gopher", "127.0.0.1:0", "127.0.0.1:9", "gopher")])


def test_a_receipt_becomes_delivered_while_the_stream_flows(upstream: Any, proxy: Any) -> None:
    """A receipt becomes delivered while unparsed bytes still follow the flip,
    not at the end of the stream.
    """
    proxy.add_toxic(upstream.name, "bitflip", {"connection": 0, "offset": 3_000_000, "bit": 0})
    client, server = upstream.connect()
    is_delivered = threading.Event()

    def send() -> None:
        while not is_delivered.is_set():
            client.sendall(bytes(262_144))
        client.shutdown(socket.SHUT_WR)

    sender = threading.Thread(target=send)
    reader = threading.Thread(target=read_all, args=(server,))
    sender.start()
    reader.start()
    deadline = time.monotonic() + 20
    while (
        not any(receipt.delivered for receipt in proxy.receipts(upstream.name))
        and time.monotonic() < deadline
    ):
        pass
    was_delivered = time.monotonic() < deadline
    is_delivered.set()
    sender.join()
    reader.join()
    assert was_delivered
