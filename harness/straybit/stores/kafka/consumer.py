"""A member of a consumer group: the library's own consumer, which connects only to known nodes."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from typing import NoReturn, Self

from kafka import KafkaConsumer, errors

from straybit.chaos.workload.connections.broker import POLL_S, ChecksumError, Message, Position
from straybit.stores.catalog import with_library_advice
from straybit.stores.kafka.channel import CLIENT_ID
from straybit.stores.kafka.directory import IDENTITIES, KafkaNode, find_peer
from straybit.stores.kafka.routes import NO_ADDRESS, Locator, Routes

SESSION_TIMEOUT_MS = 6000
"""The shortest that a broker allows by default."""
REBALANCE_TIMEOUT_MS = 10_000
HEARTBEAT_INTERVAL_MS = 500
REFRESH_INTERVAL_MS = 1000
"""How soon it looks for a new leader, or for a broker that was down."""
LEAVE_TIMEOUT_MS = 1000
MAX_POLL_RECORDS = 5000
PROBE_TIMEOUT_MS = 5000
"""Only a library that ignores the routes takes this long."""


class GroupMember:
    """Learns the cluster from one node, and then goes to the leader and the coordinator.

    It survives the loss of any of them. All its errors are OSErrors.
    """

    def __init__(
        self, locate: Locator, topic: str, *, login: Mapping[str, object], timeout_ms: int
    ) -> None:
        self.topic = topic
        self._locate = locate
        self._timeout_ms = timeout_ms
        self._owes_commit = False
        self._cleanup = ExitStack()
        try:
            self._consumer = KafkaConsumer(topic, **self._options(), **login)
            self._cleanup.callback(
                self._consumer.close, autocommit=False, timeout_ms=LEAVE_TIMEOUT_MS
            )
            self._has_metadata = self._routes.request_update()
        except Exception as error:  # the library would leave its thread running
            self.close()
            raise _as_os_error(error) from error
        self._metadata_deadline = time.monotonic() + timeout_ms / 1000

    @classmethod
    def through(cls, node: KafkaNode, topic: str, *, timeout_ms: int) -> Self:
        """Return a member that starts at this node, and uses its login."""

        def locate(broker_id: int | None) -> tuple[str, int]:
            target = node if broker_id is None else find_peer(node, broker_id)
            return target.address()

        return cls(locate, topic, login=_login_options(node), timeout_ms=timeout_ms)

    def _options(self) -> dict[str, object]:
        host, port = NO_ADDRESS
        return {
            "kafka_client": self._new_client,
            "bootstrap_servers": f"{host}:{port}",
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
        client = KafkaConsumer.DEFAULT_CONFIG["kafka_client"](**config)
        self._cleanup.callback(client.close)
        self._routes = Routes(client.cluster, self._locate)
        return client

    def poll(self) -> list[Message]:
        """Return the next messages. Raises ChecksumError."""
        if not self._await_metadata():
            return []
        try:
            batches = self._consumer.poll(timeout_ms=POLL_S * 1000)
        except errors.CorruptRecordError as error:
            raise ChecksumError(*error.args) from None
        except Exception as error:  # a damaged reply can make a library raise anything
            raise _as_os_error(error) from None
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

    def _await_metadata(self) -> bool:
        """If the member joined first, the metadata would begin a rebalance. See Routes."""
        if self._has_metadata.wait(POLL_S):
            return True
        if time.monotonic() > self._metadata_deadline:
            raise _as_os_error("the consumer got no metadata from the brokers")
        return False

    def commit(self) -> None:
        """Commit all that `poll` has returned. If that fails, an empty poll tries again."""
        self._owes_commit = True
        try:
            self._consumer.commit(timeout_ms=self._timeout_ms)
        except Exception as error:  # as above
            raise _as_os_error(error) from None
        self._owes_commit = False

    def close(self) -> None:
        """Leave the group without a commit, and stop the library's thread."""
        with suppress(Exception):  # the coordinator may be gone
            self._cleanup.close()


def require_fitting_library() -> None:
    """Raise ImportError unless a consumer takes our options, and asks us where to connect.

    This opens no connection.
    """
    was_asked = False

    def locate(_broker_id: int | None) -> NoReturn:
        nonlocal was_asked
        was_asked = True
        raise LookupError  # unlike an OSError, this ends the bootstrap at once

    problem = "the consumer cannot be directed to the nodes"
    try:
        GroupMember(locate, "probe", login={}, timeout_ms=PROBE_TIMEOUT_MS).close()
    except OSError as error:
        problem += f" ({error.__cause__})"
    if not was_asked:
        raise ImportError(problem)


def _as_os_error(problem: Exception | str) -> OSError:
    return OSError(with_library_advice("kafka", str(problem)))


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
