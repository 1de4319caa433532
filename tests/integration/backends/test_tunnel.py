"""The tunnel to an engine's ports, with its far end in a local process."""

import itertools
import random
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

import psutil
import pytest

from straybit.backends.clock import LIVE
from straybit.backends.containers import reach
from straybit.backends.containers import tunnel as tunnel_module
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.details import parse_details
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.multiplexer import reset
from straybit.backends.containers.ports import PortKeeper
from straybit.backends.containers.route import HOST
from straybit.backends.containers.tunnel import PortTunnel

TIMEOUT_S = 30


@pytest.fixture
def tunnel():
    with closing(PortTunnel([sys.executable])) as tunnel:
        yield tunnel


@pytest.fixture
def far_end(tunnel):
    return psutil.Process(tunnel._far_end.pid)


@pytest.fixture
def containers(tunnel):
    containers = Containers(None, "")
    containers.use_route(tunnel)
    return containers


@pytest.fixture
def listener():
    with socket.create_server((HOST, 0)) as listener:
        listener.settimeout(TIMEOUT_S)
        yield listener


@pytest.fixture
def port(listener):
    return listener.getsockname()[1]


@pytest.fixture
def connect(tunnel, listener, port):
    """Makes a connection through the tunnel, and gives both of its ends."""

    @contextmanager
    def connect():
        address = HOST, tunnel.open(HOST, port)
        with socket.create_connection(address, TIMEOUT_S) as client, listener.accept()[0] as server:
            server.settimeout(TIMEOUT_S)
            client.sendall(b"?")
            assert server.recv(1) == b"?"
            yield client, server

    return connect


def read_all(end):
    return b"".join(iter(lambda: end.recv(65536), b""))


def fill(end):
    """Send until nothing more is taken."""
    end.settimeout(0.2)
    with suppress(TimeoutError):
        for megabytes in itertools.count():
            assert megabytes < 200
            end.sendall(bytes(1_000_000))
    end.settimeout(TIMEOUT_S)


def assert_is_reset(port):
    with pytest.raises(ConnectionResetError):
        with socket.create_connection((HOST, port), TIMEOUT_S) as client:
            client.recv(1)


@pytest.mark.parametrize("direction", [1, -1])
def test_a_reply_passes_a_half_close(connect, direction):
    """A message of several windows arrives whole, and the other direction stays open."""
    message = random.Random(0).randbytes(5_000_000)
    with connect() as ends, ThreadPoolExecutor() as pool:
        sender, receiver = ends[::direction]
        received = pool.submit(read_all, receiver)
        sender.sendall(message)
        sender.shutdown(socket.SHUT_WR)
        assert received.result() == message
        receiver.sendall(b"done")
        receiver.close()
        assert read_all(sender) == b"done"


@pytest.mark.parametrize("direction", [1, -1])
def test_a_reset_is_passed_on(connect, direction):
    """A message that was cut off does not look complete."""
    with connect() as ends:
        sender, receiver = ends[::direction]
        sender.sendall(b"half")
        reset(sender)
        with pytest.raises(ConnectionResetError):
            read_all(receiver)


def test_an_upload_that_nobody_reads_delays_no_other(connect):
    """Its buffer is limited, and the server's early reply and reset still arrive."""
    with connect() as (client, server):
        fill(client)
        with connect():
            pass
        server.sendall(b"no")
        assert client.recv(2) == b"no"
        server.close()
        with pytest.raises(ConnectionResetError):
            client.recv(1)


def test_a_refusal_at_the_far_end_is_an_error(tunnel, listener, port):
    """It does not look like an empty reply, and the tunnel goes on."""
    local_port = tunnel.open(HOST, port)
    listener.close()
    assert_is_reset(local_port)
    assert not tunnel.failure


def test_a_dead_tunnel_is_reported_before_a_client_notices(connect, containers, far_end):
    """The host gets the blame, and old and new connections are reset."""
    with connect() as (client, _):
        _, local_port = client.getpeername()
        far_end.kill()
        with pytest.raises(ConnectionResetError):
            client.recv(1)
    assert "the tunnel to the engine's ports has ended" in containers.exits()[-1].host
    assert_is_reset(local_port)


