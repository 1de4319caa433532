"""Which nodes must have written to their disks, for a power failure to prove anything."""

from types import SimpleNamespace
from unittest.mock import create_autospec

import pytest

from straybit import PowerLoss
from straybit.backends.clock import LIVE
from straybit.chaos.disks import NodeDisks
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection, RelayedValues
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.protocol import Conditions, Opening
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.disk.private.protocol import CutResult


class Node(KeyConnection, BatchReader):
    def __init__(self, data, *, has_copy):
        self.data = data
        self.has_copy = has_copy

    def put(self, key, value):
        self.data[key] = value

    def get(self, key):
        return self.data.get(key)

    def read(self, keys):
        return dict(self.data) if self.has_copy else RelayedValues(self.data)


@pytest.fixture
def nodes():
    data = {}
    return {"data": Node(data, has_copy=True), "master": Node(data, has_copy=False)}


@pytest.fixture
def workload(nodes):
    store = Store("db", dict.fromkeys(nodes, (Kind.ADD, Kind.SCAN)), lambda node, _: nodes[node])
    (workload,) = WriteOnce.open(store, Opening(clock=LIVE, timeout_s=10))
    return workload


def doubt_after_cut(workload, **was_written):
    """Cut the power of these nodes. tests/docker/power has the real disks."""
    disks = create_autospec(NodeDisks, instance=True)
    disks.nodes = tuple(was_written)
    disks.cut_power.return_value = {node: CutResult(was_written[node], ()) for node in disks.nodes}
    site = SimpleNamespace(
        members=str.split, disks=SimpleNamespace(of_nodes=lambda *_, **__: disks)
    )
    fault, *_ = PowerLoss("db").bind(site)
    fault.aim(WorkloadSet([workload], LIVE, Conditions()))
    fault.apply()
    return fault.explain_doubt()


def test_a_node_without_a_copy_need_not_write(workload):
    """Reads through it must still show every write."""
    assert doubt_after_cut(workload, data=True, master=False) == ""
    assert "master" in workload.layout.replicas


def test_a_node_with_a_copy_must_write(workload):
    """The writes of the master do not stand in for that."""
    assert doubt_after_cut(workload, data=False, master=True).startswith("data wrote nothing")


def test_a_node_that_gets_a_copy_must_write(workload, nodes):
    """Its latest answer counts."""
    nodes["master"].has_copy = True
    workload.keys.read("master", TrialStage.FAULT)
    assert doubt_after_cut(workload, data=True, master=False).startswith("master wrote nothing")


def test_some_node_must_write(workload):
    """Otherwise the fault could lose nothing."""
    assert doubt_after_cut(workload, master=False).startswith("master wrote nothing")
