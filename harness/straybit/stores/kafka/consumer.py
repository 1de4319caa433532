"""A member of a consumer group: the library's own consumer, which connects only to known nodes."""

from __future__ import annotations

from contextlib import ExitStack, suppress
from types import SimpleNamespace
from typing import Any

from kafka import KafkaConsumer, errors
from kafka.net.compat import KafkaNetClient
from kafka.net.manager import KafkaConnectionManager
from kafka.net.selector import NetworkSelector

from straybit.chaos.workload.stores.broker import POLL_S, ChecksumError, Message, Position
from straybit.stores.kafka.channel import CLIENT_ID
from straybit.stores.kafka.directory import IDENTITIES, KafkaNode, find_peer

SESSION_TIMEOUT_MS = 6000
"""The shortest that a broker allows by default."""
REBALANCE_TIMEOUT_MS = 10_000
HEARTBEAT_INTERVAL_MS = 500
REFRESH_INTERVAL_MS = 1000
"""How soon it looks for a new leader, or for a broker that was down."""
LEAVE_TIMEOUT_MS = 1000
MAX_POLL_RECORDS = 5000


class GroupMember:
    """Learns the cluster from one node, and then goes to the leader and the coordinator.

    It survives the loss of any of them. All its errors are OSErrors.
    """

    def __init__(self, node: KafkaNode, topic: str, *, timeout_ms: int) -> None:
        self.topic = topic
        self._node = node
        self._timeout_ms = timeout_ms
        self._owes_commit = False
        self._cleanup = ExitStack()
        try:
            self._consumer = KafkaConsumer(topic, **self._options(), **_login_options(node))
        except Exception as error:  # the library would leave its thread running
            self.close()
            raise OSError(str(error)) from None
        self._cleanup.callback(self._consumer.close, autocommit=False, timeout_ms=LEAVE_TIMEOUT_MS)

    def _options(self) -> dict[str, object]:
        return {
            "kafka_client": self._new_client,
            "bootstrap_servers": self._node.name,
            "client_id": CLIENT_ID,
            "group_id": self.topic,
            "enable_auto_commit": False,
            "auto_offset_reset": "earliest",
            "allow_auto_create_topics": False,
            "check_crcs": True,
            "metrics_enabled": False,
            "max_poll_records": MAX_POLL_RECORDS,
            "fetch_max_wait_ms": round(POLL_S * 1000),
            "bootstrap_timeout_ms": self._timeout_ms,
            "request_timeout_ms": self._timeout_ms,
            "session_timeout_ms": SESSION_TIMEOUT_MS,
            "max_poll_interval_ms": REBALANCE_TIMEOUT_MS,
            "heartbeat_interval_ms": HEARTBEAT_INTERVAL_MS,
            "metadata_max_age_ms": REFRESH_INTERVAL_MS,
            "reconnect_backoff_max_ms": REFRESH_INTERVAL_MS,
        }

    def _new_client(self, **config: object) -> object:
        config["socket_connection_setup_timeout_ms"] = self._timeout_ms
        config["socket_connection_setup_timeout_max_ms"] = self._timeout_ms
        selector = NetworkSelector(**config)
        client = KafkaNetClient(selector, _RoutedConnections(self._node, selector, **config))
        self._cleanup.callback(client.close)
        return client

    def poll(self) -> list[Message]:
        """Return the next messages. Raises ChecksumError."""
        try:
            batches = self._consumer.poll(timeout_ms=POLL_S * 1000)
        except errors.CorruptRecordError as error:
            raise ChecksumError(*error.args) from None
        except Exception as error:  # a damaged reply can make a library raise anything
            raise OSError(str(error)) from None
        self._keep_joining()
        if batches:
            self._owes_commit = False  # a commit would now cover these as well
        elif self._owes_commit:
            with suppress(OSError):
                self.commit()
        return [
            Message(record.value or b"", Position(record.partition, record.offset))
            for records in batches.values()
            for record in records
        ]

    def _keep_joining(self) -> None:
        """If new metadata has begun a rebalance that outlasts the poll, the library can drop it."""
        coordinator = self._consumer._coordinator
        if coordinator.rejoining:
            coordinator.request_rejoin()

    def commit(self) -> None:
        """Commit all that `poll` has returned. If that fails, an empty poll tries again."""
        self._owes_commit = True
        try:
            self._consumer.commit(timeout_ms=self._timeout_ms)
        except Exception as error:  # as above
            raise OSError(str(error)) from None
        self._owes_commit = False

    def close(self) -> None:
        """Leave the group without a commit, and stop the library's thread."""
        with suppress(Exception):  # the coordinator may be gone
            self._cleanup.close()


class _RoutedConnections(KafkaConnectionManager):  # type: ignore[misc]  # it has no types
    """Looks up the address of a broker's node anew for each connection."""

    def __init__(self, home: KafkaNode, selector: object, /, **config: object) -> None:
        # Without this hook, the library would connect to whatever the brokers advertise.
        if not hasattr(KafkaConnectionManager, "_build_transport"):
            raise OSError("straybit does not support this version of kafka-python")
        super().__init__(selector, **config)
        self._home = home

    async def _build_transport(self, node: Any, timeout_at: float | None = None) -> object:  # noqa: ANN401 - it has no types
        try:
            host, port = self._node_for(node.node_id).address()
        except OSError as error:
            raise errors.KafkaConnectionError(str(error)) from None
        return await super()._build_transport(SimpleNamespace(host=host, port=port), timeout_at)

    def _node_for(self, name: int | str) -> KafkaNode:
        if self.cluster.is_bootstrap(name):
            return self._home
        return find_peer(self._home, int(str(name).removeprefix("coordinator-")))


def _login_options(node: KafkaNode) -> dict[str, object]:
    settings = node.settings
    transport = "SSL" if settings.tls else "PLAINTEXT"
    options: dict[str, object] = {"security_protocol": transport}
    if settings.tls:
        options.update(ssl_context=node.tls_context, ssl_check_hostname=False)
    if mechanism := IDENTITIES[node].mechanism:
        options.update(
            security_protocol=f"SASL_{transport}",
            sasl_mechanism=mechanism,
            sasl_plain_username=settings.user,
            sasl_plain_password=settings.password,
        )
    return options
