"""NATS JetStream 2.9 and newer, with nats-py. A topic is a stream with one durable consumer."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, ClassVar, Literal, Self, TypeVar
from weakref import WeakKeyDictionary

import msgspec
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error
from nats.js import JetStreamContext, api
from nats.js.errors import APIError, NoStreamResponseError, NotFoundError

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.broker import (
    LOG_KINDS,
    POLL_S,
    LogPage,
    LogReader,
    Message,
    Position,
)
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.broker import MAX_COPIES, BrokerDriver
from straybit.stores.driver import FollowerError, LoginError, ServerError, UnsupportedServerError
from straybit.stores.listeners import Listener
from straybit.stores.nats import room as nats_room
from straybit.stores.nats.contents import read_stream
from straybit.stores.nats.copy import read_copy
from straybit.stores.nats.pull import Puller, message_in
from straybit.stores.nats.survey import NatsSurveyor
from straybit.stores.node import StoreRun
from straybit.stores.own_data.contents import (
    DatasetReader,
    Parts,
    Sample,
)
from straybit.stores.settings import Choice, Count, StoreSettings

T = TypeVar("T")

GROUP = "straybit"
REDELIVERY_S = 5.0
"""The default of 30 s would use up the budget of most recoveries."""
MAX_SILENCE_NS = 3e9
"""A replica answers its leader's heartbeat every second."""
CLOSE_TIMEOUT_S = 0.5
AMPLE_ROOM = 10
"""A server with room for this many times `max_megabytes` counts as having no limit."""

_capacities: WeakKeyDictionary[StoreRun[Any], dict[tuple[str, int], int | None]] = (
    WeakKeyDictionary()
)
"""What the servers let the account store. Finding that out takes a stream, so it is done once."""
_capacities_lock = threading.Lock()


class NatsSettings(StoreSettings, frozen=True, kw_only=True):
    """`storage` and `replicas` are those of straybit's stream."""

    user: str = ""
    password: str = ""
    token: str = ""
    storage: Literal["file", "memory", "auto"] = "file"
    replicas: Count | Literal["auto"] | None = None

    default_port = 4222
    durability: ClassVar[Mapping[str, str]] = {
        "storage": "or file, memory",
        "replicas": "or 1 to 5",
    }
    followers = ("storage", "replicas")

    def copy_from(self, dataset: Dataset) -> dict[str, Choice]:
        """See StoreSettings."""
        storage = Choice("memory", 0) if dataset.volatility else Choice("file", 1)
        copies = dataset.copies or 1
        return {"storage": storage, "replicas": Choice(copies, copies)}

    def for_nodes(self, count: int) -> Self:
        """See StoreSettings."""
        return msgspec.structs.replace(self, replicas=self.replicas or min(count, MAX_COPIES))


