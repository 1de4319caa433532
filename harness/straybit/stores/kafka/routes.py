"""What the library's consumer knows of the cluster.

Theory of operation.
The consumer reads the cluster from a `ClusterMetadata`, whose methods the library documents.
We replace four of them on that one object. Before each connection, the library calls
`broker_metadata`, and gets the address that the broker's node has right now.

It gets no other address: the bootstrap server is `NO_ADDRESS`, and we erase what the brokers
advertise. So a version that ignores these methods cannot connect at all.

The option `proxy_url` would not do. A proxy sees only the advertised address, and not the id.
"""

from __future__ import annotations

from collections.abc import Callable
from threading import Event
from typing import Any

from kafka.cluster import ClusterMetadata

from straybit.stores.kafka.records import PARTITION

NO_ADDRESS = ("", -1)
"""Kafka's own mark for a missing broker. It does not resolve, so no socket is opened."""

Locator = Callable[[int | None], tuple[str, int]]
"""Returns the address of a broker, or for None that of the bootstrap server. Raises OSError."""


class Routes:
    """Makes one consumer find the brokers with `locate`."""

    def __init__(self, cluster: ClusterMetadata, locate: Locator) -> None:
        self._cluster = cluster
        self._locate = locate
        self._updated = Event()
        cluster.broker_metadata = self._broker_metadata
        cluster.update_metadata = self._update_metadata
        cluster.add_coordinator = self._add_coordinator
        # A broker that has just started may not know the topic. That would begin a rebalance,
        # and the library drops one that new metadata has begun if it outlasts a poll.
        cluster.partitions_for_topic = lambda _topic: {PARTITION}

    def request_update(self) -> Event:
        """Return an event that is set once the consumer has processed new metadata."""
        self._updated = Event()
        self._cluster.request_update()
        return self._updated

    def _broker_metadata(self, name: int | str) -> object:
        broker = ClusterMetadata.broker_metadata(self._cluster, name)
        if broker is None:
            return None
        try:
            host, port = self._locate(self._broker_id(name))
        except OSError:
            host, port = NO_ADDRESS  # the library backs off, and asks again
        return type(broker)(node_id=name, host=host, port=port, rack=broker.rack)

    def _broker_id(self, name: int | str) -> int | None:
        if self._cluster.is_bootstrap(name):
            return None
        return int(str(name).removeprefix("coordinator-"))

    def _update_metadata(self, response: Any) -> None:  # noqa: ANN401 - the library has no types
        updated = self._updated  # an update that began before the request does not count
        for broker in response.brokers:
            broker.host, broker.port = NO_ADDRESS
        ClusterMetadata.update_metadata(self._cluster, response)
        if response.brokers:  # the library ignores a response without any
            updated.set()

    def _add_coordinator(self, response: Any, *args: object, **options: object) -> object:  # noqa: ANN401 - as above
        response.host, response.port = NO_ADDRESS
        return ClusterMetadata.add_coordinator(self._cluster, response, *args, **options)
