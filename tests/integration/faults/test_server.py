"""The proxy as a process: leases, limits, events, rubbish, full tables,
and how it starts and ends.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import logging
import os
import resource
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psutil
import pytest
import requests

from straybit_faults.client import ProxyError, ProxyServer
from straybit_faults.proxy.__main__ import main
from straybit_faults.proxy.api import Api


def until(condition: Any, timeout_s: float = 5.0) -> None:
    """Wait for something to become true."""
    deadline = time.monotonic() + timeout_s
    while not condition():
        assert time.monotonic() < deadline
        threading.Event().wait(0.01)


def url(proxy: ProxyServer, path: str) -> str:
    """Of the API."""
    return f"http://{proxy.host}:{proxy.port}{path}"


def events(proxy: ProxyServer, **query: Any) -> list[dict[str, Any]]:
    """The log, from a number on."""
    text = requests.get(url(proxy, "/events"), params=query, timeout=5).text
    return [json.loads(line) for line in text.splitlines()]


def test_a_toxic_whose_lease_is_not_renewed_is_gone(upstream: Any, proxy: Any) -> None:
    """A toxic is removed when its lease expires, and stays as long as the lease is renewed."""
    for name in ("kept", "left"):
        proxy.add_toxic(upstream.name, "latency", {"latency": 1}, name=name, lease_s=0.4)

    def left_is_gone() -> bool:
        proxy.update_toxic(upstream.name, "kept")
        return [toxic.name for toxic in proxy.proxies()[upstream.name].toxics] == ["kept"]

    until(left_is_gone)
    assert any(
        (event["event"], event.get("toxic")) == ("expired", "left") for event in events(proxy)
    )
    until(lambda: not proxy.proxies()[upstream.name].toxics)


def test_a_proxy_whose_lease_is_not_renewed_is_gone(proxy: Any) -> None:
    """A proxy is removed when its lease expires, and its listener is closed."""
    body = [{"name": "leased", "listen": "127.0.0.1:0", "upstream": "127.0.0.1:9", "lease_s": 0.1}]
    made = requests.post(url(proxy, "/populate"), json=body, timeout=5).json()["proxies"][0]
    assert made["lease_s"] == 0.1
    until(lambda: "leased" not in proxy.proxies())
    host, _, port = made["listen"].rpartition(":")
    with socket.socket() as taken:
        taken.bind((host, int(port)))  # fails if the listener is still open


@pytest.mark.parametrize("lease_s", [0, -1, 1e9])
def test_an_impossible_lease_is_refused(upstream: Any, proxy: Any, lease_s: float) -> None:
    """An invalid lease is refused, and no toxic is added."""
    with pytest.raises(ProxyError, match=r"Expected `float` (>|<=) .* at `\$.lease_s`"):
        proxy.add_toxic(upstream.name, "latency", {}, lease_s=lease_s)
    assert proxy.proxies()[upstream.name].toxics == []


@pytest.mark.linux("127.0.0.2")
def test_a_toxic_can_be_limited_to_a_source(upstream: Any, proxy: Any) -> None:
    """A toxic that is limited to a source leaves other sources untouched."""
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0}, source="127.0.0.2/32")
    got = {}
    for source in ("127.0.0.1", "127.0.0.2"):
        with socket.create_connection(
            upstream.address, timeout=5, source_address=(source, 0)
        ) as client:
            server, _ = upstream.listener.accept()
            with server:
                client.sendall(b"@")
                got[source] = server.recv(1)
    assert got == {"127.0.0.1": b"@", "127.0.0.2": b"A"}


def test_a_flip_can_be_aimed_at_content_in_any_protocol(upstream: Any, proxy: Any) -> None:
    """Only whole numbers count, over all connections, and only one place changes."""
    aim = {"find": base64.b64encode(b"19.99").decode(), "ordinal": 1, "bit": 1}
    proxy.add_toxic(upstream.name, "bitflip", aim)
    got = []
    for text in (b"\x00119.99 19.995 9.19.99;19.99;", b"<19.99> 19.99"):
        client, server = upstream.connect()
        client.sendall(text)
        got.append(server.recv(100))
    assert got == [b"\x00119.99 19.995 9.19.99;19.99;", b"<39.99> 19.99"]
    (receipt,) = proxy.receipts(upstream.name)
    assert (receipt.offset, receipt.before, receipt.after) == (1, ord("1"), ord("3"))


@pytest.mark.parametrize(
    "aim", [{"bit": 40}, {"bit": 0, "offset": 3}, {}, {"bit": 0, "field": "body"}]
)
def test_a_flip_by_content_needs_a_bit_of_it_and_nothing_else(
    upstream: Any, proxy: Any, aim: dict[str, Any]
) -> None:
    """A flip by content is refused unless it names a bit of the content and no other aim."""
    with pytest.raises(ProxyError, match="content|find"):
        proxy.add_toxic(upstream.name, "bitflip", {"find": "MTkuOTk=", **aim})


def test_a_source_is_known_by_its_ipv4_address_on_a_listener_for_both_kinds(
    upstream: Any, proxy: Any
) -> None:
    """An IPv4 source matches on a dual-stack listener,
    where the kernel reports it as ::ffff:127.0.0.1.
    """
    body = [
        {
            "name": "both",
            "listen": "[::]:0",
            "upstream": "{}:{}".format(*upstream.listener.getsockname()),
        }
    ]
    made = requests.post(url(proxy, "/populate"), json=body, timeout=5).json()["proxies"][0]
    proxy.add_toxic("both", "bitflip", {"offset": 0, "bit": 0}, source="127.0.0.1/32")
    with socket.create_connection(
        ("127.0.0.1", int(made["listen"].rpartition(":")[2])), timeout=5
    ) as client:
        server, _ = upstream.listener.accept()
        with server:
            client.sendall(b"@")
            assert server.recv(1) == b"A"
    proxy.delete("both")


def test_a_toxic_can_be_limited_to_connections(upstream: Any, proxy: Any) -> None:
    """`connections` counts only the connections that were opened after the toxic was added."""
    before = upstream.connect()
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0}, connections=[1])
    pairs = [before, upstream.connect(), upstream.connect()]
    for client, _ in pairs:
        client.sendall(b"@")
    assert [server.recv(1) for _, server in pairs] == [b"@", b"@", b"A"]


def test_toxics_of_a_group_count_together(upstream: Any, socket_link: Any, proxy: Any) -> None:
    """A toxic that joins a group counts on from the others, on whatever proxy they are.

    A new group begins at 0.
    """
    aim = {
        "wire": "framed",
        "message": "frame",
        "field": "payload",
        "bit": 0,
        "ordinal": 1,
        "group": "both",
    }

    def send(link: Any) -> bytes:
        client, server = link.connect()
        client.sendall(b"\0\0\0\1@")
        return server.recv(5, socket.MSG_WAITALL)[4:]

    for _ in range(2):
        proxy.add_toxic(upstream.name, "bitflip", aim)
        assert send(upstream) == b"@"
        proxy.add_toxic(socket_link.name, "bitflip", aim)
        assert (send(socket_link), send(upstream)) == (b"A", b"@")
        for link in (upstream, socket_link):
            proxy.remove_toxic(link.name, "bitflip_upstream")


def test_events_say_what_happened_and_can_be_read_on(upstream: Any, proxy: Any) -> None:
    """Events report once each what a toxic did and could not do,
    and can be read from a given number on.
    """
    start = len(events(proxy)) and events(proxy)[-1]["seq"] + 1
    aim = {"wire": "http1", "message": "request"}
    proxy.add_toxic(upstream.name, "bitflip", {**aim, "field": "body", "bit": 0, "count": 2})
    client, server = upstream.connect()
    client.sendall(
        b"GET / HTTP/1.1\r\n\r\nPUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\n@rubbish\r\n\r\n"
    )
    until(lambda: server.recv(100).endswith(b"rubbish\r\n\r\n"))
    found = events(proxy, since=start)
    assert [event["event"] for event in found] == ["added", "missed", "lost", "applied"]
    assert found[1]["reason"] == "request 0: request has no field body"
    assert found[2]["reason"].startswith("http1: ")
    assert found[3]["receipt"] == proxy.receipts(upstream.name)[0].seq
    assert [event["seq"] for event in found] == list(range(start, start + 4))


def test_events_can_be_followed(upstream: Any, proxy: Any) -> None:
    """A follower receives each event when it happens."""
    start = events(proxy)[-1]["seq"] + 1 if events(proxy) else 0
    query = {"since": start, "follow": "true"}
    with requests.get(url(proxy, "/events"), params=query, stream=True, timeout=5) as stream:
        lines = stream.iter_lines(chunk_size=1)
        for name in ("one", "two"):
            proxy.add_toxic(upstream.name, "latency", {}, name=name)
            event = json.loads(next(lines))
            assert (event["event"], event["toxic"]) == ("added", name)


def test_receipts_by_query(upstream: Any, proxy: Any) -> None:
    """Receipts can be filtered by toxic, connection, sequence number and delivery."""
    for name, offset in (("a", 0), ("b", 1)):
        proxy.add_toxic(upstream.name, "bitflip", {"offset": offset, "bit": 0}, name=name)
    for _ in range(2):
        client, server = upstream.connect()
        client.sendall(b"@@")
        until(lambda s=server: s.recv(2, socket.MSG_PEEK) == b"AA")

    def found(**query: Any) -> list[tuple[str, int]]:
        rows = requests.get(
            url(proxy, "/receipts"), params={"proxy": upstream.name, **query}, timeout=5
        ).json()
        return [(row["toxic"], row["connection"]) for row in rows]

    assert found() == [("a", 0), ("b", 0), ("a", 1), ("b", 1)]
    assert found(toxic="b") == [("b", 0), ("b", 1)]
    assert found(connection=1) == [("a", 1), ("b", 1)]
    assert found(since=proxy.receipts(upstream.name)[3].seq) == [("b", 1)]
    until(lambda: len(found(delivered="true")) == 4)
    assert (
        requests.get(url(proxy, "/receipts"), params={"since": "x"}, timeout=5).status_code == 400
    )


def test_removing_a_toxic_tells_what_passed_until_then(upstream: Any, proxy: Any) -> None:
    """One call removes a toxic and returns the bytes as they were sent,
    with the delivered receipt.
    """
    client, server = upstream.connect()
    for stream in ("upstream", "downstream"):
        proxy.add_toxic(upstream.name, "observe", {}, stream=stream)
    start = proxy.traffic()
    proxy.add_toxic(upstream.name, "bitflip", {"offset": 0, "bit": 0}, name="flip")
    client.sendall(b"@")
    assert server.recv(1) == b"A"
    server.sendall(b"answer")
    assert client.recv(6) == b"answer"
    passed = proxy.traffic(
        len(start.passages),
        1 + max((one.seq for one in start.receipts), default=-1),
        remove=(upstream.name, "flip"),
    )
    assert [passage.data for passage in passed.passages] == [b"@", b"answer"]
    (receipt,) = passed.receipts
    assert receipt.toxic == "flip"
    assert receipt.delivered is not None
    client.sendall(b"@")
    assert server.recv(1) == b"@"


def test_thousands_of_receipts_are_one_array(upstream: Any, proxy: Any) -> None:
    """Many receipts are returned as one array, however many chunks they are encoded in."""
    aim = {"wire": "framed", "message": "frame", "field": "payload", "bit": 0, "rate": 1.0}
    proxy.add_toxic(upstream.name, "bitflip", aim)
    client, server = upstream.connect()
    client.sendall(b"\0\0\0\1@" * 1500)
    got = b""
    while len(got) < 7500:
        got += server.recv(65_536)
    assert got == b"\0\0\0\1A" * 1500
    assert [receipt.ordinal for receipt in proxy.receipts(upstream.name)] == list(range(1500))


def test_a_toxic_of_create_acts_on_the_first_byte(proxy: Any) -> None:
    """No connection slips through between two calls."""
    with socket.create_server(("127.0.0.1", 0)) as far:
        toxics = [
            {
                "type": "bitflip",
                "stream": "upstream",
                "attributes": {"connection": 0, "offset": 0, "bit": 0},
            }
        ]
        body = {"name": "armed", "upstream": f"127.0.0.1:{far.getsockname()[1]}", "toxics": toxics}
        listen = requests.post(url(proxy, "/proxies"), json=body, timeout=5).json()["listen"]
        host, _, port = listen.rpartition(":")
        with (
            socket.create_connection((host, int(port)), timeout=5) as client,
            far.accept()[0] as server,
        ):
            client.sendall(b"@")
            assert server.recv(1) == b"A"
    proxy.delete("armed")


@pytest.mark.parametrize(
    ("kind", "attributes"),
    [
        ("slicer", {"average_size": 0, "size_variation": 0}),
        ("slicer", {"average_size": 5, "size_variation": 500}),
        ("slicer", {"average_size": -5, "size_variation": -5, "delay": -1}),
        ("bandwidth", {"rate": -1}),
        ("latency", {"latency": -100, "jitter": -5}),
        ("limit_data", {"bytes": -1}),
        ("timeout", {"timeout": -1}),
    ],
)
def test_what_crashes_toxiproxy_is_clamped(
    upstream: Any, proxy: Any, kind: str, attributes: Any
) -> None:
    """Out-of-range numbers that crash Toxiproxy are clamped, and the server keeps running."""
    proxy.add_toxic(upstream.name, kind, attributes)
    client, server = upstream.connect()
    data = b"0123456789" * 100
    client.sendall(data)
    if kind in ("slicer", "latency"):
        got = b""
        while len(got) < len(data) and (piece := server.recv(len(data))):
            got += piece
        assert got == data
    else:
        proxy.proxies()  # the proxy reads what has come before it answers
        server.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            assert server.recv(len(data)) == b""
    assert proxy.version() == "2.12.0"


def test_a_stuck_peer_blocks_nothing(upstream: Any, proxy: Any) -> None:
    """A receiver that does not read blocks neither the removal of a toxic nor other connections."""
    proxy.add_toxic(upstream.name, "bandwidth", {"rate": 1_000_000})
    client, server = upstream.connect()
    client.settimeout(0.2)
    with pytest.raises(TimeoutError):
        client.sendall(bytes(50_000_000))
    proxy.remove_toxic(
        upstream.name, "bandwidth_upstream"
    )  # raises when there is no answer in time
    other, far = upstream.connect()
    other.sendall(b"on")
    assert far.recv(2) == b"on"
    server.close()


def test_the_api_survives_malformed_requests(proxy: Any) -> None:
    """Malformed requests are rejected, and the next call is answered."""
    for rubbish in (
        b"\0\1\2\3\r\n\r\n",
        b"GET / HTTP/9.9\r\n\r\n",
        b"POST /proxies HTTP/1.1\r\nContent-Length: x\r\n\r\n",
    ):
        with socket.create_connection((proxy.host, proxy.port), timeout=5) as sock:
            sock.sendall(rubbish)
            assert b" 400 " in sock.recv(4096)
    deep = "[" * 100_000
    assert requests.post(url(proxy, "/populate"), data=deep, timeout=5).status_code == 400
    huge = "x" * 5_000_000
    assert requests.post(url(proxy, "/proxies"), data=huge, timeout=5).status_code == 413
    assert proxy.version() == "2.12.0"


def test_slow_requests_wait_alone(proxy: Any) -> None:
    """Many clients that never finish their request do not delay one that does."""
    slow = [socket.create_connection((proxy.host, proxy.port)) for _ in range(100)]
    for sock in slow:
        sock.sendall(b"POST /proxies HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{")
    assert proxy.version() == "2.12.0"  # raises when there is no answer in time
    for sock in slow:
        sock.close()


def test_many_calls_at_once_are_all_answered(upstream: Any, proxy: Any) -> None:
    """Hundreds of concurrent calls are answered while data keeps flowing."""

    def status() -> int:
        with contextlib.closing(
            http.client.HTTPConnection(proxy.host, proxy.port, timeout=30)
        ) as connection:
            connection.request("GET", "/proxies")
            with connection.getresponse() as response:
                response.read()
                return response.status

    client, server = upstream.connect()
    with ThreadPoolExecutor(16) as pool:
        calls = [pool.submit(status) for _ in range(300)]
        passed = 0
        while not all(call.done() for call in calls):
            client.sendall(b"x")
            assert server.recv(1) == b"x"
            passed += 1
    assert {call.result() for call in calls} == {200}
    assert passed > 1  # one alone has waited for every call


def served(address: tuple[str, int], far: socket.socket) -> bool:
    """Whether a new connection gets through to `far`."""
    far.settimeout(0.2)
    with socket.create_connection(address, timeout=5) as client, contextlib.suppress(OSError):
        client.sendall(b"again")
        while True:
            with far.accept()[0] as server:
                server.settimeout(0.2)
                if server.recv(5) == b"again":
                    return True
    return False


@pytest.mark.linux("prlimit")
def test_a_full_descriptor_table_is_an_event_and_passes(start_proxy: Any) -> None:
    """Connections beyond it end at once, the API still answers,
    and when others end, new ones are served.
    """
    proxy = start_proxy()
    far = socket.create_server(("127.0.0.1", 0), backlog=200)
    address = proxy.populate([("a:b", "127.0.0.1:0", f"127.0.0.1:{far.getsockname()[1]}")])["a:b"]
    used = len(list(Path(f"/proc/{proxy.process.pid}/fd").iterdir()))
    resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE, (used + 80, used + 80))
    clients = [socket.create_connection(address, timeout=5) for _ in range(60)]
    until(lambda: any(event["event"] == "full" for event in events(proxy)))
    cpu = sum(map(float, Path(f"/proc/{proxy.process.pid}/stat").read_text().split()[13:15]))
    threading.Event().wait(0.3)
    assert (
        sum(map(float, Path(f"/proc/{proxy.process.pid}/stat").read_text().split()[13:15])) - cpu
        < 15
    )
    for client in clients:
        client.close()
    until(lambda: served(address, far))
    far.close()
    proxy.stop()


def test_sigterm_ends_an_idle_proxy_whichever_thread_gets_it(start_proxy: Any) -> None:
    """Linux prefers the thread whose id was named.

    That does not interrupt the wait of the main thread.
    """
    process = start_proxy().process
    until(lambda: psutil.Process(process.pid).status() == psutil.STATUS_SLEEPING)
    os.kill(
        max({thread.id for thread in psutil.Process(process.pid).threads()} - {process.pid}),
        signal.SIGTERM,
    )
    assert process.wait(10) == 0


def test_sigterm_lets_bytes_arrive_and_exits_clean(start_proxy: Any) -> None:
    """What is under way is delivered, then the process ends with 0."""
    proxy = start_proxy()
    with socket.create_server(("127.0.0.1", 0)) as far:
        address = proxy.populate([("a:b", "127.0.0.1:0", f"127.0.0.1:{far.getsockname()[1]}")])[
            "a:b"
        ]
        proxy.add_toxic("a:b", "latency", {"latency": 300})
        with socket.create_connection(address, timeout=5) as client, far.accept()[0] as server:
            client.sendall(b"late")
            until(lambda: b"} 4.0\n" in requests.get(url(proxy, "/metrics"), timeout=5).content)
            proxy.process.send_signal(signal.SIGTERM)
            assert server.recv(10) == b"late"
            assert server.recv(10) == b""
    assert proxy.process.wait(10) == 0


def test_a_killed_proxy_leaves_nothing_in_the_way(start_proxy: Any) -> None:
    """The ports of a killed proxy can be reused at once."""
    first = start_proxy()
    with socket.create_server(("127.0.0.1", 0)) as far:
        address = first.populate([("a:b", "127.0.0.1:0", f"127.0.0.1:{far.getsockname()[1]}")])[
            "a:b"
        ]
        # What remains of an open connection also keeps the system
        # from giving the port to another test.
        with socket.create_connection(address, timeout=5), far.accept()[0]:
            first.process.kill()
            first.process.wait()
    second = start_proxy("--port", str(first.port))
    assert second.port == first.port
    listen = f"{address[0]}:{address[1]}"
    assert second.populate([("a:b", listen, "127.0.0.1:9")])["a:b"] == address


@pytest.fixture
def refusal(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> Callable[..., str]:
    """Run the proxy's command in this process.

    Return the one line with which it refuses to start.
    """
    monkeypatch.setattr(
        sys, "setswitchinterval", lambda _: None
    )  # the settings of this process stay as they are
    monkeypatch.setattr(resource, "setrlimit", lambda *_: None)
    monkeypatch.setattr(logging.getLogger(), "handlers", [])
    monkeypatch.setattr(Api, "start", lambda _: pytest.fail("the proxy has started"))

    def run(*options: str) -> str:
        monkeypatch.setattr(sys, "argv", ["proxy", *options])
        assert main() == 2
        errors = capfd.readouterr().err
        assert errors.count("\n") == 1
        return errors

    return run


def test_a_taken_port_is_one_line(proxy: Any, refusal: Any) -> None:
    """A port that is in use gives one error line with the reason and advice, and exit code 2."""
    expected = (
        f"the proxy's API cannot listen on 127.0.0.1:{proxy.port}: address already in use; "
        "choose another"
    )
    assert refusal("--port", str(proxy.port)).startswith(expected)


@pytest.mark.slow
def test_a_wire_is_given_by_hand(
    start_proxy: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`--wire MODULE:ATTRIBUTE` loads a wire that toxics can use by its name."""
    text = (
        "from straybit_faults.wires.framed import *\n"
        'WIRE = Framed("mine", Frames(parts=(Part("all"),)))\n'
    )
    (tmp_path / "my_wire.py").write_text(text)
    before = os.environ.get("PYTHONPATH")
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(filter(None, (str(tmp_path), before))))
    proxy = start_proxy("--wire", "my_wire:WIRE")
    proxy.populate([("a:b", "127.0.0.1:0", "127.0.0.1:9")])
    aim = {"wire": "mine", "message": "frame", "field": "all", "bit": 0}
    assert proxy.add_toxic("a:b", "bitflip", aim).attributes["wire"] == "mine"
    command = [
        sys.executable,
        "-m",
        "straybit_faults.proxy",
        "--port",
        "0",
        "--wire",
        "my_wire:NOTHING",
    ]
    result = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
    assert (result.returncode, result.stderr.count("\n")) == (2, 1)
    assert "wire 'my_wire:NOTHING' cannot be loaded" in result.stderr