def test_a_verdict_waits_for_a_tunnel_that_hangs(tunnel, containers, far_end, monkeypatch):
    """The list of exits is not returned until the tunnel is given up."""
    monkeypatch.setattr(tunnel_module, "MAX_SILENCE_S", 0.5)
    far_end.suspend()
    assert LIVE.wait_until(lambda: tunnel._silent_pings > 1, TIMEOUT_S)
    assert "did not answer within 0.5 s" in containers.exits()[-1].host


def test_a_stall_is_reported_and_survived(tunnel, containers, far_end, connect, monkeypatch):
    """A client may have timed out meanwhile."""
    monkeypatch.setattr(tunnel_module, "STALL_S", 0.2)
    far_end.suspend()
    assert LIVE.wait_until(lambda: tunnel._silent_pings > 2, TIMEOUT_S)
    far_end.resume()
    with connect():
        assert "stalled for" in containers.exits()[-1].host


def test_too_many_connections_are_the_fault_of_the_tunnel(connect, containers, monkeypatch):
    """The server is not blamed for the one that is reset."""
    monkeypatch.setattr(tunnel_module, "MAX_CONNECTIONS", 1)
    with connect() as (client, _):
        assert_is_reset(client.getpeername()[1])
    assert "more than 1 connections" in containers.exits()[-1].host


def test_a_far_end_that_cannot_start_is_quoted():
    """The error has the engine's reason."""
    with pytest.raises(EngineError, match="has ended: forbidden$"):
        PortTunnel(["sh", "-c", "echo forbidden >&2"])


def details_with(port, *, host=HOST, requested="", is_running=True):
    reply = {
        "Name": "/web",
        "State": {"Running": is_running},
        "HostConfig": {"PortBindings": {"80/tcp": [{"HostPort": str(requested)}]}},
        "NetworkSettings": {"Ports": {"80/tcp": [{"HostIp": host, "HostPort": str(port)}]}},
    }
    return parse_details(reply)


@pytest.mark.parametrize("is_fixed", [True, False])
def test_an_address_outlasts_a_restart(tunnel, listener, port, is_fixed):
    """It refuses connections meanwhile, and the user learns that the number was taken here."""
    requested = port if is_fixed else ""
    details = details_with(port, requested=requested)
    said = []
    with closing(PortKeeper("web", lambda: details, said.append, tunnel)) as keeper:
        address = keeper.address(80)
        assert f"localhost:{port} may reach another program" in said[0]
        details = details_with(port, requested=requested, is_running=False)
        keeper.update()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)
        details = details_with(port, requested=requested)
        keeper.update()
        with socket.create_connection(address), listener.accept()[0]:
            assert not keeper.lost_by_restart()


def test_a_public_port_of_another_machine_is_lost_by_a_restart(tunnel, port):
    """A test may call it by the name of that machine."""
    keeper = PortKeeper("web", lambda: details_with(port, host="0.0.0.0"), print, tunnel)
    assert keeper.lost_by_restart()


def test_the_probe_is_not_fooled_by_another_listener(listener, port):
    """Only the container's word counts, and the other program is sent nothing."""
    with ThreadPoolExecutor() as pool:
        answers = pool.submit(reach._answers, port, "word")
        with listener.accept()[0] as stranger:
            stranger.sendall(b"SSH-")
            assert not answers.result()
            assert stranger.recv(1) == b""


@pytest.mark.parametrize(
    ("python", "reason"),
    [([sys.executable], "does not answer"), (["sh", "-c", "echo forbidden >&2"], "forbidden")],
)
def test_a_port_that_no_route_reaches_is_an_error(python, reason, monkeypatch, port):
    """A listener that stays silent is no proof, and the error says why the tunnel did not help."""
    monkeypatch.setattr(reach, "open_tunnel", lambda _: PortTunnel(python))
    monkeypatch.setattr(reach, "READ_TIMEOUT_S", 0.01)
    monkeypatch.setattr(reach, "PROBE_TIMEOUT_S", 0.05)
    with pytest.raises(EngineError, match=f"cannot be reached .*{reason}.*; check the engine's"):
        reach._find_route("image", port, "word")
