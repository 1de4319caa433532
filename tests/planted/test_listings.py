"""A stale listing breaks a promise, even if reads repair it, but it is no harm."""

import itertools
from collections import ChainMap
from contextlib import nullcontext

import pytest

from straybit import Kill, TrialFailed
from straybit.chaos.history.operations import DataModel
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import Deleter, KeyConnection, Lister
from straybit.chaos.workload.connections.store import Store

from .memory import NODES, with_stores

LATENCY_S = 0.01
SERVER_COUNT = 8


class IndexedStore(KeyConnection, Deleter, Lister):
    """Lists its objects from an index, in which each read repairs its key."""

    def __init__(self, clock):
        self.objects = {}
        self.index = {}
        self.indexes_in_turn = itertools.repeat(self.index)
        self.clock = clock

    def put(self, key, value):
        self.clock.pause(LATENCY_S)
        self.objects[key] = self.index[key] = value

    def delete(self, key):
        self.put(key, None)

    def get(self, key):
        self.clock.pause(LATENCY_S)
        self.index[key] = self.objects.get(key)
        return self.index[key]

    def list_sizes(self, prefix):
        self.clock.pause(LATENCY_S)
        index = next(self.indexes_in_turn)
        return {key: len(value) for key, value in index.items() if value}


@pytest.fixture
def store(simulated):
    store = IndexedStore(simulated.clock)
    runs = iter(range(100))
    nodes = {node: {Kind.GET, Kind.PUT, Kind.DELETE, Kind.LIST} for node in NODES}
    described = Store(
        "objects", nodes, lambda *_: store, stores_objects=True, new_run=runs.__next__
    )
    with with_stores(simulated, described):
        yield store


@pytest.mark.parametrize("returns_stale", [False, True])
def test_reading_back_does_not_hide_a_stale_listing(simulated, store, returns_stale):
    """The node returns with an old index of keys that clients have stopped using."""
    with simulated.trial(Kill("gossip-1"), workload="mixed") as trial:
        old_index = dict(store.index)
        trial.watch(10)
        if returns_stale:
            store.index |= old_index
    with pytest.raises(TrialFailed, match="LIST") if returns_stale else nullcontext():
        trial.expect_fresh_listings()


@pytest.mark.parametrize("stale_server", [0, SERVER_COUNT - 1])
def test_every_server_behind_a_balancer_is_listed(simulated, store, stale_server):
    """One of the servers that take turns has an old entry for one key."""
    simulated._workloads.stores()[0].server_count = SERVER_COUNT
    with simulated.trial(Kill("gossip-1"), workload="mixed") as trial:
        old_index = dict(store.index)
        trial.watch(10)
        key = min(key for key, value in old_index.items() if value != store.index[key])
        indexes = [store.index] * SERVER_COUNT
        indexes[stale_server] = ChainMap({key: old_index[key]}, store.index)
        store.indexes_in_turn = itertools.cycle(indexes)
    with pytest.raises(TrialFailed, match="LIST"):
        trial.expect_fresh_listings()


def test_listings_that_begin_to_lag_are_left_out(simulated, store):
    """The trial begins, although they worked in the one before."""
    with simulated.trial(workload="mixed"):
        pass
    store.list_sizes = lambda _: {}
    with simulated.trial(workload="mixed") as trial:
        pass
    assert list(trial.history.layouts_of(DataModel.MIXED)[0].left_out) == ["LIST"]