@pytest.mark.parametrize("where", ["no_such_module:WIRE", "straybit_faults.wires.framed"])
def test_a_wire_that_cannot_be_loaded_is_one_line(refusal: Any, where: str) -> None:
    """A missing module, or a module without an attribute, gives one error line and exit code 2."""
    assert f"wire '{where}' cannot be loaded" in refusal("--port", "0", "--wire", where)


@pytest.mark.parametrize(
    "text", ["", "{}", '[{"name": "x"}]', '[{"name": "x", "upstream": "nonsense"}]']
)
def test_a_bad_configuration_is_one_line(refusal: Any, tmp_path: Path, text: str) -> None:
    """A bad configuration gives one error line and exit code 2."""
    config = tmp_path / "proxies.json"
    config.write_text(text)
    assert str(config) in refusal("--port", "0", "--config", str(config))


def hits(proxy: ProxyServer) -> list[bool]:
    """Which of 16 connections a toxic of toxicity 0.5 acts on."""
    with socket.create_server(("127.0.0.1", 0)) as far:
        address = proxy.populate([("a:b", "127.0.0.1:0", f"127.0.0.1:{far.getsockname()[1]}")])[
            "a:b"
        ]
        proxy.add_toxic("a:b", "bitflip", {"offset": 0, "bit": 0}, toxicity=0.5)
        found = []
        for _ in range(16):
            with socket.create_connection(address, timeout=5) as client, far.accept()[0] as server:
                client.sendall(b"@")
                found.append(server.recv(1) == b"A")
    proxy.delete("a:b")
    return found


