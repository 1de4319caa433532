"""Trials stay within a store's room, and have no verdict if that is too small."""

import re

import pytest

from straybit import InvalidTrial, Kill, Storm, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.workload.connections.limits import Limit
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.connections.room import Inspection, Room

from .broker import Broker, Log
from .memory import as_workload, replicas
from .test_load import writes_during_fault


def used_by(node):
    return sum(100 + len(key) + len(value) for key, (value, _) in node.data.items())


class Limited:
    """A room of `size` bytes, of which `used()` are taken."""

    def __init__(self, cluster, monkeypatch, size, used):
        self.size, self.objection = size, ""
        self._used = used
        refusals = []
        self.room = Room(self._inspect, lambda why: refusals.append((cluster.clock.now(), why)))
        # A compose system does this for its stores.
        monkeypatch.setattr(
            cluster._trials.system,
            "limits_reached",
            lambda since: [why for at, why in refusals[-1:] if at >= since],
        )

    def _inspect(self):
        limit = Limit("maxmemory", self.size, self._used())
        return Inspection({"gossip-1": [limit]}, self.objection)


@pytest.fixture
def nodes(simulated):
    return replicas(simulated.clock)


@pytest.fixture
def limited(simulated, monkeypatch, nodes):
    return lambda size: Limited(simulated, monkeypatch, size, lambda: used_by(nodes[0]))


def hold(cluster, action=lambda: None, *, seconds=2):
    with cluster.trial(Kill("gossip-1")) as trial:
        trial.watch(seconds)
        action()
    trial.expect_recovered()
    return trial


def test_the_load_slows_down_and_says_so(simulated, nodes, limited):
    """Each of many trials still gets some of it, and a loss is still found."""
    store = limited(10_000_000)
    with as_workload(simulated, nodes, load=Load(), room=store.room):
        for _ in range(4):
            trial = hold(simulated)
            remarks = str(describe_data(trial.history))
            assert "writes a second, to stay well below maxmemory on gossip-1" in remarks
            rate = int(re.search(r"only (\d+) writes", remarks)[1])
            assert rate > 25
            assert len(writes_during_fault(trial)) == pytest.approx(2 * (rate + 15), rel=0.1)
        with pytest.raises(TrialFailed, match="missing on gossip-3"):
            hold(simulated, nodes[2].data.clear)


def test_ample_room_changes_nothing(simulated, nodes, limited):
    """The load keeps its rate."""
    with as_workload(simulated, nodes, load=Load(200), room=limited(10**9).room):
        assert "maxmemory" not in str(describe_data(hold(simulated).history))
    assert len(nodes[0].data) > 400


def test_a_storm_does_not_rush_into_the_limit(simulated, nodes, limited):
    """One rush would take all of this room."""
    with as_workload(simulated, nodes, load=Load(), room=limited(3_000_000).room):
        with simulated.trial(Storm(rounds=2, faults=[Kill], nodes=["gossip-1"])):
            pass
    assert used_by(nodes[0]) < 1_500_000


def test_a_trial_that_runs_out_of_room_has_no_verdict(simulated, nodes, limited):
    """The store is not blamed for the writes that straybit has held back."""
    with as_workload(simulated, nodes, load=Load(), room=limited(600_000).room):
        began = simulated.clock.now()
        with pytest.raises(InvalidTrial, match="maxmemory on gossip-1 leaves too little room"):
            hold(simulated, seconds=80)
    assert simulated.clock.now() - began < 85, "it has waited for writes that it does not send"
    assert used_by(nodes[0]) < 300_000


@pytest.mark.parametrize("change", [{"size": 1000}, {"objection": "maxmemory has a listener"}])
def test_each_trial_looks_again(simulated, nodes, limited, change):
    """It neither writes nor applies its fault, and a later one has a verdict again."""
    store = limited(10**9)
    with as_workload(simulated, nodes, room=store.room):
        count = len(nodes[0].data)
        vars(store).update(change)
        with pytest.raises(InvalidTrial, match="maxmemory"):
            hold(simulated)
        assert len(nodes[0].data) == count
        assert not simulated._trials.made[-1].history.periods
        store.size, store.objection = 10**9, ""
        hold(simulated)


def test_only_a_node_that_has_left_loses_its_limits():
    """One that is silent may come back."""
    full = Inspection({"a": [Limit("maxmemory", 100, 100)]})
    room = Room(iter([full, Inspection(silent=["a"]), Inspection()]).__next__)
    assert [bool(room.review()) for _ in range(3)] == [True, True, False]


def test_messages_count_too(simulated, monkeypatch):
    """A broker's producers slow down in the same way."""
    broker = Broker(simulated)
    store = Limited(simulated, monkeypatch, 5_000_000, lambda: 100 * broker.next_offset)
    with broker.serve(Log):
        (served,) = simulated._workloads.stores()
        served.room, served.load = store.room, Load()
        assert "to stay well below maxmemory" in str(describe_data(hold(simulated).history))
        assert broker.next_offset < 500
        store.size = 100 * broker.next_offset + 200_000
        with pytest.raises(InvalidTrial, match="maxmemory"):
            hold(simulated, seconds=20)
