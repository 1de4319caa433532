"""A published port keeps its first address when the engine moves it."""

import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest

from straybit.backends.containers import forwarder
from straybit.backends.containers.bindings import outer_ports
from straybit.backends.containers.details import parse_details
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.ports import PortKeeper
from straybit.backends.containers.route import PortRoute

HOST = "127.0.0.1"


def details_with(port, *, name="80/tcp", host=HOST, requested=""):
    """A container that publishes one port, or has exited if `port` is None."""
    reply = {
        "Name": "/shop-web-1",
        "State": {"Running": port is not None},
        "HostConfig": {"PortBindings": {name: [{"HostIp": host, "HostPort": requested}]}},
        "NetworkSettings": {"Ports": {name: [{"HostIp": host, "HostPort": str(port)}]}},
    }
    return parse_details(reply)


class Web:
    """A container that listens on a new port after each start."""

    def __init__(self):
        self.listen()
        self.said = []
        self.keeper = PortKeeper(
            "web", lambda: details_with(self.port), self.said.append, PortRoute()
        )
        self.first = self.keeper.address(80)

    def listen(self, port=0):
        self.listener = socket.create_server((HOST, port))
        self.port = self.listener.getsockname()[1]

    def stop(self):
        self.listener.close()
        self.port = None
        self.keeper.update()

    def restart(self, port=0):
        self.stop()
        self.listen(port)
        self.keeper.update()

    @contextmanager
    def connection(self):
        with socket.create_connection(self.first, 10) as client, self.listener.accept()[0] as peer:
            yield client, peer

    def close(self):
        self.keeper.close()
        self.listener.close()


@pytest.fixture
def web():
    """A container whose port has moved once."""
    with closing(Web()) as web:
        web.restart()
        yield web


def read_all(end):
    return b"".join(iter(lambda: end.recv(65536), b""))


def test_the_first_address_follows_every_move(web):
    """A large request arrives whole, the reply passes a half-close, and the user is told once."""
    web.restart()
    request = bytes(range(256)) * 20_000
    with web.connection() as (client, server), ThreadPoolExecutor() as pool:
        received = pool.submit(read_all, server)
        client.sendall(request)
        client.shutdown(socket.SHUT_WR)
        assert received.result() == request
        server.sendall(b"done")
        server.close()
        assert read_all(client) == b"done"
    (line,) = web.said
    assert "`docker port shop-web-1`" in line


def test_a_stopped_container_looks_down(web):
    """Connections end, and new ones are refused, but the port stays reserved."""
    with web.connection() as (client, _):
        web.stop()
        assert client.recv(1) == b""
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(web.first)
    if forwarder.CAN_RESERVE:
        with socket.socket() as other, pytest.raises(OSError, match="in use"):
            other.bind(web.first)


def test_a_reset_is_passed_on(web):
    """A reply that was cut off does not look complete."""
    with web.connection() as (client, server):
        client.sendall(b"?")
        server.recv(1)
        server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        server.close()
        with pytest.raises(ConnectionResetError):
            client.recv(1)


def test_the_engine_may_choose_the_first_port_again(web):
    """The reservation gives way."""
    web.restart(web.first[1])
    with web.connection() as (client, server):
        assert server.getpeername() == client.getsockname()


def test_a_port_that_another_program_took_is_an_error(web):
    """Clients would reach the wrong server."""
    web.stop()
    with socket.create_server(web.first), pytest.raises(EngineError, match="cannot keep the old"):
        web.restart()


def test_connections_are_limited(web, monkeypatch):
    """One too many is closed."""
    monkeypatch.setattr(forwarder, "MAX_CONNECTIONS", 1)
    with web.connection(), socket.create_connection(web.first, 10) as second:
        assert second.recv(1) == b""


@pytest.mark.parametrize(
    ("requested", "is_fixed"), [("8000", True), ("", False), ("0", False), ("8000-8009", False)]
)
def test_only_a_single_requested_port_is_fixed(requested, is_fixed):
    """A port on all addresses is reached through loopback."""
    (binding,) = outer_ports(details_with(8000, host="0.0.0.0", requested=requested))
    assert (binding.is_fixed, binding.host) == (is_fixed, HOST)


def test_udp_and_ports_of_another_machine_cannot_be_kept():
    """A port of another machine is recognised by being free on this one."""
    with socket.create_server((HOST, 0)) as server:
        port = server.getsockname()[1]
        local = PortKeeper("web", lambda: details_with(port), print, PortRoute())
        udp = PortKeeper("web", lambda: details_with(port, name="80/udp"), print, PortRoute())
    remote = PortKeeper("web", lambda: details_with(port), print, PortRoute())
    assert [len(keeper.lost_by_restart()) for keeper in (local, udp, remote)] == [0, 1, 1]
    with pytest.raises(EngineError, match="does not publish its port 80"):
        udp.address(80)
    with pytest.raises(EngineError, match="no lasting address"):
        remote.address(80)


def test_a_container_that_has_exited_is_not_told_to_publish_its_port():
    """It has asked for the port, but exited before anyone saw the address."""
    keeper = PortKeeper("web", lambda: details_with(None), print, PortRoute())
    with pytest.raises(EngineError, match=r"^web is not running, so its port 80 has no address"):
        keeper.address(80)
