"""Kafka's driver against a scripted broker, for the answers that a real one rarely gives."""

import socketserver
import struct
import threading
import warnings
from contextlib import ExitStack, closing

import pytest

with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    from kafka import errors
    from kafka.protocol.admin import DescribeConfigsResponse
    from kafka.protocol.consumer import FetchResponse, ListOffsetsResponse, OffsetFetchResponse
    from kafka.protocol.metadata import (
        ApiVersionsResponse,
        FindCoordinatorResponse,
        MetadataResponse,
    )
    from kafka.protocol.producer import ProduceResponse
    from kafka.protocol.sasl import SaslAuthenticateResponse, SaslHandshakeResponse

from straybit.chaos.workload.connections.broker import ChecksumError
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.driver import LoginError, UnsupportedServerError
from straybit.stores.kafka.driver import KafkaDriver
from straybit.stores.kafka.records import build_batch
from straybit.stores.kafka.settings import KafkaSettings
from straybit.stores.node import StoreNode

TOPIC = "topic"
FIRST = build_batch([b"zero", b"one"])
SECOND = struct.pack(">q", 2) + build_batch([b"two"])[8:]


class Broker(socketserver.ThreadingTCPServer):
    """Broker 2 of two, on the host `b`. Tests replace these attributes."""

    live = replicas = in_sync = (1, 2)
    leader = 2
    mechanisms = ()
    topic_error = produce_error = config_error = committed = produced = 0
    log = FIRST + SECOND
    end = 3
    max_versions = ()

    def fields(self):
        """Return the fields of each response, in the order of its schema."""
        brokers = [(id_, " ab"[id_], 9092, None) for id_ in self.live]
        partition = 0, 0, self.leader, 0, self.replicas, self.in_sync, []
        configs = [
            (self.config_error or errors.InvalidRequestError.errno, None, 4, "1", []),
            (self.config_error, None, 4, "2", []),
        ]
        versions = [(key, 0, dict(self.max_versions).get(key, 20)) for key in range(50)]
        handshake_error = 0 if self.mechanisms else errors.IllegalSaslStateError.errno
        return {
            ApiVersionsResponse: (0, versions),
            SaslHandshakeResponse: (handshake_error, self.mechanisms),
            SaslAuthenticateResponse: (58, "Invalid username or password", b"", 0),
            MetadataResponse: (0, brokers, "id", 1, [(self.topic_error, TOPIC, 0, [partition])]),
            DescribeConfigsResponse: (0, configs),
            ProduceResponse: ([(TOPIC, [(0, self.produce_error, 7, -1, 0)])], 0),
            FetchResponse: (0, 0, 0, [(TOPIC, [(0, 0, self.end, self.end, 0, [], -1, self.log)])]),
            FindCoordinatorResponse: (0, 0, None, 2, "b", 9092),
            OffsetFetchResponse: (0, [(TOPIC, [(0, self.committed, 0, "", 0)])], 0),
        }

    def answer(self, request):
        key, version, correlation_id = struct.unpack_from(">hhi", request)
        self.produced += key == ProduceResponse.API_KEY
        offset = self.end if request.endswith(struct.pack(">q", -1)) else 0
        fields = self.fields() | {ListOffsetsResponse: (0, [(TOPIC, [(0, 0, -1, offset, 0)])])}
        response_type = next(one for one in fields if key == one.API_KEY)
        response = response_type(*fields[response_type], version=version)
        response.with_header(correlation_id=correlation_id)
        return response.encode(header=True, framed=True)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while size := self.rfile.read(4):
            self.wfile.write(self.server.answer(self.rfile.read(int.from_bytes(size))))