def test_the_seed_decides_toxicity(local_proxy: Any, proxy: Any) -> None:
    """The same seed selects the same connections, another seed selects others,
    and about half are selected.
    """
    one = hits(proxy)  # it was started with --seed 5
    same, other = hits(local_proxy(seed=5)), hits(local_proxy())
    assert one == same
    assert one != other
    assert 2 < sum(one) < 14


def test_two_servers_are_told_apart(proxy: Any, local_proxy: Any) -> None:
    """Each client keeps its own server address."""
    other = local_proxy()
    other.populate([("only:here", "127.0.0.1:0", "127.0.0.1:9")])
    assert "only:here" in other.proxies()
    assert "only:here" not in proxy.proxies()


def test_a_silent_server_is_an_error(dead_port: int) -> None:
    """Calling a server that is not running raises an error that says so."""
    with pytest.raises(ProxyError, match="is it running"):
        ProxyServer("127.0.0.1", dead_port).version()


def test_the_environments_proxy_is_passed_by_on_loopback_alone(
    proxy: Any, dead_http_proxy: int
) -> None:
    """HTTP_PROXY is ignored for a server on this machine, and still used for other servers."""
    assert proxy.version() == "2.12.0"
    with pytest.raises(
        ProxyError, match=rf"HTTPConnectionPool\(host='127.0.0.1', port={dead_http_proxy}\)"
    ):
        ProxyServer("toxiproxy.invalid", 8474).version()


