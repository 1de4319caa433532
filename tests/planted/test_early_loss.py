"""A loss before the first fault fails the test. A mistake in the clients stays an error."""

import itertools

import pytest

from straybit import InvalidTrial, Kill, Storm, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import Retry, TargetError
from straybit.chaos.history.records import MachineLoad
from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.chaos.workload.once.rehearsal import KeyRehearsal

from .memory import NODES, as_workload, replicas, store_of


def drop_write(nodes, number):
    """Let the store acknowledge one write, counted from now, without keeping it."""
    numbers = itertools.count(1)
    for node in nodes:
        node.write = lambda *pair, write=node.write: next(numbers) == number or write(*pair)


def as_clients(cluster, nodes, **options):
    return with_workload(cluster, dict(zip(NODES, nodes, strict=True)), **options)


def test_a_write_that_is_lost_before_the_first_test_fails_it(simulated):
    """The message counts the writes, and no fault is applied."""
    nodes = replicas(simulated.clock)
    drop_write(nodes, 10)
    message = "lost data without any fault: 1 of 42 acknowledged writes is missing on every node"
    with as_clients(simulated, nodes), pytest.raises(TrialFailed, match=message):
        with simulated.trial(Kill("gossip-1")):
            pytest.fail("the trial has begun")


def test_a_replica_that_loses_one_write_is_not_taken_for_a_shard(simulated):
    """As a shard, it could miss all writes during a fault."""
    nodes = replicas(simulated.clock)
    numbers = itertools.count(1)

    def write(key, value, write=nodes[0].write):
        write(key, value)
        if next(numbers) == 4:
            del nodes[2].data[key]

    nodes[0].write = write
    message = r"without any fault: 1 of \d+ acknowledged writes is missing on gossip-3"
    with as_clients(simulated, nodes), pytest.raises(TrialFailed, match=message):
        simulated.trial(Kill("gossip-1")).play()


def test_a_write_that_is_lost_just_before_a_fault_fails_the_trial(simulated):
    """The store has worked until then."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes):
        simulated.trial(Kill("gossip-1")).play()
        drop_write(nodes, 2)
        with pytest.raises(TrialFailed, match="without any fault: 1 of 6 acknowledged writes"):
            simulated.trial(Kill("gossip-1")).play()


def test_a_storm_fails_on_a_loss_between_its_rounds(simulated):
    """It comes just before the fault of a round."""
    nodes = replicas(simulated.clock)

    def plan():
        drop_write(nodes, 2)
        return [Kill("gossip-1")]

    with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="before the fault began"):
        with simulated.trial(Storm(plan=plan, rounds=1)):
            pass


def test_a_search_gets_no_verdict_instead(simulated):
    """It would otherwise blame its flip."""
    nodes = replicas(simulated.clock)
    drop_write(nodes, 10)
    with as_clients(simulated, nodes, is_test=False), pytest.raises(InvalidTrial, match="1 of 42"):
        simulated.trial(Kill("gossip-1")).play()


def test_a_node_that_never_stores_what_it_acknowledges_is_an_error(simulated):
    """A follower's command may succeed although the server refuses."""
    nodes = replicas(simulated.clock)
    nodes[2].write = lambda *_: None
    message = "no read shows 14 of 42 acknowledged writes, written through gossip-3. A write must"
    with pytest.raises(TargetError, match=message), as_clients(simulated, nodes):
        pass


def test_a_shard_that_cannot_be_read_has_lost_nothing(simulated):
    """It may have the writes that the others lack."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.followers = []
    nodes[2].read = lambda _: 1 / 0
    with pytest.raises(TargetError, match="no read shows 14 of 42 .* division by zero"):
        with as_clients(simulated, nodes):
            pass


@pytest.fixture
def with_stopped_replica(simulated):
    """A store whose third node has stopped replicating, without a fault that could be blamed."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes):
        simulated.trial(Kill("gossip-1")).play()
        nodes[2].is_read_only = True
        for node in nodes:
            node.followers = nodes[:2]
        yield


@pytest.mark.usefixtures("with_stopped_replica")
def test_a_replica_that_has_stopped_between_two_trials_fails_the_next(simulated):
    """It lacks acknowledged writes, and nothing excuses that."""
    message = "gossip-3 no longer shows new writes, although no fault is active: after 15 s"
    with pytest.raises(TrialFailed, match=message), simulated.trial(Kill("gossip-1")):
        pytest.fail("the trial has begun")


@pytest.mark.usefixtures("with_stopped_replica")
def test_only_a_measured_load_excuses_a_stopped_replica(simulated, monkeypatch):
    """The trial can then be repeated."""
    load = MachineLoad(excuse="other programs took 90 % of the processors")
    monkeypatch.setattr("straybit.chaos.trial.phases.load_of", lambda _: load)
    with pytest.raises(InvalidTrial, match="took 90 %.*gossip-3 no longer shows") as invalid:
        simulated.trial(Kill("gossip-1")).play()
    assert invalid.value.retry is Retry.SLOWER


def test_reads_that_show_no_new_write_anywhere_are_no_failure(simulated):
    """A `read` with a limit would do that. The trial had no flip, so it names none."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes):
        for node in nodes:
            node.read = lambda _: {}
        with pytest.raises(InvalidTrial, match="not steady before the fault"):
            simulated.trial(Kill("gossip-1")).play()


def test_a_first_try_names_the_filter_of_a_replica_without_writes(simulated):
    """`init` shows this line. Only the source knows that it logs one database."""
    nodes = replicas(simulated.clock)
    nodes[2].is_read_only = True
    for node in nodes:
        node.followers = nodes[:2]
    told = {
        "gossip-1": NodeSurvey(filters=("binlog_do_db=shop",)),
        "gossip-3": NodeSurvey(follows="gossip-1"),
    }
    store = store_of(nodes, survey=lambda _: StoreSurvey(name="db", nodes=told))
    assert KeyRehearsal(store, simulated.clock).show_values(2).problem == (
        "gossip-3 shows no write: gossip-1 filters the replication with binlog_do_db=shop. "
        "Set `database` to one that is replicated"
    )
