"""A rolling restart, and the longest time without a successful write."""

import itertools
import math

import pytest

from straybit import InvalidTrial, Join, Kill, RollingRestart, Step, Storm, TrialFailed
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery, RefusedError
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection
from straybit.chaos.workload.connections.store import Store
from straybit_faults.flip import FlipIdError

from .memory import IDS, NODES, with_stores

ROLL = RollingRestart(NODES)


class Database:
    """Only the leader takes writes. A node that has stopped shows no new ones for `lag_s`."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.leader = NODES[0]
        self.log = []
        self.lag_s = 0
        self.stopped_at = {}
        self.on_stop = lambda node: None

    def stop(self, node):
        self.stopped_at[node] = self.cluster.clock.now()
        self.on_stop(node)


class NodeConnection(LeaderQuery, KeyConnection, BatchReader):
    get = put = None

    def __init__(self, database, node):
        self._database = database
        self._clock = database.cluster.clock
        self._node = node

    def _require_running(self):
        self._clock.pause(0.001)
        if not self._database.cluster.in_service(self._node):
            raise RefusedError("it is down")

    def require_leader(self):
        self._require_running()
        if self._node != self._database.leader:
            raise RefusedError("it follows")

    def add(self, key, value):
        self.require_leader()
        self._database.log.append((self._clock.now(), key, value))

    def read(self, keys):
        self._require_running()
        until = self._database.stopped_at.get(self._node, math.inf)
        if self._clock.now() >= until + self._database.lag_s:
            until = math.inf
        return {key: value for at, key, value in self._database.log if at <= until}


@pytest.fixture
def database(simulated, monkeypatch):
    database = Database(simulated)
    machines = type(simulated._site.machines)
    terminate = machines.terminate

    def stop(self, node):
        if simulated.in_service(node):
            database.stop(node)
        terminate(self, node)

    monkeypatch.setattr(machines, "terminate", stop)
    kinds = dict.fromkeys(NODES, IDS | {Kind.LEADER})
    store = Store("db", kinds, lambda node, _: NodeConnection(database, node))
    simulated._site.stores = lambda: [store]
    with with_stores(simulated, store):
        yield database


def play(cluster, *faults):
    with cluster.trial(*faults) as trial:
        pass
    return trial


def test_the_leader_comes_last(simulated, database):
    """Each restart has its own receipt and recovery, and the record names the roll once."""
    trial = play(simulated, ROLL)
    trial.expect_recovered()
    assert list(database.stopped_at) == [*NODES[1:], NODES[0]]
    assert trial.record.host_faults == (repr(ROLL),)


def test_a_node_that_takes_the_lead_meanwhile_comes_last(simulated, database):
    """The order is not fixed at the start."""
    database.on_stop = lambda _: setattr(database, "leader", NODES[2])
    play(simulated, ROLL)
    assert list(database.stopped_at) == [NODES[1], NODES[0], NODES[2]]


def test_each_node_catches_up_before_the_next_one_stops(simulated, database):
    """Its health returns long before its data."""
    database.lag_s = 5.5
    play(simulated, Step(ROLL, for_s=1))
    times = database.stopped_at.values()
    assert min(later - earlier for earlier, later in itertools.pairwise(times)) > 5.5


def test_a_clean_stop_that_loses_the_last_write_fails(simulated, database):
    """The planted defect."""
    database.on_stop = lambda node: node == database.leader and database.log.pop()
    with pytest.raises(TrialFailed, match=r"1 of \d+ acknowledged writes is missing"):
        play(simulated, ROLL)


@pytest.mark.parametrize("lag_s", [11.5, math.inf])
def test_a_node_that_does_not_catch_up_stops_the_roll(simulated, database, lag_s):
    """A roll that was cut short fails, even if the node catches up just afterwards."""
    database.lag_s = lag_s
    with pytest.raises(TrialFailed, match="the roll stopped after the restart of gossip-2"):
        play(simulated, Step(ROLL, for_s=1))
    assert list(database.stopped_at) == [NODES[1]]


@pytest.mark.parametrize(
    ("faults", "message"),
    [
        ([ROLL, Kill(NODES[0])], "must come before or after it"),
        ([RollingRestart("gosip-1")], "there is no service"),
        ([RollingRestart(NODES, image="")], "has an empty argument"),
        ([RollingRestart(NODES, image="db:2")], "needs the containers of a compose file"),
        ([Join("spare")], "needs the containers of a compose file"),
    ],
)
def test_an_impossible_plan_is_refused_at_once(simulated, faults, message):
    """Nothing has been stopped by then."""
    with pytest.raises(FlipIdError, match=message):
        simulated.trial(*faults)


def test_a_roll_is_a_part_of_any_plan(simulated, database):
    """Two rolls follow each other, and `when_back` waits for both."""
    trial = play(simulated, ROLL, ROLL, Step(Kill(NODES[1]), for_s=1, when_back=True))
    periods = trial.history.faults
    assert [period.kind for period in periods] == ["Restart"] * 6 + ["Kill"]
    assert all(first.ended < second.began for first, second in itertools.pairwise(periods))


@pytest.mark.parametrize(("node", "outage_s"), [(NODES[0], 3), (NODES[1], 0)])
def test_only_the_leaders_absence_is_an_outage(simulated, database, node, outage_s):
    """Followers refuse writes all the time."""
    trial = play(simulated, Step(Kill(node), at_s=1, for_s=3))
    assert outage_s < trial.record.longest_outage_s < outage_s + 0.6
    trial.expect_outage(at_most_s=outage_s + 0.6)


def test_a_longer_outage_fails_also_from_inside_the_block(simulated, database):
    """The message says which restart it was."""
    message = r"succeeded for 3\S* s around the restart of gossip-1, expected at most 2 s"
    with pytest.raises(TrialFailed, match=message), simulated.trial(Step(ROLL, for_s=3)) as trial:
        trial.expect_outage(at_most_s="2s")


def test_an_outage_that_never_ends_counts(simulated, database):
    """No later success marks its end."""
    with simulated.trial(Kill(NODES[0])) as trial:
        database.leader = None
        trial.expect_outcome("DEGRADED")
    assert trial.record.longest_outage_s > 10


def test_a_workload_that_pauses_cannot_tell(simulated, database):
    """It sends nothing while a toxic chooses messages."""
    with simulated.trial(Kill(NODES[0])) as trial, simulated._fault_log.without_workload():
        simulated.clock.pause(4)
    assert trial.record.longest_outage_s is None
    with pytest.raises(InvalidTrial, match="the workload paused"):
        trial.expect_outage(at_most_s=2)


def test_the_time_after_the_audit_is_no_outage(simulated, database):
    """Nobody writes between the end of the block and a later `watch`."""
    trial = play(simulated, Kill(NODES[1]))
    simulated.clock.pause(5)
    trial.watch(1)
    trial.expect_outage(at_most_s=1)


def test_a_storm_checks_the_outage_of_each_round(simulated, database):
    """The test that repeats the round has the same limit."""
    storm = play(simulated, Storm(rounds=1, faults=[ROLL], hold_s=[3]))
    storm.expect_outage(at_most_s=4)
    with pytest.raises(TrialFailed, match=r"(?s)Round 2 .* trial.expect_outage\(at_most_s=2\)"):
        storm.expect_outage(at_most_s=2)
