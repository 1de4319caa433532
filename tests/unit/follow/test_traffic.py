"""`ComposeTraffic` waits for the links to become quiet, but only if they may not be."""

import socket
from contextlib import closing

import pytest

from straybit.capture.proxy_links import ProxyProcess
from straybit.targets.compose import traffic as module
from straybit_faults.client import ProxyServer


@pytest.fixture
def waits(monkeypatch):
    waits = []
    monkeypatch.setattr(
        module, "time", type("Clock", (), {"sleep": waits.append, "monotonic": int})
    )
    return waits


def test_links_that_have_stayed_quiet_are_not_waited_for(waits):
    """Only the first call, and one after new traffic, wait."""
    with closing(ProxyProcess()) as proxy, socket.create_server(("127.0.0.1", 0)) as server:
        traffic = module.ComposeTraffic(ProxyServer(*proxy.address))
        address = traffic.through(server.getsockname(), "db")
        traffic.exchange()
        traffic.exchange()
        assert len(waits) == 1

        with socket.create_connection(address) as client, server.accept()[0] as accepted:
            client.sendall(b"*1\r\n$4\r\nPING\r\n")
            accepted.recv(100)
            assert len(traffic.exchange().messages) == 1
        assert len(waits) > 1
