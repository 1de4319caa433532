"""The library's consumer reaches only the nodes, and a library that does not fit is named."""

import ast
import gc
import socket
import struct
import sys
import threading
import time
import warnings
from contextlib import ExitStack, closing, suppress
from importlib.resources import files

import pytest

with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    from kafka import KafkaConsumer, errors
    from kafka.cluster import ClusterMetadata
    from kafka.protocol import consumer as protocol
    from kafka.protocol.consumer.metadata import (
        ConsumerProtocolAssignment,
        ConsumerProtocolSubscription,
    )
    from kafka.protocol.metadata import (
        ApiVersionsResponse,
        FindCoordinatorResponse,
        MetadataResponse,
    )

from straybit.chaos.errors import TargetError
from straybit.stores import catalog
from straybit.stores.kafka import consumer

from .test_driver import TOPIC, Broker, Handler

HOST = "127.0.0.1"
ADVICE = r"has kafka-python 3\.9\.0\. .* install kafka-python==3\.0\.13"
VERSIONS = {
    ApiVersionsResponse: 4,
    MetadataResponse: 7,
    FindCoordinatorResponse: 2,
    protocol.FetchResponse: 11,
    protocol.OffsetFetchResponse: 5,
    protocol.JoinGroupResponse: 2,
    protocol.SyncGroupResponse: 1,
    protocol.HeartbeatResponse: 1,
    protocol.LeaveGroupResponse: 1,
}


class Coordinator(Broker):
    """A single broker with a group of one. It advertises the host `b`."""

    live = replicas = in_sync = (2,)

    def __init__(self):
        super().__init__((HOST, 0), Handler)
        self.keys = []
        self.connections = []

    def fields(self):
        subscription = ConsumerProtocolSubscription(0, [TOPIC], b"").encode()
        assignment = ConsumerProtocolAssignment(0, [(TOPIC, [0])], b"").encode()
        return super().fields() | {
            ApiVersionsResponse: (0, [(api.API_KEY, 0, last) for api, last in VERSIONS.items()]),
            protocol.OffsetFetchResponse: (0, [(TOPIC, [(0, 0, -1, "", 0)])], 0),
            protocol.JoinGroupResponse: (0, 0, 1, "range", "me", "me", [("me", subscription)]),
            protocol.SyncGroupResponse: (0, 0, assignment),
            protocol.HeartbeatResponse: (0, 0),
            protocol.LeaveGroupResponse: (0, 0),
        }

    def answer(self, request):
        self.keys.extend(struct.unpack_from(">h", request))
        return super().answer(request)

    def finish_request(self, request, client_address):
        with suppress(ConnectionError):  # the member leaves during a fetch
            super().finish_request(request, client_address)

    def process_request(self, request, client_address):
        self.connections.append(request)
        super().process_request(request, client_address)

    def server_close(self):
        """End the connections too, since the library may have left one open. See `join`."""
        for connection in self.connections:
            with suppress(OSError):  # it has ended already
                connection.shutdown(socket.SHUT_RDWR)
        super().server_close()


@pytest.fixture(autouse=True)
def hosts(monkeypatch):
    """Return the hosts that were looked up. Only that of the broker resolves."""
    hosts = set()
    resolve = socket.getaddrinfo

    def record(host, *args, **options):
        if host:
            hosts.add(host)
        if host not in ("", HOST):
            raise socket.gaierror
        return resolve(host, *args, **options)

    monkeypatch.setattr(socket, "getaddrinfo", record)
    return hosts


@pytest.fixture
def broker():
    with Coordinator() as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def join(broker):
    def join(locate=lambda _: broker.server_address, timeout_ms=10_000):
        member = consumer.GroupMember(locate, TOPIC, login={}, timeout_ms=timeout_ms)
        return cleanup.enter_context(closing(member))

    cleanup = ExitStack()
    yield join
    # If the library is closed while it connects or writes, it leaves that socket to the collector.
    with warnings.catch_warnings(action="ignore", category=ResourceWarning):
        cleanup.close()
        gc.collect()


