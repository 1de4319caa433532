"""Beside a dead node, a trial waits only while the others may still get a write."""

import pytest

from straybit.chaos.workload.once.seeding import seed
from straybit.chaos.workload.once.survey import Survey
from straybit.chaos.workload.once.workload import WriteOnce

from .memory import NODES, replicas, store_of


def refuse(keys):
    raise OSError("LOADING")


def watch(cluster, dead, **facts):
    """Return the nodes, and the check of those that are not `dead`."""
    nodes = replicas(cluster.clock)
    store = store_of(nodes, **facts)
    Survey(store, store.path, cluster.clock).conclude()
    workload = WriteOnce(store, cluster.clock)
    seed(workload.keys, 5)
    cluster.clock.pause(5)
    for name in dead:
        nodes[NODES.index(name)].read = refuse
    return nodes, workload.watch_catch_up(dead)


def test_complete_survivors_end_the_wait(simulated):
    """One that cannot be read yet does not."""
    nodes, have_settled = watch(simulated, NODES[:1])
    assert have_settled()
    nodes[1].read = refuse
    assert not have_settled()


def test_a_write_that_no_survivor_shows_may_still_appear(simulated):
    """They may have it in their logs, and apply it after an election."""
    nodes, have_settled = watch(simulated, NODES[:1], replicates_one_log=True)
    last = [node.data.popitem() for node in nodes]
    assert not have_settled()
    for node, (key, value) in zip(nodes, last, strict=True):
        node.data[key] = value
    assert have_settled()


@pytest.mark.parametrize("is_one_log", [True, False])
def test_the_last_node_of_a_log_gets_no_more_writes(simulated, is_one_log):
    """Without a driver, it may be a gateway to nodes that are still starting."""
    nodes, have_settled = watch(simulated, NODES[:2], replicates_one_log=is_one_log)
    nodes[2].data.clear()
    assert have_settled() == is_one_log
