"""RabbitMQ, through AMQP 0-9-1. A topic is a durable queue on the default exchange."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from typing import Annotated, ClassVar, Literal, Self

import msgspec
from pika import spec

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.broker import POLL_S, QUEUE_KINDS, Message
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.broker import MAX_COPIES, BrokerDriver
from straybit.stores.driver import FollowerError, LoginError, ServerError
from straybit.stores.own_data.contents import (
    EditCounter,
    Edits,
    Parts,
    Sample,
)
from straybit.stores.rabbitmq.channel import Channel, ClosedError
from straybit.stores.rabbitmq.contents import QueueDepths
from straybit.stores.rabbitmq.status import (
    QueueStatus,
    evaluate_json,
    node_limits,
    node_status,
    queue_status,
    save_queue_names,
)
from straybit.stores.rabbitmq.survey import RabbitSurveyor
from straybit.stores.settings import Choice, StoreSettings

PREFETCH = 50
"""How many messages a consumer may hold. The others stay where a fault can reach them."""
DELIVERY_LIMIT = 1_000_000
"""Since 4.0, a quorum queue drops a message after 20 redeliveries, and each reconnect causes one.

Older versions have no value that turns the limit off.
"""
GUEST = "guest"
TLS_PORT = 5671


class RabbitSettings(StoreSettings, frozen=True, kw_only=True):
    """`user` and `password` are both guest by default.

    Only a classic queue heeds `persistent`, and only a quorum queue has `replicas`.
    """

    user: str = ""
    password: str = ""
    vhost: str = "/"
    queue_type: Literal["quorum", "classic", "auto"] = "quorum"
    persistent: Literal["auto"] | bool = True
    replicas: Annotated[int, msgspec.Meta(ge=1)] | Literal["auto"] | None = None

    default_port = 5672
    login_names = ("user", "password", "vhost")
    durability: ClassVar[Mapping[str, str]] = {
        "queue_type": "or quorum, or classic, which is on one node",
        "persistent": "or true, or false, with which a restart empties a classic queue",
        "replicas": "or the number of nodes of a quorum queue",
    }
    followers = ("queue_type", "persistent", "replicas")

    def copy_from(self, dataset: Dataset) -> dict[str, Choice]:
        """See StoreSettings. It cannot be a stream, or get the mirrors of the user's policy."""
        kind, copies = dataset.settings["queue_type"], dataset.copies or 1
        is_persistent = not dataset.volatility
        choices = {"persistent": Choice(is_persistent, is_persistent)}
        if kind == "quorum":
            return choices | {"queue_type": Choice(kind, 1), "replicas": Choice(copies, copies)}
        if kind == "classic" and copies == 1:
            return choices | {"queue_type": Choice(kind, 0)}
        return {}

    def for_nodes(self, count: int) -> Self:
        """See StoreSettings."""
        return msgspec.structs.replace(self, replicas=self.replicas or min(count, MAX_COPIES))

    def port_of(self, service: str) -> int:
        """See StoreSettings. TLS has a port of its own."""
        return TLS_PORT if self.tls and not self.port else super().port_of(service)


