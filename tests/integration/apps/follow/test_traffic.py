"""`ComposeTraffic` waits for the links to become quiet, but only if they may not be."""

import socket
from contextlib import closing

import pytest

from straybit.apps.follow.route.requests import is_acknowledgement
from straybit.engine.capture.proxy_links import ProxyProcess
from straybit.targets.compose.network import traffic as module
from straybit_faults.client import ProxyServer
from straybit_faults.wire import Direction

from ....unit.apps.follow.fakes import Network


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


def amqp_method(code):
    body = b"\0\x3c" + code.to_bytes(2) + bytes(9)
    return b"AMQP\0\0\x09\x01" + b"\1\0\1" + len(body).to_bytes(4) + body + b"\xce"


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (amqp_method(80), True),
        (amqp_method(90), True),
        (amqp_method(120), True),
        (amqp_method(10), False),
        (b"CONNECT {}\r\nPUB $JS.ACK.orders.billing.1.7.7.0.0 4\r\n+ACK\r\n", True),
        (b"CONNECT {}\r\nPUB $JS.ACK.orders.billing.1.7.7.0.0 4\r\n-NAK\r\n", False),
        (b"CONNECT {}\r\nPUB orders 4\r\n+ACK\r\n", False),
    ],
    ids=["ack", "reject", "nack", "qos", "JetStream's ack", "JetStream's retry", "publish"],
)
def test_acknowledgements_of_brokers_are_recognised(data, expected):
    network = Network(None)
    if data.startswith(b"CONNECT"):
        network.send("worker:broker", b'INFO {"server_id":"a"}\r\n', Direction.DOWN)
    network.send("worker:broker", data)
    message = network.exchange().messages[-1]
    assert message.wire in ("amqp", "nats")
    assert is_acknowledgement(message) == expected
