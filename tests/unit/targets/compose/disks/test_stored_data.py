"""Which of the workload's objects bit rot aims at."""

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.workload.object_client import ObjectClient
from straybit.chaos.workload.session import StoreSession
from straybit.chaos.workload.stores import ClientAccess, DataStore
from straybit.targets.compose.disks.stored_data import (
    await_every_size,
    await_write_on_shard,
    workload_data,
)


class MemoryClient:
    def __init__(self):
        self.values = {}

    def write(self, key, value):
        self.values[key] = value

    def read(self, keys):
        return self.values


class Objects(ClientAccess, ObjectClient):
    """Counts as a store of objects, and needs no S3 server."""


@pytest.mark.parametrize("missed", [b"0134", b"25"])
def test_a_node_that_missed_the_objects_of_one_size_gets_another(missed):
    """Every third object is large, and these are preferred to all small ones."""
    session = StoreSession(DataStore("S3", {"lb": Objects(MemoryClient())}), LIVE)
    assert session.seed(5) == ""
    await_every_size(session, lambda value: value[-1] not in missed)
    needles = [needle.data for needle in workload_data([session]).needles]
    assert b"".join(data[-1:] for data in needles if data.startswith(b"sbdata")) == b"258013467"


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
    clients = {node: ClientAccess(shard) for node, shard in shards.items()}
    session = StoreSession(DataStore("ids", clients, shards={"a", "b"}), LIVE)
    session.seed(5)
    assert not shards["b"].read(session.acknowledged)
    await_write_on_shard(session, "b")
    assert shards["b"].read(session.acknowledged)
