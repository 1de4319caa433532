"""Stores with cheap operations get a load, whole values, and a comparison of their replicas."""

from collections import Counter

import pytest

from straybit import Kill, Step, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.cluster import with_workload
from straybit.chaos.history.operations import Origin, Put
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.values import VALUE_LENGTH

from .memory import NODES, as_workload, replicas


def hold(cluster, action=lambda: None, *, seconds=2):
    with cluster.trial(Kill("gossip-1")) as trial:
        action()
        trial.watch(seconds)
    return trial


def writes_during_fault(trial):
    (period,) = trial.history.periods
    puts = [one for one in trial.history.log if isinstance(one.request, Put)]
    writes = [put for put in puts if put.origin is Origin.WORKLOAD]
    return [write for write in writes if period.applied <= write.began < period.applied + 2]


@pytest.mark.parametrize("rate", [3, 400])
def test_one_setting_fixes_the_rate(simulated, rate):
    """Each node also gets its five steady writes a second."""
    with as_workload(simulated, replicas(simulated.clock), load=Load(rate)):
        count = len(writes_during_fault(hold(simulated)))
    assert count == pytest.approx(2 * (rate + 15), abs=3, rel=0.1)


def test_the_load_ends_some_time_after_the_fault(simulated):
    """The steady writes go on."""
    with as_workload(simulated, replicas(simulated.clock), load=Load(100)):
        with simulated.trial(Step(Kill("gossip-1"), for_s=1)) as trial:
            trial.watch(30)
    puts = [one for one in trial.history.log if isinstance(one.request, Put)]
    by_second = Counter(int(put.began - trial.history.start) for put in puts)
    assert by_second[15] > 100
    assert 10 < by_second[25] < 20


def test_a_slow_store_gets_pauses(simulated):
    """Each client could send 20 writes a second in a row."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.write = lambda *pair, write=node.write: simulated.clock.pause(0.049) or write(*pair)
    with as_workload(simulated, nodes, load=Load()):
        count = len(writes_during_fault(hold(simulated)))
    assert 0.5 < count / (2 * 20 * 8 * len(nodes)) < 0.85


def test_the_load_follows_a_new_leader(simulated):
    """A follower gets only the steady writes."""
    nodes = replicas(simulated.clock)
    nodes[1].is_read_only = nodes[2].is_read_only = True

    def fail_over():
        nodes[0].is_read_only, nodes[1].is_read_only = True, False

    with as_workload(simulated, nodes, load=Load(200)):
        writes = writes_during_fault(hold(simulated, fail_over))
    assert sum(write.is_ok and write.node == "gossip-2" for write in writes) > 300
    assert sum(not write.is_ok for write in writes) < 40


def test_the_loss_of_one_write_of_the_load_is_found(simulated):
    """It is neither a steady write nor a recent one."""
    nodes = replicas(simulated.clock)

    def lose_first_of_load():
        simulated.clock.pause(1)
        (workload,) = simulated._workloads.current
        del nodes[2].data[min(set(workload.keys.acknowledged) - set(workload.keys.steady))]

    with as_workload(simulated, nodes, load=Load(400)):
        with pytest.raises(TrialFailed, match=r"1 of \d+ .* is missing on gossip-3"):
            hold(simulated, lose_first_of_load)


def test_at_its_limit_the_load_ends_and_the_verdict_stays(simulated):
    """The limit is for the whole run, and each test names it."""
    with as_workload(simulated, replicas(simulated.clock), load=Load(400, max_megabytes=0.01)):
        first, second = hold(simulated), hold(simulated)
    assert len(writes_during_fault(second)) < 40 < len(writes_during_fault(first))
    second.expect_recovered()
    assert "limit of 0.01 MB for a run" in str(describe_data(second.history))


@pytest.mark.parametrize(("rate", "count"), [(None, 30), (200, 430)])
def test_a_users_client_gets_a_load_only_if_it_asks(simulated, rate, count):
    """It may be slow, or cost money."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.rate = rate
    with with_workload(simulated, dict(zip(NODES, nodes, strict=True))):
        assert len(writes_during_fault(hold(simulated))) == pytest.approx(count, rel=0.15)


def test_a_long_value_is_compared_to_its_end(simulated):
    """Its id is intact."""
    nodes = replicas(simulated.clock)

    def cut_longest():
        data = nodes[1].data
        key = max(reversed(data), key=lambda key: len(data[key][0]))
        value, written_at = data[key]
        assert len(value) > 100 * VALUE_LENGTH
        data[key] = value[:-1], written_at

    with as_workload(simulated, nodes, takes_long_values=True):
        with pytest.raises(TrialFailed, match="is changed on gossip-2"):
            hold(simulated, cut_longest)


def time_out_once(nodes, stored_on):
    write = nodes[0].write
    keys = []

    def write_without_answer(key, value):
        nodes[0].write = write
        keys.append(key)
        for node in stored_on:
            node.data[key] = value, 0.0
        raise TimeoutError

    nodes[0].write = write_without_answer
    return keys


def test_replicas_of_one_log_must_agree_on_a_write_that_timed_out(simulated):
    """No acknowledged write is missing."""
    nodes = replicas(simulated.clock)
    message = "replicas differ: 1 unacknowledged write is missing on gossip-3, but stored on others"
    with as_workload(simulated, nodes, replicates_one_log=True):
        with pytest.raises(TrialFailed, match=message):
            hold(simulated, lambda: time_out_once(nodes, nodes[:2]))


@pytest.mark.parametrize(("count", "is_one_log"), [(0, True), (3, True), (2, False)])
def test_such_a_write_may_be_on_all_replicas_or_on_none(simulated, count, is_one_log):
    """Other stores may keep it on some."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes, replicates_one_log=is_one_log):
        hold(simulated, lambda: time_out_once(nodes, nodes[:count])).expect_recovered()


def test_a_replica_has_time_to_get_such_a_write(simulated):
    """It is only behind."""
    nodes = replicas(simulated.clock)
    read = nodes[2].read
    with as_workload(simulated, nodes, replicates_one_log=True):
        with simulated.trial(Kill("gossip-1")) as trial:
            shown = set(nodes[2].data)
            time_out_once(nodes, nodes)
            trial.watch(1)
            arrives_at = simulated.clock.now() + 4

            def read_late(wanted):
                values = read(wanted)
                if simulated.clock.now() >= arrives_at:
                    return values
                return {key: value for key, value in values.items() if key in shown}

            nodes[2].read = read_late
        trial.expect_recovered()
        assert simulated.clock.now() >= arrives_at