# -- what it prints --------------------------------------------------------------------------------


def test_it_prints_where_it_listens_and_what_it_does(start_proxy: Any, tmp_path: Path) -> None:
    """The proxy creates and prints the listeners of --config.

    --verbose adds connections and flips, escaped.
    """
    with socket.create_server(("127.0.0.1", 0)) as far:
        flip = {"wire": "resp", "message": "command", "field": "arg2", "bit": 0}
        toxics = [{"type": "bitflip", "stream": "upstream", "attributes": flip}]
        upstream = f"127.0.0.1:{far.getsockname()[1]}"
        config = tmp_path / "proxies.json"
        body = {
            "name": "app:redis",
            "listen": "127.0.0.1:0",
            "upstream": upstream,
            "toxics": toxics,
        }
        config.write_text(json.dumps([body]))
        proxy = start_proxy("--config", str(config), "--verbose")
        made = proxy.proxies()["app:redis"]
        assert (made.enabled, made.upstream, made.toxics[0].attributes["field"]) == (
            True,
            upstream,
            "arg2",
        )
        listen = made.listen
        assert proxy.lines.readline() == f"app:redis: {listen} -> {upstream}\n"
        host, _, port = listen.rpartition(":")
        with (
            socket.create_connection((host, int(port)), timeout=5) as client,
            far.accept()[0] as server,
        ):
            assert (
                proxy.lines.readline() == "app:redis: connected on connection 0: from 127.0.0.1\n"
            )
            client.sendall(b"SET \x1b[2J @\r\n")
            assert server.recv(100) == b"SET \x1b[2J A\r\n"
            expected = "applied on connection 0: command SET \\x1b[2J, arg2, byte 9 0x40 -> 0x41"
            assert proxy.lines.readline() == f"app:redis: bitflip_upstream {expected}\n"


