"""What shows that a new node has the data itself."""

from contextlib import contextmanager

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.faults.own_copy import CopyEvidence, find_evidence
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.keys import UniqueKeys


class NewNode(KeyConnection, BatchReader):
    """A node and its arrival. `alone`, `own` and `shared` say how many writes each place has."""

    def __init__(self, *, alone, own, shared):
        self.data = {}
        self.is_cut_off = False
        self.alone, self.own, self.shared = alone, own, shared

    def put(self, key, value):
        self.data[key] = value

    add = put

    def get(self, key):
        return self.read([key]).get(key)

    def read(self, keys):
        if not self.is_cut_off:
            return self.data
        if self.alone is None:
            raise TimeoutError("no peer answers")
        return dict(list(self.data.items())[: self.alone])

    @contextmanager
    def cut_off(self, *, from_test):
        assert not from_test, "a driver needs the network"
        self.is_cut_off = True
        yield
        self.is_cut_off = False

    def search_volumes(self, pattern, *, shared):
        values = [value.decode() for value in self.data.values()]
        return set(values[: self.shared if shared else self.own])


@pytest.mark.parametrize(
    ("alone", "own", "shared", "evidence"),
    [
        pytest.param(3, 0, 0, CopyEvidence.READS, id="a replica in memory"),
        pytest.param(None, 3, 0, CopyEvidence.FILES, id="a read that needs a quorum"),
        pytest.param(None, 0, 0, CopyEvidence.NONE, id="a gateway"),
        pytest.param(0, 0, 0, CopyEvidence.NONE, id="a read that hides its error"),
        pytest.param(2, 2, 0, CopyEvidence.NONE, id="a peer answers for a missing write"),
        pytest.param(3, 0, 3, CopyEvidence.NONE, id="a read of a peer's volume"),
        pytest.param(3, 3, 3, CopyEvidence.READS, id="a copy of a peer's volume"),
    ],
)
def test_only_its_own_copy_counts(alone, own, shared, evidence):
    """Every one of these nodes shows all three writes while its peers are there."""
    node = NewNode(alone=alone, own=own, shared=shared)
    store = Store("db", {"new": (Kind.ADD, Kind.SCAN)}, lambda *_: node)
    keys = UniqueKeys(store, store.path, LIVE)
    for _ in range(3):
        keys.write("new")
    assert find_evidence(keys, "new", node) is evidence
