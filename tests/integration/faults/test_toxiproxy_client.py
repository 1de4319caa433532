"""The client of the real Toxiproxy, against servers with the same API;
tests/docker uses the real one.
"""

import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from toxiproxy import Toxiproxy
from toxiproxy.api import APIConsumer

from straybit.backends.containers.toxiproxy_client import ToxiproxyServer
from straybit_faults.client import ProxyError, ToxicInfo

UPSTREAM = "127.0.0.1:9"
"""No test connects through a proxy, so nothing is ever sent there."""


@pytest.fixture
def connect(local_proxy):
    """Start a server with one proxy called `link`, and return a client for it."""

    def start(link="a:b"):
        local = local_proxy()
        local.create(link, UPSTREAM)
        return ToxiproxyServer(local.host, local.port)

    return start


@contextmanager
def answering(status, body):
    """Run a server that gives this answer to every POST, and yield a client for it."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        yield ToxiproxyServer(*server.server_address)
        thread.join()


@contextmanager
def library_calls():
    """Collect the names of the functions of toxiproxy-python
    that this thread calls during the block.
    """
    names = set()

    def note(frame, event, _):
        if event == "call" and frame.f_globals.get("__package__") == "toxiproxy":
            names.add(frame.f_code.co_qualname)

    before = sys.getprofile()
    sys.setprofile(note)
    try:
        yield names
    finally:
        sys.setprofile(before)


@pytest.mark.parametrize(
    ("method", "arguments", "function"),
    [
        ("version", (), "APIConsumer.get"),
        ("proxies", (), "APIConsumer.get"),
        ("populate", ([("c:d", "127.0.0.1:0", UPSTREAM)],), "APIConsumer.post"),
        ("create", ("c:d", UPSTREAM), "Toxiproxy.create"),
        ("delete", ("a:b",), "Proxy.destroy"),
        ("enable", ("a:b", False), "Proxy.disable"),
        ("enable", ("a:b",), "Proxy.enable"),
        ("add_toxic", ("a:b", "timeout", {}), "Proxy.add_toxic"),
        ("remove_toxic", ("a:b", "slow"), "Proxy.destroy_toxic"),
        ("reset", (), "Toxiproxy.reset"),
    ],
)
def test_the_library_makes_the_call(connect, method, arguments, function):
    """Each method is carried out by toxiproxy-python."""
    server = connect()
    server.add_toxic("a:b", "latency", {}, name="slow")
    with library_calls() as called:
        getattr(server, method)(*arguments)
    assert function in called


def test_calls_take_effect_and_return_what_the_server_has(connect):
    """Toxics are added, changed and removed,
    and proxies disabled and deleted, also if their names need quoting.
    """
    link, name = "a b?:c", "slow #1"
    server = connect(link)
    added = server.add_toxic(
        link, "latency", {"latency": 5}, stream="downstream", name=name, toxicity=0.5
    )
    assert added == ToxicInfo(name, "latency", "downstream", 0.5, {"latency": 5, "jitter": 0})
    assert server.update_toxic(link, name, attributes={"jitter": 1}).attributes == {
        "latency": 5,
        "jitter": 1,
    }
    assert not server.enable(link, False).enabled
    assert server.doubts() == (f"proxy {link} has the toxic {name}", f"proxy {link} is off")
    server.remove_toxic(link, name)
    assert server.enable(link).enabled
    assert server.doubts() == ()
    server.delete(link)
    assert server.proxies() == {}


def test_a_proxy_is_created_with_its_toxics_or_not_at_all(connect):
    """`create` returns a listening proxy that has the toxics,
    and leaves nothing behind if one is refused.
    """
    server = connect()
    created = server.create("c:d", UPSTREAM, toxics=[{"type": "latency"}])
    assert created.enabled
    assert created.address[1] > 0
    assert [toxic.type for toxic in created.toxics] == ["latency"]
    with pytest.raises(ProxyError, match="invalid toxic type"):
        server.create("e:f", UPSTREAM, toxics=[{"type": "gremlin"}])
    with pytest.raises(ProxyError, match="already exists"):
        server.create("a:b", UPSTREAM)
    assert set(server.proxies()) == {"a:b", "c:d"}


def test_servers_stay_apart_in_threads(connect):
    """Two servers are used at the same time, and each call reaches its own."""
    servers = {link: connect(link) for link in ("one", "two")}

    def add(number):
        link = "one" if number % 2 else "two"
        servers[link].add_toxic(link, "latency", {}, name=f"t{number}")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(20)))
    assert {toxic.name for toxic in servers["one"].proxies()["one"].toxics} == {
        f"t{n}" for n in range(1, 20, 2)
    }
    assert {toxic.name for toxic in servers["two"].proxies()["two"].toxics} == {
        f"t{n}" for n in range(0, 20, 2)
    }


def test_a_user_keeps_the_library(connect, monkeypatch):
    """The address that a user gave the library is neither used nor changed."""
    theirs = connect("theirs")
    monkeypatch.setattr(APIConsumer, "host", theirs.host)
    monkeypatch.setattr(APIConsumer, "port", theirs.port)
    ours = connect("ours")
    ours.enable("ours", False)
    assert set(Toxiproxy().proxies()) == {"theirs"}
    Toxiproxy().reset()
    assert ours.doubts() == ("proxy ours is off",)


def test_a_refusal_gives_the_reason(connect):
    """The library's exceptions become ProxyError, with the server,
    the action and the reason as text.
    """
    server = connect()
    with pytest.raises(
        ProxyError, match=rf"^Toxiproxy at 127.0.0.1:{server.port}: disable x:y: proxy not found"
    ):
        server.enable("x:y", False)
    server.add_toxic("a:b", "latency", {})
    with pytest.raises(ProxyError, match="add the toxic latency to a:b: toxic already exists"):
        server.add_toxic("a:b", "latency", {})


@pytest.mark.parametrize(
    ("status", "body", "message"),
    [
        (500, b'{"error": "address already in use"}', "enable a:b: 500 address already in use"),
        (200, b"<html>", "does not match Toxiproxy's API"),
    ],
)
def test_a_failure_is_no_success(status, body, message):
    """An error that the library ignores, and an answer of another program, raise ProxyError."""
    with answering(status, body) as server, pytest.raises(ProxyError, match=message):
        server.enable("a:b")


def test_a_silent_server_times_out():
    """A server that accepts a connection and never answers does not block the caller."""
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        with pytest.raises(ProxyError, match="no answer within 0.05 s"):
            ToxiproxyServer(*silent.getsockname(), timeout_s=0.05).reset()


def test_a_missing_server_is_named(dead_port):
    """The error asks whether the server is running."""
    with pytest.raises(ProxyError, match="is it running"):
        ToxiproxyServer(port=dead_port).proxies()


def test_loopback_is_called_directly(connect, dead_http_proxy):
    """HTTP_PROXY does not apply to a Toxiproxy on this machine."""
    assert set(connect().proxies()) == {"a:b"}
