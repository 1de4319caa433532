"""Stores in memory, beside the nodes of a simulated cluster. A test plants their defects."""

import math
from contextlib import contextmanager

from straybit.chaos.cluster import with_workload
from straybit.chaos.workload.connections.client import ClientConnection, kinds_of
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.survey import Survey

NODES = ("gossip-1", "gossip-2", "gossip-3")
IDS = {Kind.ADD, Kind.SCAN}
"""The kinds of a store that only has `write` and `read`."""


class MemoryNode:
    """A `Client` whose writes also go to its `followers`."""

    def __init__(self, clock):
        self.data = {}
        self.followers = []
        self.is_read_only = False
        self.lifetime_s = math.inf
        self._clock = clock

    def write(self, key, value):
        self._clock.pause(0.001)
        if self.is_read_only:
            raise OSError("READONLY")
        for node in (self, *self.followers):
            node.data[key] = value, self._clock.now()

    def read(self, keys):
        self._clock.pause(0.001)
        oldest = self._clock.now() - self.lifetime_s
        return {key: value for key, (value, at) in self.data.items() if at > oldest}


def replicas(clock):
    """Return three nodes that each get every write."""
    nodes = [MemoryNode(clock) for _ in NODES]
    for node in nodes:
        node.followers = nodes
    return nodes


def store_of(nodes, *, kinds=None, name="memory", adapter=ClientConnection, **facts):
    """Return these clients as a store that x-straybit could describe."""
    clients = dict(zip(NODES, nodes, strict=True))
    return Store(
        name,
        {node: kinds or kinds_of(client) for node, client in clients.items()},
        lambda node, _: adapter(clients[node], None),
        **facts,
    )


@contextmanager
def with_stores(cluster, *stores):
    """Let the workloads use these stores, and no others."""
    for store in stores:
        Survey(store, store.path, cluster.clock).conclude()
    with with_workload(cluster):
        cluster._workloads.stores = lambda: stores
        yield


def as_workload(cluster, nodes, **description):
    """Let the workloads use the nodes as one store."""
    return with_stores(cluster, store_of(nodes, **description))