def test_unread_output_blocks_nothing(start_proxy: Any) -> None:
    """A full output pipe blocks neither the API nor shutdown."""
    proxy = start_proxy("--verbose")
    proxy.populate([("a:b", "127.0.0.1:0", "127.0.0.1:9")])
    for number in range(3):
        proxy.add_toxic("a:b", "latency", {}, name=f"{number}" * 60_000)
    assert proxy.version() == "2.12.0"
    proxy.process.send_signal(signal.SIGTERM)
    assert proxy.process.wait(10) == 0


# -- who may call ----------------------------------------------------------------------------------


def test_only_known_names_reach_the_api(proxy: Any) -> None:
    """Only known host names reach the API, which stops web pages that use DNS rebinding."""

    def status(host: str) -> int:
        return requests.get(url(proxy, "/version"), headers={"Host": host}, timeout=5).status_code

    allowed = (
        "localhost",
        "localhost:8474",
        "127.0.0.1",
        "10.0.0.3:1",
        "[::1]:8474",
        "proxy.example",  # it was started with --allow-host Proxy.example
        "toxiproxy:8474",
    )
    assert {host: status(host) for host in allowed} == dict.fromkeys(allowed, 200)
    refused = (
        "evil.example",
        "evil.example:8474",
        "127.0.0.1.evil.example",
        "[::",
        "x@y",
        "proxy.evil.example",
        "ai.",
    )
    assert {host: status(host) for host in refused} == dict.fromkeys(refused, 403)
    answer = requests.get(url(proxy, "/version"), headers={"Host": "a.b"}, timeout=5).text
    assert (
        answer == "host 'a.b' is not allowed: start the proxy with --allow-host a.b to allow it\n"
    )