class RabbitDriver(BrokerDriver[RabbitSettings, Channel], EditCounter):
    """Each node serves every queue, and passes the requests on to its leader."""

    settings_type = RabbitSettings
    item_noun = "message"
    kinds = QUEUE_KINDS

    _depths: QueueDepths | None = None
    _is_consumer = False
    _subscription = ""
    _last_tag: int | None = None
    """That of the last message which `receive` has returned, until it is acknowledged."""

    def _open(self) -> Channel:
        settings = self.settings
        # Other connections rest in a pool, and the server logs missed heartbeats as errors.
        channel = Channel(self._open_socket(), self.timeout_s, has_heartbeats=self._is_consumer)
        self._cleanup.callback(channel.close)
        try:
            channel.log_in(settings.user or GUEST, settings.password or GUEST, vhost=settings.vhost)
        except ClosedError as error:
            if error.code in (spec.ACCESS_REFUSED, spec.NOT_ALLOWED):
                raise LoginError(str(error)) from None
            raise
        return channel

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        """Part of a batch may precede any error, and even a rejected message may be stored."""
        return None

    def _is_stale(self) -> bool:
        """A readable socket is normal here: the server sends deliveries and heartbeats unasked."""
        if self._client is None or self.node.incarnation() != self._incarnation:
            return True
        try:
            self._client.keep_alive()
        except Exception:  # a damaged frame can make pika raise anything
            return True
        return False

    def _disconnect(self) -> None:
        self._subscription, self._last_tag = "", None
        super()._disconnect()

    # -- messages ----------------------------------------------------------------------------------

    def create_topic(self, topic: str) -> None:
        """See BrokerConnection."""
        settings = self.node.settings_in_force
        arguments: dict[str, object] = {
            "x-queue-type": settings.queue_type,
            # These override a policy, which would send dropped messages to the user's queues.
            "x-dead-letter-exchange": "",
            "x-dead-letter-routing-key": f"{topic}_nowhere",
        }
        if settings.queue_type == "quorum":
            arguments["x-quorum-initial-group-size"] = settings.replicas
            arguments["x-delivery-limit"] = DELIVERY_LIMIT
        request = spec.Queue.Declare(queue=topic, durable=True, arguments=arguments)
        with self._request() as channel:
            channel.call(request, spec.Queue.DeclareOk)
        if settings.queue_type == "quorum":
            save_queue_names(self.node)

    def remove_topic(self, topic: str) -> None:
        """See BrokerConnection."""
        with self._request() as channel:
            channel.call(spec.Queue.Delete(queue=topic), spec.Queue.DeleteOk)

    def send(self, topic: str, values: Sequence[bytes]) -> list[None]:
        """See BrokerConnection."""
        with self._request() as channel:
            channel.publish(
                topic, values, is_persistent=bool(self.node.settings_in_force.persistent)
            )
        return [None] * len(values)

    def receive(self, topic: str) -> list[Message]:
        """See BrokerConnection. After any error, it subscribes again on a new connection."""
        self._is_consumer = True
        if self._subscription != topic:
            self._disconnect()
        with self._request() as channel:
            if not self._subscription:
                _set_prefetch(channel)
                channel.call(spec.Basic.Consume(queue=topic), spec.Basic.ConsumeOk)
                self._subscription = topic
            deliveries = channel.take_deliveries(POLL_S)
        if deliveries:
            self._last_tag = deliveries[-1].tag
        return [Message(delivery.body) for delivery in deliveries]

    def acknowledge(self, topic: str) -> None:
        """See BrokerConnection."""
        if self._last_tag is None:
            return
        with self._request() as channel:
            tag, self._last_tag = self._last_tag, None
            if tag is None:
                raise RefusedError("the channel that got the messages is closed")
            channel.acknowledge(tag)

    # -- questions ---------------------------------------------------------------------------------

    def require_login(self) -> None:
        """See Driver.

        It precedes each command in the container, since the tools would create the cookie of a
        node that has none yet, and as root.
        """
        with self._request() as channel:
            _set_prefetch(channel)

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        if self._depths is None or dataset.name in self._depths.taken:
            try:
                self._depths = QueueDepths(self._evaluate)
            except ServerError as error:  # that is about the node, and not about this queue
                raise OSError(str(error)) from None
        return self._depths.take(dataset)

    def count_edits(self, dataset: Dataset) -> Edits:
        """See EditCounter. It answers as of the last read."""
        if self._depths is None:
            self._depths = QueueDepths(self._evaluate)
        return self._depths.count_edits(dataset)

    def surveyor(self) -> RabbitSurveyor:
        """See Driver."""
        return RabbitSurveyor(self._evaluate, self.settings.vhost)

    def _evaluate(self, expression: str) -> object:
        self.require_login()
        return evaluate_json(self.node, expression)

    def require_health(self) -> None:
        """See Driver."""
        self.require_login()
        status = node_status(self.node, self.run.topics.current or "", vhost=self.settings.vhost)
        described = len(self.run.nodes)
        if status.reached > described:  # the queue could be where no fault reaches it
            raise OSError(f"its cluster has {status.reached} nodes, but `nodes` names {described}")
        members = max(status.members, described)  # it may not have joined them yet
        if 2 * status.reached <= members:
            raise OSError(f"its part of the cluster has only {status.reached} of {members} nodes")
        if status.alarms:
            raise OSError("it blocks publishers, because it is short of memory or disk space")
        if status.stalled_replicas:
            raise OSError("its replica of the queue is down, or has no leader")

    def find_limits(self) -> Iterator[Limit]:
        """See Driver."""
        self.require_login()
        return node_limits(self.node, f"{self.run.name}_1", vhost=self.settings.vhost)

    def keeps_data_in_memory(self) -> bool:
        """See Driver."""
        return True

    def require_leader_of(self, topic: str) -> None:
        """See BrokerDriver. The leader of a classic queue is the node that keeps it."""
        status = self._status_of(topic)
        if status is None:
            raise OSError(f"it has no queue {topic}")
        if not status.is_led_here:
            raise FollowerError

    def is_drained(self, topic: str) -> bool:
        """See BrokerConnection. A queue is only gone if every node says so."""
        if status := self._status_of(topic):
            return status.messages == 0
        for node in self.run.nodes:
            with closing(type(self)(node, self.timeout_s)) as peer:
                if status := peer._status_of(topic):
                    return status.messages == 0
        return True

    def lacks_topic(self, topic: str) -> bool:
        """See BrokerConnection. A node takes logins only after it has recovered its queues."""
        return self._status_of(topic) is None

    def _status_of(self, topic: str) -> QueueStatus | None:
        self.require_login()
        return queue_status(self.node, topic, vhost=self.settings.vhost)


def _set_prefetch(channel: Channel) -> None:
    channel.call(spec.Basic.Qos(prefetch_count=PREFETCH), spec.Basic.QosOk)


DRIVER = RabbitDriver
