"""Which node is which broker.

Brokers name each other by an id and an advertised address. That address may mean nothing on this
machine, or belong to another server, so the drivers only use the id.
"""

from __future__ import annotations

from typing import NamedTuple
from weakref import WeakKeyDictionary

from kafka.errors import ClusterAuthorizationFailedError

from straybit.stores.driver import LoginError, ServerError
from straybit.stores.kafka import requests
from straybit.stores.kafka.channel import Channel
from straybit.stores.kafka.settings import KafkaSettings
from straybit.stores.node import StoreNode

KafkaNode = StoreNode[KafkaSettings]

NOT_REGISTERED = "it is not registered with the controller"


class Identity(NamedTuple):
    """What a connection to a node has shown. `mechanism` is empty if it needs no login."""

    cluster_id: str
    broker_id: int
    mechanism: str


IDENTITIES: WeakKeyDictionary[KafkaNode, Identity] = WeakKeyDictionary()


def identify(node: KafkaNode, channel: Channel, *, mechanism: str) -> None:
    """Record which broker answers. With ZooKeeper, one that has lost its disk may get a new id."""
    view = requests.describe_cluster(channel)
    known = IDENTITIES.get(node)
    if known and known.cluster_id == view.cluster_id and known.broker_id in view.hosts:
        return
    try:
        broker_id = requests.find_own_id(channel, view.hosts)
    except ClusterAuthorizationFailedError:
        broker_id = None if known else _find_id_by_host(node, view)
    if broker_id is None:
        raise ServerError(NOT_REGISTERED)
    IDENTITIES[node] = Identity(view.cluster_id, broker_id, mechanism)


def _find_id_by_host(node: KafkaNode, view: requests.ClusterView) -> int:
    is_alone = len(node.run.nodes) == len(view.hosts) == 1
    ids = [id_ for id_, host in view.hosts.items() if is_alone or host in node.hosts()]
    if len(ids) != 1:
        raise LoginError(
            "to tell the brokers apart, the user needs DescribeConfigs on the cluster, "
            "or a listener that advertises the name of each service"
        )
    return ids[0]


def find_peer(node: KafkaNode, broker_id: int) -> KafkaNode:
    """Return the node of a broker in the same cluster. Raises OSError."""
    wanted = IDENTITIES[node].cluster_id, broker_id
    for peer in node.run.nodes:
        if (known := IDENTITIES.get(peer)) and (known.cluster_id, known.broker_id) == wanted:
            return peer
    raise OSError(f"none of the `nodes` has answered as broker {broker_id}")