def test_impossible_queries_are_the_clients_mistake(proxy: Any) -> None:
    """Huge numbers and misspelt parameters,
    which would otherwise return everything, give status 400.
    """
    for query in ({"since": "9" * 5000}, {"since": "9" * 30}, {"since": "-1"}, {"sinc": "1"}):
        for path in ("/events", "/receipts", "/traffic"):
            assert requests.get(url(proxy, path), params=query, timeout=5).status_code == 400


@pytest.mark.slow
@pytest.mark.linux("prlimit")
def test_running_out_of_descriptors_passes(start_proxy: Any) -> None:
    """The API recovers when the clients that used up all descriptors disconnect,
    even if stderr is not read.
    """
    proxy = start_proxy()
    used = len(list(Path(f"/proc/{proxy.process.pid}/fd").iterdir()))
    resource.prlimit(proxy.process.pid, resource.RLIMIT_NOFILE, (used + 20, used + 20))
    clients = [socket.create_connection((proxy.host, proxy.port), timeout=5) for _ in range(100)]
    until(lambda: len(list(Path(f"/proc/{proxy.process.pid}/fd").iterdir())) == used + 20)
    for client in clients:
        client.close()
    until(lambda: any(event["event"] == "full" for event in events(proxy)))
    assert proxy.stop() == ""
