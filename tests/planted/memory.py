"""Stores in memory, beside the nodes of a simulated cluster. A test plants their defects."""

import math
from contextlib import contextmanager
from dataclasses import replace

from straybit.chaos.cluster import with_workload

NODES = ("gossip-1", "gossip-2", "gossip-3")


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


@contextmanager
def as_workload(cluster, nodes, **description):
    """Let the workload use the nodes, as it would a store of x-straybit."""
    with with_workload(cluster, dict(zip(NODES, nodes, strict=True))):
        (store,) = cluster._workloads.stores()
        described = replace(store, outlives_test=True, **description)
        cluster._workloads.stores = lambda: [described]
        yield
