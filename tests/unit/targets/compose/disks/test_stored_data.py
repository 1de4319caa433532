"""Which of the workload's objects bit rot aims at."""

from unittest.mock import Mock

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.workload.connections.client import ClientConnection, kinds_of
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import seed
from straybit.targets.compose.disks.stored_data import (
    await_every_size,
    await_write_on_shard,
    why_unreadable,
    workload_data,
)


class MemoryClient:
    def __init__(self):
        self.values = {}

    def write(self, key, value):
        self.values[key] = value

    def read(self, keys):
        return self.values


def keys_in(clients, **facts):
    kinds = {node: kinds_of(client) for node, client in clients.items()}
    store = Store("", kinds, lambda node, _: ClientConnection(clients[node], None), **facts)
    return UniqueKeys(store, store.path, LIVE)


@pytest.mark.parametrize("missed", [b"0134", b"25"])
def test_a_node_that_missed_the_objects_of_one_size_gets_another(missed):
    """Every third object is large, and these are preferred to all small ones."""
    keys = keys_in({"lb": MemoryClient()}, stores_objects=True)
    seed(keys, 5)
    await_every_size(keys, lambda value: value[-1] not in missed)
    needles = [needle.data for needle in workload_data([keys]).needles]
    assert b"".join(data[-1:] for data in needles if data.startswith(b"sbdata")) == b"258013467"


def test_the_padding_is_searched_after_the_ids():
    """A store that compresses its files may have no whole id in them."""
    client = MemoryClient()
    keys = keys_in({"db": client}, takes_long_values=True)
    seed(keys, 5)
    first, *_, last = workload_data([keys]).needles
    assert first.data.startswith(b"sbdata")
    assert any(last.data in value[len(first.data) :] for value in client.values.values())


class Shard:
    def __init__(self, values, last_digits):
        self.values = values
        self.last_digits = last_digits

    def write(self, key, value):
        self.values[key] = value

    def read(self, keys):
        return {key: self.values[key] for key in keys if key[-1] in self.last_digits}


def test_a_shard_that_missed_the_first_writes_gets_one():
    """Its files would otherwise have nothing to damage."""
    values = {}
    shards = {"a": Shard(values, "0123456789abcde"), "b": Shard(values, "f")}
    keys = keys_in(shards)
    keys.path.shards = {"a", "b"}
    seed(keys, 5)
    assert not shards["b"].read(keys.acknowledged)
    await_write_on_shard(keys, "b")
    assert shards["b"].read(keys.acknowledged)


def test_the_error_of_a_node_that_cannot_be_read_is_kept():
    """The advice must not ask for a `read` that it has."""
    leader, follower = MemoryClient(), MemoryClient()
    follower.values = leader.values
    follower.read = Mock(side_effect=OSError("MOVED a"))
    keys = keys_in({"a": leader, "b": follower})
    seed(keys, 5)
    assert [why_unreadable([keys], node) for node in "abc"] == ["", "MOVED a", ""]