class NatsDriver(BrokerDriver[NatsSettings, JetStreamContext], LogReader, DatasetReader):
    """Each server takes messages. A connection has an event loop, which runs during its calls."""

    settings_type = NatsSettings
    item_noun = "message"
    kinds = LOG_KINDS
    server_errors = (APIError, ServerError)
    max_idle_s = 30.0  # it answers no ping meanwhile

    def _open(self) -> JetStreamContext:
        # With a factory, the runner leaves the thread's own event loop alone.
        runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop = self._cleanup.enter_context(runner).get_loop()
        self._loop.set_exception_handler(lambda *_: None)  # each call reports its own failure
        self._nats = client = Client()
        self._errors: list[Exception] = []
        self._puller: Puller | None = None
        self._received: Sequence[Msg] = ()
        self._cleanup.callback(lambda: self._wait(client.close(), CLOSE_TIMEOUT_S))
        self._wait(self._log_in(), self.timeout_s)
        if not self._server.get("jetstream"):
            raise UnsupportedServerError("it runs without JetStream, and so stores no message")
        return client.jetstream(timeout=self.timeout_s)

    async def _log_in(self) -> None:
        async def note(error: Exception) -> None:
            self._errors[:] = [error]

        settings = self.settings
        host, port = self.node.address()
        try:
            await self._nats.connect(
                f"nats://{host}:{port}",
                user=settings.user or None,
                password=settings.password or None,
                token=settings.token or None,
                tls=self.node.tls_context if settings.tls else None,
                allow_reconnect=False,  # it would go to an advertised address
                max_reconnect_attempts=1,
                reconnect_time_wait=0,
                error_cb=note,
            )
        except Error as error:
            if "authorization" not in str(error).lower():
                raise
            if self._server.get("nonce") and not (settings.user or settings.token):
                raise UnsupportedServerError("logins by NKey or JWT are not supported") from None
            raise LoginError(str(error)) from None

    @property
    def _server(self) -> Mapping[str, Any]:
        """The server's greeting, for which the library has no public name."""
        return self._nats._server_info

    def _wait(self, work: Awaitable[T], timeout_s: float) -> T:
        return self._loop.run_until_complete(asyncio.wait_for(work, timeout_s))

    def _ask(self, request: Callable[[JetStreamContext], Awaitable[T]]) -> T:
        with self._request() as jetstream:
            return self._wait(request(jetstream), self.timeout_s)

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        """The server reports a missing permission on the side, and never answers that request."""
        if self._errors and "permissions violation" in str(self._errors[0]).lower():
            return LoginError(str(self._errors.pop()))
        return _MissingError(error.description) if isinstance(error, NotFoundError) else None

    def _translate(self, error: Exception, began: float) -> OSError:
        """If the server rejects a message, the library reports that on the side, and waits on."""
        translated = super()._translate(error, began)
        is_explained = isinstance(translated, TimeoutError) and bool(self._errors)
        return OSError(self._explain(error)) if is_explained else translated

    def _explain(self, error: Exception) -> str:
        if isinstance(error, NoStreamResponseError):
            return "the stream has no leader, or does not exist"
        return super()._explain(self._errors[0] if self._errors else error)

    # -- messages ----------------------------------------------------------------------------------

    def create_topic(self, topic: str) -> None:
        """See BrokerConnection."""
        stream = self._stream_of(topic)
        consumer = api.ConsumerConfig(durable_name=GROUP, ack_wait=REDELIVERY_S)
        self._ask(lambda jetstream: jetstream.add_stream(stream))
        self._ask(lambda jetstream: jetstream.add_consumer(topic, consumer))

    @property
    def _layout(self) -> tuple[str, int]:
        """The storage and the replicas of the current stream."""
        settings = self.node.settings_in_force
        return settings.storage, int(settings.replicas or 1)

    def _stream_of(self, topic: str) -> api.StreamConfig:
        storage, replicas = self._layout
        return api.StreamConfig(
            name=topic,
            subjects=[topic],
            storage=api.StorageType(storage),
            num_replicas=replicas,
        )

    def remove_data(self) -> None:
        """See Driver."""
        super().remove_data()
        self.remove_topic(self._spare_topic)

    def remove_topic(self, topic: str) -> None:
        """See BrokerConnection."""
        with suppress(_MissingError):
            self._ask(lambda jetstream: jetstream.delete_stream(topic))

    def send(self, topic: str, values: Sequence[bytes]) -> list[Position]:
        """See BrokerConnection."""

        async def publish(jetstream: JetStreamContext) -> list[api.PubAck]:
            sends = [await jetstream.publish_async(topic, value) for value in values]
            return await asyncio.gather(*sends)

        return [Position(0, reply.seq) for reply in self._ask(publish)]

    def receive(self, topic: str) -> list[Message]:
        """See BrokerConnection."""

        async def pull(jetstream: JetStreamContext) -> list[Message]:
            if self._puller is None:
                await jetstream.consumer_info(topic, GROUP)  # a pull would not say that it is gone
                self._puller = Puller(self._nats, topic, GROUP)
                await self._puller.open()
            self._received = await self._puller.pull(self.max_batch, POLL_S)
            return list(map(message_in, self._received))

        return self._ask(pull)

    def acknowledge(self, topic: str) -> None:
        """See BrokerConnection."""

        async def acknowledge_each(_: JetStreamContext) -> None:
            for message in self._received:
                await message.ack()
            await self._nats.flush()

        self._ask(acknowledge_each)

    def is_drained(self, topic: str) -> bool:
        """See BrokerConnection."""
        try:
            consumer = self._ask(lambda jetstream: jetstream.consumer_info(topic, GROUP))
        except _MissingError:
            return True
        if consumer.cluster and not consumer.cluster.leader:
            raise OSError("the consumer has no leader")
        return not (consumer.num_pending or consumer.num_ack_pending)

    def read_log(self, topic: str, start: Mapping[int, int]) -> LogPage | None:
        """See LogReader."""
        try:
            group = self._group_of(topic)
        except _MissingError:
            return LogPage((), is_last=True)
        name = self._server["server_name"]
        if name not in (group.leader, *(peer.name for peer in group.replicas or ())):
            return None
        return self._ask(lambda _: read_copy(self._nats, topic, name, start.get(0, 1)))

    # -- before writing ----------------------------------------------------------------------------

    @property
    def _spare_topic(self) -> str:
        """A name like those of the tests' topics, to which nothing is sent."""
        return f"{self.run.name}_room"

    def find_listeners(self) -> Iterator[Listener]:
        """See Driver."""
        subject = f"{self.run.name}_0"
        yield from self._ask(lambda jetstream: nats_room.find_streams(jetstream, subject))
        yield from self._ask(
            lambda _: nats_room.find_subscribers(
                self._nats, subject, server_id=self._server["server_id"], timeout_s=self.timeout_s
            )
        )

    def find_limits(self) -> Iterator[Limit]:
        """See Driver. The servers have reserved the room of an account that has a limit."""
        storage, replicas = self._layout
        usage = self._ask(
            lambda _: nats_room.read_usage(self._nats, replicas=replicas, timeout_s=self.timeout_s)
        )
        if limits := list(nats_room.account_limits(usage, storage)):
            yield from limits
            return
        used = usage["memory" if storage == "memory" else "storage"]
        with _capacities_lock:
            capacities = _capacities.setdefault(self.run, {})
            if (storage, replicas) not in capacities:
                capacities[storage, replicas] = self._measure_capacity(used)
        if (capacity := capacities[storage, replicas]) is not None:
            yield Limit(f"max_{storage}_store", capacity, used)

    def _measure_capacity(self, used: int) -> int | None:
        """Before it reserves room, a cluster subtracts what is used. A single server does not."""
        most = used + round(AMPLE_ROOM * self.settings.max_megabytes * 1e6)
        stream = self._stream_of(self._spare_topic)
        size = self._ask(lambda jetstream: nats_room.find_reservable(jetstream, stream, most))
        if size == most:
            return None
        return size + used if self._server.get("cluster") else size

    def keeps_data_in_memory(self) -> bool:
        """See Driver."""
        return self.node.settings_in_force.storage == "memory"

    # -- the node ----------------------------------------------------------------------------------

    def _group_of(self, topic: str) -> api.ClusterInfo:
        """Return the servers of a stream, as its leader sees them."""
        group = self._ask(lambda jetstream: jetstream.stream_info(topic)).cluster
        if group is None or not self._server.get("cluster"):
            return api.ClusterInfo(leader=self._server["server_name"])
        if not group.leader:
            raise OSError("the stream has no leader")
        return group

    def require_login(self) -> None:
        """See Driver. In a cluster, only the leader of all servers answers this."""
        self._ask(lambda jetstream: jetstream.account_info())

    def require_leader_of(self, topic: str) -> None:
        """See BrokerDriver."""
        if self._group_of(topic).leader != self._server["server_name"]:
            raise FollowerError

    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """See DatasetReader."""
        server = self._greeting()["server_name"]
        return self._ask(lambda jetstream: read_stream(jetstream, dataset, sample, server=server))

    def surveyor(self) -> NatsSurveyor:
        """See Driver."""
        return NatsSurveyor(self._greeting, self._streams_from)

    def _greeting(self) -> Mapping[str, Any]:
        self._connected()
        return self._server

    def _streams_from(self, offset: int) -> Sequence[api.StreamInfo]:
        return self._ask(lambda jetstream: jetstream.streams_info(offset))

    def require_health(self) -> None:
        """See Driver. The workload reports a stream that is gone."""
        self.require_login()
        if (topic := self.run.topics.current) is None:
            return
        with suppress(_MissingError):
            for peer in self._group_of(topic).replicas or ():
                is_heard = peer.current or 0 < (peer.active or 0) < MAX_SILENCE_NS
                if peer.name == self._server["server_name"] and not is_heard:
                    raise OSError("the leader of the stream does not hear from it")


class _MissingError(RefusedError):
    """The server says that a stream or a consumer does not exist."""


DRIVER = NatsDriver