@pytest.fixture
def broker():
    with Broker(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def connect(broker):
    def connect(host="b", **values):
        settings = KafkaSettings(kind="kafka", **values)
        node = StoreNode("b", settings, lambda: broker.server_address, hosts=lambda: [host])
        node.run.nodes = [node]
        node.run.topics.current = TOPIC
        return cleanup.enter_context(closing(KafkaDriver(node, 5)))

    with ExitStack() as cleanup:
        yield connect


@pytest.mark.parametrize(
    ("error", "is_refusal"),
    [
        (errors.NotEnoughReplicasError, True),
        (errors.CorruptRecordError, True),
        (errors.TopicAuthorizationFailedError, True),
        (errors.NotEnoughReplicasAfterAppendError, False),
        (errors.NotLeaderForPartitionError, False),
        (errors.RequestTimedOutError, False),
        (errors.KafkaStorageError, False),
    ],
)
def test_only_an_error_before_the_append_is_a_refusal(broker, connect, error, is_refusal):
    """Neither kind is retried."""
    broker.produce_error = error.errno
    with pytest.raises(OSError, match=error.__name__) as raised:
        connect().send(TOPIC, [b"x"])
    assert (isinstance(raised.value, RefusedError), broker.produced) == (is_refusal, 1)


@pytest.mark.parametrize(
    ("log", "is_last"), [(FIRST + SECOND, True), (FIRST + SECOND[:-1], False)], ids=["whole", "cut"]
)
def test_only_the_high_watermark_ends_a_log(broker, connect, log, is_last):
    """A response may begin and end in the middle of a batch."""
    broker.log = log
    page = connect().read_log(TOPIC, {0: 1})
    assert (page.messages[0], page.is_last) == ((b"one", (0, 1)), is_last)


def test_the_versions_of_redpanda_are_enough(broker, connect):
    """These are its newest ones, according to https://github.com/platformatic/kafka/issues/51."""
    broker.max_versions = {
        ProduceResponse.API_KEY: 7,
        FetchResponse.API_KEY: 11,
        ListOffsetsResponse.API_KEY: 4,
        MetadataResponse.API_KEY: 7,
    }
    connect().send(TOPIC, [b"x"])
    assert broker.produced == 1
    assert len(connect().read_log(TOPIC, {}).messages) == 3


def test_a_read_stops_at_a_wrong_crc(broker, connect):
    """The messages before it still count."""
    broker.log = broker.log.replace(b"two", b"twn")
    page = connect().read_log(TOPIC, {})
    assert (len(page.messages), page.is_last) == (2, False)
    with pytest.raises(ChecksumError, match="offset 2"):
        connect().read_log(TOPIC, {0: 2})


def test_a_broker_without_a_replica_has_no_copy(broker, connect):
    """It does not show the leader's instead."""
    broker.leader, broker.replicas = 1, [1]
    assert connect().read_log(TOPIC, {}) is None


def test_only_a_registered_broker_can_say_that_a_topic_is_gone(broker, connect):
    """Just after its start, it may know nothing."""
    driver = connect()
    broker.topic_error = errors.UnknownTopicOrPartitionError.errno
    assert driver.read_log(TOPIC, {}) == ([], True)
    broker.live = []
    with pytest.raises(OSError, match="not registered"):
        driver.read_log(TOPIC, {})


@pytest.mark.parametrize(("committed", "is_drained"), [(-1, False), (2, False), (3, True)])
def test_a_topic_is_drained_once_its_end_is_committed(broker, connect, committed, is_drained):
    """A group without a commit has everything left."""
    broker.committed = committed
    assert connect().is_drained(TOPIC) == is_drained


def test_a_replica_that_lags_is_unhealthy(broker, connect):
    """The next fault would otherwise hit the only complete copy."""
    connect().require_health()
    broker.leader, broker.in_sync = 1, [1]
    with pytest.raises(OSError, match="not in sync"):
        connect().require_health()


def test_a_user_without_rights_on_the_cluster_needs_the_advertised_host(broker, connect):
    """The driver never guesses which broker it has."""
    broker.config_error = errors.ClusterAuthorizationFailedError.errno
    connect().require_leader_of(TOPIC)
    with pytest.raises(LoginError, match="DescribeConfigs"):
        connect(host="other").require_login()


@pytest.mark.parametrize(
    ("offered", "settings", "error", "phrase"),
    [
        ("GSSAPI", {}, UnsupportedServerError, "Kerberos"),
        ("OAUTHBEARER", {"user": "shop"}, UnsupportedServerError, "OAuth"),
        ("PLAIN", {"mechanism": "gssapi"}, UnsupportedServerError, "Kerberos"),
        ("PLAIN", {}, LoginError, "needs a user"),
        ("PLAIN", {"user": "shop", "password": "wrong"}, LoginError, "Invalid username"),
        ("PLAIN", {"user": "shop", "mechanism": "SCRAM-SHA-256"}, LoginError, "has PLAIN"),
    ],
)
def test_a_failed_login_names_its_cause(broker, connect, *, offered, settings, error, phrase):
    """What the driver lacks is told from a wrong password."""
    broker.mechanisms = [offered]
    with pytest.raises(error, match=phrase):
        connect(**settings).require_login()
