"""Which servers a check touches: flipped writes can damage anything on them."""

import errno
import json
import socket
import threading
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from straybit.apps.scan.pytest.network import RedirectedNetwork
from straybit.engine.capture import allowlist as safety
from straybit.engine.capture import link_names as names
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.capture.link_names import (
    FIRST_EPHEMERAL_PORT,
    display_name,
    is_down,
    is_gone,
    is_open,
    link_names,
)
from straybit.engine.capture.proxy_links import ProxyProcess


@pytest.fixture
def listening():
    """Opens a server on the first of `ports` that is free, by default on a random port."""
    servers = []

    def _listening(ports=(0,)):
        for port in ports:
            with suppress(OSError):
                servers.append(socket.create_server(("127.0.0.1", port)))
                return servers[-1]
        pytest.fail("no port is free")

    yield _listening
    for server in servers:
        server.close()


@pytest.fixture
def refusing():
    """A socket that is bound and does not listen."""
    with socket.socket() as refusing:
        refusing.setsockopt(
            socket.SOL_SOCKET, socket.SO_REUSEADDR, 1
        )  # or it would count as a server
        refusing.bind(("127.0.0.1", 0))
        yield refusing


@pytest.fixture(scope="module")
def proxy():
    """One proxy process for all tests, which they cannot stop."""
    with closing(ProxyProcess()) as process:
        yield SimpleNamespace(address=process.address, token="", close=lambda: None)


@pytest.fixture
def network(proxy, monkeypatch):
    """All connections of this process lead through it. It has no links at first."""
    monkeypatch.setattr("straybit.apps.scan.pytest.network.ProxyProcess", lambda **_: proxy)
    with closing(RedirectedNetwork(HostAllowlist())) as network:
        yield network
    for link in network.links.server.proxies():
        network.links.server.delete(link)


def connect(server):
    """Connect as any client does; answers the port that was really connected to."""
    with socket.create_connection(server.getsockname(), timeout=5) as client:
        return client.getpeername()[1]


def test_only_this_machine_its_own_containers_and_named_hosts_are_allowed(monkeypatch):
    """An address of the same network is somebody else's database."""
    monkeypatch.setattr(safety, "_containers", lambda since: {"172.17.0.2"})
    permit = HostAllowlist(["10.0.0.7"])
    assert all(
        map(permit.allows, ["127.0.0.1", "127.0.0.2", "::1", "localhost", "172.17.0.2", "10.0.0.7"])
    )
    assert not any(map(permit.allows, ["10.0.0.8", "172.17.0.3", "192.168.1.1"]))


@pytest.fixture
def engine(monkeypatch):
    """A container engine's API, with two containers:
    one that runs since yesterday, and one that starts now.
    """
    now = datetime.now(UTC)
    started = {"172.17.0.2": now - timedelta(days=1), "172.17.0.3": now + timedelta(seconds=1)}

    class Api(BaseHTTPRequestHandler):
        def do_GET(self):
            *_, name, last = self.path.partition("?")[0].split("/")
            answers = {
                "version": {"ApiVersion": "1.45"},
                "json": {
                    "Id": name,
                    "State": {
                        "StartedAt": f"{started.get(name, now):%Y-%m-%dT%H:%M:%S.123456789Z}"
                    },
                    "NetworkSettings": {"Networks": {"bridge": {"IPAddress": name}}},
                },
            }
            body = json.dumps(
                [{"Id": address} for address in started] if name == "containers" else answers[last]
            )
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        monkeypatch.setenv("DOCKER_HOST", f"tcp://127.0.0.1:{server.server_port}")
        yield
        server.shutdown()


def test_containers_that_the_test_run_started_are_its_own(engine):
    """A container that ran before it belongs to somebody else."""
    permit = HostAllowlist()
    assert permit.allows("172.17.0.3")
    assert not permit.allows("172.17.0.2")


def test_tests_are_not_repeated_on_somebody_elses_server(network, listening):
    """Its connections are closed before the first repetition,
    and the report says how to allow it.
    """
    network.allowlist.allows = lambda _: False
    server = listening()
    with socket.create_connection(server.getsockname()) as client:
        network.forbid()
        assert client.recv(1) == b""
    assert list(network.forbidden) == [f"127.0.0.1:{server.getsockname()[1]}"]


def test_connections_lead_through_the_proxy(dead_port, network, listening):
    """Connections use the proxy without client configuration,
    and a port without a server still refuses them.
    """
    server = listening()
    assert connect(server) != server.getsockname()[1]
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", dead_port))


def test_a_repeated_test_reaches_only_servers_that_unharmed_runs_used(network, listening):
    """A repeated test can only reach known servers,
    so that a flipped address cannot lead to another.
    """
    ports = range(FIRST_EPHEMERAL_PORT - 1, 1023, -1)  # each of these has a link name of its own
    known, other = listening(ports), listening(ports)
    connect(known)
    network._in_child = True
    network.seal()
    connect(known)
    with pytest.raises(
        ConnectionRefusedError, match="straybit does not let a repeated test connect"
    ):
        connect(other)


def test_links_to_random_ports_have_the_same_name_in_every_run(network, listening):
    """When one server on a random port is gone, the next takes its link;
    two at a time have one each.
    """
    first, second = listening(), listening()
    connect(first)
    connect(second)
    first.close()
    third = listening()
    connect(third)
    links = network.links.server.proxies()
    assert sorted(links) == ["127.0.0.1:any", "127.0.0.1:any2"]
    assert links["127.0.0.1:any"].upstream.endswith(f":{third.getsockname()[1]}")
    assert next(link_names("127.0.0.1", 6379)) == "127.0.0.1:6379"
    assert is_open(*third.getsockname())


def test_a_server_on_another_machine_keeps_its_link_while_it_runs(refusing, monkeypatch):
    """Two containers on random ports of a remote engine do not share a link,
    which would lead to the wrong one.
    """
    monkeypatch.setattr(names, "is_loopback", lambda _: False)
    monkeypatch.setattr(names, "is_open", lambda *_: False)  # it only sees ports of this machine
    assert is_gone(*refusing.getsockname())
    refusing.listen()
    assert not is_gone(*refusing.getsockname())


def test_nothing_listens_on_an_address_that_this_machine_lacks(monkeypatch):
    """In a container without IPv6, a client's attempt at `::1` is not accepted by the proxy."""

    def bind(*_):
        raise OSError(errno.EADDRNOTAVAIL, "Cannot assign requested address")

    monkeypatch.setattr(socket.socket, "bind", bind)
    assert is_down("127.0.0.1", 6379)


def test_on_macos_a_server_on_all_addresses_is_not_down(monkeypatch):
    """There only the very same address is in use. The server's traffic would bypass the proxy."""

    def bind(_, address):
        if address == ("0.0.0.0", 6379):
            raise OSError(errno.EADDRINUSE, "Address already in use")

    monkeypatch.setattr(socket.socket, "bind", bind)
    monkeypatch.setattr(names, "sys", SimpleNamespace(platform="darwin"))
    assert not is_down("127.0.0.1", 6379)
    assert is_down("127.0.0.1", 6380)


def test_people_read_what_a_random_port_is():
    """A random port is displayed as such; `any` appears only in flip ids, which must be stable."""
    assert [*map(display_name, ["127.0.0.1:6379", "127.0.0.1:any", "db:any2"])] == [
        "127.0.0.1:6379",
        "127.0.0.1 (random port)",
        "db (random port 2)",
    ]
