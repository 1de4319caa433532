"""Kafka, with KRaft or ZooKeeper.

Theory of operation.
The library's producer and admin client choose a broker by themselves. This driver must ask its own
node, so it sends the library's requests over one socket. A leader that is cut off from its peers
then keeps getting messages, as it does from an application that has not heard of the new one.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Self

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.broker import LogReader
from straybit.stores.own_data.contents import (
    DatasetReader,
    Parts,
    Sample,
)

# On Python 3.11 and 3.12, the library loads each of its schemas with a deprecated function.
with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    from kafka import errors

from straybit.backends.clock import LIVE
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.broker import LOG_KINDS, POLL_S, LogPage, Message, Position
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.broker import BrokerDriver
from straybit.stores.driver import FollowerError, LoginError, ServerError, T, before_sending
from straybit.stores.kafka import requests
from straybit.stores.kafka.channel import MECHANISMS, Channel, supported_among
from straybit.stores.kafka.consumer import GroupMember, require_fitting_library
from straybit.stores.kafka.contents import read_topic
from straybit.stores.kafka.directory import (
    IDENTITIES,
    NOT_REGISTERED,
    KafkaNode,
    find_peer,
    identify,
)
from straybit.stores.kafka.records import PARTITION, build_batch, parse_page
from straybit.stores.kafka.settings import KafkaSettings
from straybit.stores.kafka.survey import KafkaSurveyor
from straybit.stores.listeners import Listener

# NOT_LEADER_OR_FOLLOWER is no refusal: a leader also says that if it steps down after the append.
_REFUSALS = (
    errors.CorruptRecordError,
    errors.MessageSizeTooLargeError,
    errors.NotEnoughReplicasError,
)
_ALL_REPLICAS = -1
_TOPIC_PREFIX = "straybit_"


class KafkaDriver(BrokerDriver[KafkaSettings, Channel], LogReader, DatasetReader):
    """Each topic has one partition, whose leader takes the messages."""

    settings_type = KafkaSettings
    item_noun = "message"
    only_leaders_write = True
    takes_proxies = False
    kinds = LOG_KINDS
    server_errors = (ServerError, errors.BrokerResponseError)

    def __init__(self, node: KafkaNode, timeout_s: float) -> None:
        super().__init__(node, timeout_s)
        self._timeout_ms = round(timeout_s * 1000)
        self._member: GroupMember | None = None

    # -- the connection ----------------------------------------------------------------------------

    def _open(self) -> Channel:
        *others, last = self._mechanisms()
        for mechanism in others:
            with suppress(LoginError):
                return self._log_in(mechanism)
        return self._log_in(last)

    def _mechanisms(self) -> list[str]:
        """Return the SASL mechanisms to try. An empty name stands for no login."""
        if known := IDENTITIES.get(self.node):
            return [known.mechanism]
        if self.settings.mechanism:
            return supported_among([self.settings.mechanism.upper()])
        offered = self._new_channel().choose_mechanism(MECHANISMS[0])
        return supported_among(offered) if offered else [""]

    def _new_channel(self) -> Channel:
        self._disconnect()
        return Channel(self._open_socket())

    def _log_in(self, mechanism: str) -> Channel:
        if mechanism and not self.settings.user:
            raise LoginError("the listener needs a user and a password")
        channel = self._new_channel()
        if mechanism:
            channel.log_in(mechanism, user=self.settings.user, password=self.settings.password)
        identify(self.node, channel, mechanism=mechanism)
        return channel

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        if isinstance(error, errors.AuthorizationError):
            return LoginError(str(error))
        if isinstance(error, errors.NotControllerError):
            return FollowerError("it is not the controller", host="the controller")
        return RefusedError(str(error)) if isinstance(error, _REFUSALS) else None

    def _ask(self, request: Callable[[Channel, str], T], topic: str) -> T:
        with self._request() as channel:
            return request(channel, topic)

    def _ask_controller(self, request: Callable[[Channel, str], None], topic: str) -> None:
        """With KRaft, each broker forwards the request. With ZooKeeper, only one takes it."""
        self._wherever(lambda driver: driver._ask(request, topic))

    def _broker(self, broker_id: int) -> Self:
        self._identify_peers()
        node = find_peer(self.node, broker_id)
        if node is self.node:
            return self
        return self._peers.setdefault(node.name, type(self)(node, self.timeout_s))

    def _coordinator(self, topic: str) -> Self:
        return self._broker(self._ask(requests.find_coordinator, topic))

    def _identify_peers(self) -> None:
        for node in self.run.nodes:
            if node not in IDENTITIES:
                with suppress(OSError), closing(type(self)(node, self.timeout_s)) as peer:
                    peer.require_login()

    def close(self) -> None:
        """See Connection."""
        self._leave_group()
        super().close()

    # -- the cluster -------------------------------------------------------------------------------

    @property
    def _own_id(self) -> int:
        return IDENTITIES[self.node].broker_id

    def _view(self, topic: str | None) -> requests.ClusterView:
        """A broker that does not list itself may not have heard of any topic yet."""
        with self._request() as channel:
            view = requests.describe_cluster(channel, topic)
            if self._own_id not in view.hosts:
                raise ServerError(NOT_REGISTERED)
        return view

    def _leader_of(self, topic: str) -> int:
        placement = self._view(topic).placement
        if placement is None:
            raise OSError("it does not know the topic")
        if placement.leader is None:
            raise OSError("the topic has no leader")
        return placement.leader

    def require_login(self) -> None:
        """See BrokerDriver."""
        self._view(None)

    def require_leader_of(self, topic: str) -> None:
        """See BrokerDriver."""
        if self._leader_of(topic) != self._own_id:
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        self.require_login()
        with self._request() as channel:
            return read_topic(channel, dataset, sample, broker_id=self._own_id)

    def surveyor(self) -> KafkaSurveyor:
        """See Driver."""
        return KafkaSurveyor(self._request, self.run.topics.current, lambda: self._own_id)

    def require_health(self) -> None:
        """See Driver. A replica of the test's topic must also be in sync."""
        _, hosts, placement = self._view(self.run.topics.current)
        if len(hosts) < len(self.run.nodes):
            raise OSError(f"it sees {len(hosts)} of {len(self.run.nodes)} brokers")
        if placement is None or self._own_id not in placement.replicas:
            return
        if placement.leader is None:
            raise OSError("the topic has no leader")
        if self._own_id not in placement.in_sync:
            raise OSError("its replica of the topic is not in sync")

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver. Clients resolve their own patterns, so only a topic of ours reveals one."""
        for group in self._ask(requests.groups_on, _TOPIC_PREFIX):
            if not group.startswith(_TOPIC_PREFIX):
                effect = f"the consumer group {group} subscribes to straybit's topics"
                yield Listener(group, effect, f"Let its pattern leave out `{_TOPIC_PREFIX}.*`")

    # -- topics ------------------------------------------------------------------------------------

    def create_topic(self, topic: str) -> None:
        """See BrokerConnection. It also waits for the leader and the group's coordinator."""
        settings = self.node.settings_in_force
        assert isinstance(settings.replication_factor, int)
        create = partial(
            requests.create_topic,
            copies=settings.replication_factor,
            configs=settings.topic_configs(),
            timeout_ms=self._timeout_ms,
        )
        self._ask_controller(create, topic)

        def find_problems() -> Iterator[str]:
            try:
                self._count_unconsumed(topic)
            except OSError as error:
                yield str(error)

        if problems := await_no_problems(find_problems, LIVE, self.timeout_s, every_s=POLL_S):
            raise OSError(problems[0])

    def remove_topic(self, topic: str) -> None:
        """See BrokerConnection."""
        self._ask_controller(partial(requests.delete_topic, timeout_ms=self._timeout_ms), topic)
        self._coordinator(topic)._ask(requests.delete_group, topic)

    def is_drained(self, topic: str) -> bool:
        """See BrokerConnection."""
        return self._view(topic).placement is None or self._count_unconsumed(topic) <= 0

    def _count_unconsumed(self, topic: str) -> int:
        committed = self._coordinator(topic)._ask(requests.committed_offset, topic)
        leader = self._broker(self._leader_of(topic))
        first = leader._ask(requests.first_offset, topic)
        return leader._ask(requests.end_offset, topic) - max(first, committed)

    # -- messages ----------------------------------------------------------------------------------

    def send(self, topic: str, values: Sequence[bytes]) -> list[Position]:
        """See BrokerConnection."""
        with before_sending():
            self.require_leader_of(topic)
        acks = _ALL_REPLICAS if self.settings.acks == "all" else self.settings.acks
        with self._request() as channel:
            first = requests.produce(
                channel, topic, batch=build_batch(values), acks=acks, timeout_ms=self._timeout_ms
            )
        return [Position(PARTITION, first + index) for index in range(len(values))]

    def receive(self, topic: str) -> list[Message]:
        """See BrokerConnection. After an error, it resumes from the group's last commit."""
        if self._member is None or self._member.topic != topic:
            self._leave_group()
            self.require_login()
            self._identify_peers()
            self._member = GroupMember.through(self.node, topic, timeout_ms=self._timeout_ms)
        try:
            return self._member.poll()
        except OSError:
            self._leave_group()
            raise

    def acknowledge(self, topic: str) -> None:
        """See BrokerConnection."""
        if self._member is None or self._member.topic != topic:
            raise RefusedError("it is no member of the group")
        self._member.commit()

    def _leave_group(self) -> None:
        if self._member is not None:
            self._member.close()
            self._member = None

    def read_log(self, topic: str, start: Mapping[int, int]) -> LogPage | None:
        """See LogReader. A copy ends at its high watermark."""
        placement = self._view(topic).placement
        if placement is None:
            return LogPage([], is_last=True)
        if self._own_id not in placement.replicas:
            return None
        with self._request() as channel:
            offset = max(start.get(PARTITION, 0), requests.first_offset(channel, topic))
            try:
                data, end = requests.fetch(channel, topic, offset=offset)
            except errors.OffsetOutOfRangeError:
                return LogPage([], is_last=True)
        return parse_page(data, start=offset, end=end)


require_fitting_library()

DRIVER = KafkaDriver
