"""What the clients of the ready-made systems return and raise, whichever driver they use."""

import socket
from contextlib import closing, contextmanager

import pytest

from straybit import RefusedError
from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.search.systems.clients import (
    HOST,
    EtcdClient,
    JsonClient,
    NatsClient,
    PostgresClient,
    RespClient,
)
from straybit.search.systems.postgres import PostgresReplication
from straybit.search.systems.valkey import ValkeyCluster

pytestmark = pytest.mark.fetched


@contextmanager
def running(target):
    with (
        closing(ForkServer(["straybit.backends.processes.programs"])) as fork_server,
        closing(ProcessHost(fork_server, seed=0)) as host,
        closing(target.start(host)) as system,
    ):
        assert host.clock.wait_until(lambda: not system.steady(), 60)
        yield system


@pytest.mark.parametrize("client", [EtcdClient, JsonClient, NatsClient, PostgresClient, RespClient])
def test_a_server_that_is_down_causes_an_os_error(client):
    """A system catches no other kind of error."""
    with socket.socket() as unused:
        unused.bind((HOST, 0))
        with pytest.raises(OSError, match=r"(?i)connection"):
            client(unused.getsockname()[1]).ask("/")


def test_every_reply_of_valkey_is_text():
    """That includes numbers and damaged bytes, also after an error."""
    with running(ValkeyCluster()) as system:
        client = system.clients["valkey-1"]
        with pytest.raises(RefusedError, match="unknown command"):
            client.ask("NOTHING")
        assert client.ask("HSET", "b", "price", "\xb19.99") == "1"
        assert client.ask("HMGET", "b", "price", "other") == ["\xb19.99", None]


def test_a_damaged_text_in_postgres_can_be_read():
    """A byte that is not UTF-8 is a wrong value, and no failure of the client."""
    with running(PostgresReplication()) as system:
        client = system.clients["primary"]
        with pytest.raises(RefusedError, match="syntax error"):
            client.ask("NOTHING")
        client.ask(r"INSERT INTO orders VALUES (E'\xefrder', 1)")
        assert system.read("primary")["\xefrder"].value == "1"
        assert client.ask("SELECT 0") == "0"
