"""The client of a broker that a user writes in Python, and its adapter."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Protocol

from straybit.chaos.errors import TargetError
from straybit.chaos.workload.connections.broker import (
    LOG_KINDS,
    QUEUE_KINDS,
    BrokerConnection,
    LogPage,
    LogReader,
    Message,
    Position,
)
from straybit.chaos.workload.connections.calls import ClientCalls
from straybit.chaos.workload.connections.client import load_of
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S, Store

_Offset = int | tuple[int, int]
_Delivery = bytes | str | tuple[_Offset, bytes | str]
_METHODS = ("send", "receive", "acknowledge")


class BrokerClient(Protocol):
    """The interface of a client that a user writes for one node of a message broker.

    straybit chooses the name of the `topic`.

    Several threads call `send`. One other thread calls `receive` and `acknowledge`, also after
    an error. An *offset* is a number, or a pair of a partition and a number.

    It may also have `create(topic)`, which must accept a topic that exists, and `remove(topic)`.
    `is_drained(topic)` returns whether the broker says that no message is waiting or
    unacknowledged. Only that tells a lost message from a late one.
    For a log, `read_log(topic)` returns all pairs of offset and value, up to the end that the
    broker names. Set `reads_own_copy = True` only if that never asks another node.
    With the attribute `rate`, all clients together send up to that many messages a second.
    """

    def send(self, topic: str, value: bytes) -> _Offset | None:
        """Send a message to a topic, and return only once the broker has acknowledged it.

        If the topic is a log, return the message's offset.
        """

    def receive(self, topic: str) -> Iterable[_Delivery]:
        """Consume the next few messages of a topic, and wait for them only briefly.

        Return their values, or pairs of offset and value.
        """

    def acknowledge(self, topic: str) -> None:
        """Tell the broker that the messages from the last call of `receive` are processed."""


def handles_messages(client: object) -> bool:
    """Return whether a user's client is for a message broker, and not for a store of keys.

    A client for keys may also have a helper named `send`, so that alone does not decide it.
    """
    return not hasattr(client, "write") and any(hasattr(client, name) for name in _METHODS)


class UsersBroker:
    """Adapts the broker clients that a user wrote for a test, so that workloads can use them.

    Raises TargetError if a client lacks a required method.
    """

    def __init__(self, name: str, clients: Mapping[str, object], *, has_threads: bool) -> None:
        for node, client in clients.items():
            if lacking := [method for method in _METHODS if not hasattr(client, method)]:
                raise TargetError(f"{name}: the client of {node} needs {' and '.join(lacking)}")
        self._clients = clients
        self._timeout_s = OPERATION_TIMEOUT_S if has_threads else None
        self._consumers = {
            node: ClientCalls(client, self._timeout_s, is_patient=True)
            for node, client in clients.items()
        }
        readers = [node for node, client in clients.items() if hasattr(client, "read_log")]
        self.store = Store(
            name,
            {node: LOG_KINDS if node in readers else QUEUE_KINDS for node in clients},
            self._connect,
            load=load_of(clients.values()),
            reads_own_logs=all(getattr(clients[node], "reads_own_copy", False) for node in readers),
        )

    def _connect(self, node: str, _timeout_s: float) -> BrokerConnection:
        client = self._clients[node]
        return _Adapter(client, ClientCalls(client, self._timeout_s), self._consumers[node])

    def close(self) -> None:
        """Remove the test's topic through the first broker node that can, and end all threads."""
        for node in self._clients:
            with suppress(Exception), self.store.connection(node) as connection:
                for topic in self.store.topics.names:
                    BrokerConnection.of(connection).remove_topic(topic)
                break
        self.store.close()
        for calls in self._consumers.values():
            calls.close()


class _Adapter(BrokerConnection, LogReader):
    def __init__(self, client: object, calls: ClientCalls, consumer: ClientCalls) -> None:
        self._client: Any = client
        self._calls = calls
        self._consumer = consumer

    def create_topic(self, topic: str) -> None:
        if hasattr(self._client, "create"):
            self._calls.run("create", partial(self._client.create, topic))

    def remove_topic(self, topic: str) -> None:
        if hasattr(self._client, "remove"):
            self._calls.run("remove", partial(self._client.remove, topic))

    def send(self, topic: str, values: Sequence[bytes]) -> list[Position | None]:
        (value,) = values
        offset = self._calls.run("send", partial(self._client.send, topic, value))
        return [_as_position(offset) if self._is_log and offset is not None else None]

    @property
    def _is_log(self) -> bool:
        """Whether the user's broker client is for a replayable log, as in Kafka, and not a queue.

        Only then are the numbers that it returns message offsets.
        A client of a queue may return other numbers, such as the queue's length or a delivery tag.
        """
        return hasattr(self._client, "read_log")

    def receive(self, topic: str) -> list[Message]:
        return self._consumer.run("receive", lambda: self._messages(self._client.receive(topic)))

    def acknowledge(self, topic: str) -> None:
        self._consumer.run("acknowledge", partial(self._client.acknowledge, topic))

    def is_drained(self, topic: str) -> bool:
        if not hasattr(self._client, "is_drained"):
            raise OSError("the client has no is_drained")
        return bool(self._calls.run("is_drained", partial(self._client.is_drained, topic)))

    def read_log(self, topic: str, start: Mapping[int, int]) -> LogPage:
        messages = self._calls.run("read_log", lambda: self._messages(self._client.read_log(topic)))
        wanted = []
        for message in messages:
            if (position := message.position) is None:
                raise TypeError("read_log must return pairs of offset and value")
            if position.offset >= start.get(position.partition, 0):
                wanted.append(message)
        return LogPage(sorted(wanted, key=lambda message: message.position or ()), is_last=True)

    def _messages(self, deliveries: Iterable[_Delivery] | None) -> list[Message]:
        if isinstance(deliveries, bytes | str):
            deliveries = [deliveries]
        messages = []
        for delivery in deliveries or ():
            offset, value = delivery if isinstance(delivery, tuple | list) else (None, delivery)
            data = value.encode() if isinstance(value, str) else bytes(memoryview(value))
            position = _as_position(offset) if self._is_log and offset is not None else None
            messages.append(Message(data, position))
        return messages

    def close(self) -> None:
        self._calls.close()


def _as_position(offset: object) -> Position:
    match offset:
        case int(number):
            return Position(0, number)
        case (int(partition), int(number)):
            return Position(partition, number)
    raise TypeError(f"an offset is a number, or a partition and a number, and not {offset!r}")