@pytest.fixture
def bypass(monkeypatch):
    """Return a function that imitates a later library, which looks up some brokers by itself."""

    def bypass(is_bypassed):
        class LaterRoutes(consumer.Routes):
            def _broker_metadata(self, name):
                if is_bypassed(name):
                    bypassed.append(name)
                    return ClusterMetadata.broker_metadata(self._cluster, name)
                return super()._broker_metadata(name)

        bypassed = []
        monkeypatch.setattr(consumer, "Routes", LaterRoutes)
        return bypassed

    monkeypatch.setattr(catalog, "version", lambda _: "3.9.0")
    return bypass


def poll_until(member, is_done=bool):
    deadline = time.monotonic() + 20
    while not is_done(messages := member.poll()):
        assert time.monotonic() < deadline
    return [message.value for message in messages]


def test_each_connection_asks_for_the_address_again(broker, join, hosts):
    """A node that is down has none, and the advertised one is never tried instead."""
    asked = []

    def locate(broker_id):
        asked.append(broker_id)
        if asked.count(broker_id) == 1:
            raise OSError("it is down")
        return broker.server_address

    assert poll_until(join(locate)) == [b"zero", b"one", b"two"]
    assert (set(asked), hosts) == ({None, 2}, {HOST})


def test_a_broker_that_learns_of_the_topic_late_causes_no_rebalance(broker, join):
    """The library might never finish it."""
    broker.topic_error = errors.UnknownTopicOrPartitionError.errno
    member = join()
    poll_until(member, lambda _: protocol.OffsetFetchResponse.API_KEY in broker.keys)
    broker.keys.clear()
    broker.topic_error = 0
    assert poll_until(member)
    member.poll()
    assert protocol.JoinGroupResponse.API_KEY not in broker.keys


def test_a_library_that_ignores_the_routes_is_refused(bypass, hosts, monkeypatch):
    """That happens when the driver is loaded, before any trial."""
    bypass(lambda _: True)
    monkeypatch.setattr(consumer, "PROBE_TIMEOUT_MS", 250)
    monkeypatch.delitem(sys.modules, "straybit.stores.kafka.driver")
    with pytest.raises(TargetError, match=ADVICE):
        catalog.driver_for("kafka")
    assert not hosts


def test_a_library_that_lacks_an_option_is_refused(monkeypatch):
    """The error names the option."""
    monkeypatch.delitem(KafkaConsumer.DEFAULT_CONFIG, "kafka_client")
    with pytest.raises(ImportError, match="kafka_client"):
        consumer.require_fitting_library()


def test_a_library_cannot_find_a_broker_by_itself(bypass, join, hosts):
    """The consumer's error names a version that works."""
    bypass(lambda name: name == 2)
    with pytest.raises(OSError, match=ADVICE):
        poll_until(join(timeout_ms=500))
    assert hosts == {HOST}


def test_a_library_cannot_find_the_coordinator_by_itself(bypass, join, hosts):
    """Its address arrives in a response of its own."""
    bypassed = bypass(lambda name: name == "coordinator-2")
    poll_until(join(), lambda _: len(bypassed) > 1)
    assert hosts == {HOST}


def private_names(path):
    """Yield the private names that a module imports, or reads from another object."""
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        match node:
            case ast.Attribute(value=ast.Name("self")):
                pass
            case ast.Attribute(attr=name) | ast.alias(name) | ast.ImportFrom(str(name)):
                for part in name.split("."):
                    if part.startswith("_") and not part.endswith("__"):
                        yield part


def test_the_driver_uses_no_private_name_of_the_library():
    """Nor does it inherit any."""
    paths = [path for path in files("straybit.stores.kafka").iterdir() if path.suffix == ".py"]
    used = {name for path in paths for name in private_names(path)}
    assert used <= set(dir(catalog.driver_for("kafka")))

    for path in paths:
        module = sys.modules[f"straybit.stores.kafka.{path.stem}".removesuffix(".__init__")]
        for value in vars(module).values():
            if isinstance(value, type) and value.__module__ == module.__name__:
                assert not any(base.__module__.startswith("kafka.") for base in value.__mro__)
