"""Which of the workload's objects bit rot aims at."""

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.workload.object_client import ObjectClient
from straybit.chaos.workload.session import StoreSession
from straybit.chaos.workload.stores import DataStore
from straybit.targets.compose.disks.stored_data import await_every_size, workload_data


class MemoryClient(ObjectClient):
    def __init__(self):
        self.values = {}

    def write(self, key, value):
        self.values[key] = value

    def read(self, keys):
        return self.values


@pytest.mark.parametrize("missed", [b"0134", b"25"])
def test_a_node_that_missed_the_objects_of_one_size_gets_another(missed):
    """Every third object is large, and these are preferred to all small ones."""
    session = StoreSession(DataStore("S3", {"lb": MemoryClient()}), LIVE)
    session.seed(5)
    await_every_size(session, lambda value: value[-1] not in missed)
    needles = [needle.data for needle in workload_data([session]).needles]
    assert b"".join(data[-1:] for data in needles if data.startswith(b"sbdata")) == b"258013467"
