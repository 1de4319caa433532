"""A store that is up, but takes no writes, gets a second budget only while its data may be safe."""

import pytest

from straybit import Kill, TrialFailed
from straybit.chaos.history.problems import Problem
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.workload.connections import broker_client
from straybit.targets.reference.system import ClusterSystem

from .broker import Broker, Queue
from .memory import NODES, as_workload, replicas

BUDGET_S = 5


def run_trial(cluster, *, emptied):
    """All nodes become read-only. Return the failure, and how long straybit has waited."""
    nodes = replicas(cluster.clock)
    with as_workload(cluster, nodes), pytest.raises(TrialFailed) as failure:  # noqa: PT012 - either statement may raise
        with cluster.trial(Kill("gossip-1")) as trial:
            trial.watch(1)
            for node in nodes:
                node.is_read_only = True
            for node in nodes[:emptied]:
                node.data.clear()
        trial.expect_recovered()
    return str(failure.value), trial.history.ended - trial.history.reverted


def test_writes_that_no_node_has_end_the_wait_after_one_budget(simulated):
    """The failure still has both the loss and the refusal."""
    failure, waited_s = run_trial(simulated, emptied=3)
    assert "acknowledged writes are missing" in failure
    assert "READONLY" in failure
    assert BUDGET_S <= waited_s < 2 * BUDGET_S


def test_a_store_that_still_has_its_data_gets_two(simulated):
    """One copy is enough to repair the others."""
    _, waited_s = run_trial(simulated, emptied=2)
    assert waited_s >= 2 * BUDGET_S


def lose_topic(cluster, monkeypatch, *, lacked_by, other_problem_s=0):
    """The broker refuses all sends. Return the failure, and how long straybit has waited.

    Nodes that the topic is `lacked_by` say so. Another service fails for `other_problem_s`.
    """
    broker = Broker(cluster)

    def lacks_topic(connection, topic):
        return connection._client.node in lacked_by

    monkeypatch.setattr(broker_client._Adapter, "lacks_topic", lacks_topic)
    with broker.serve(Queue), pytest.raises(TrialFailed) as failure:  # noqa: PT012 - as above
        with cluster.trial(Kill("gossip-1")) as trial:
            trial.watch(1)
            broker.is_accepting = False
            broker.waiting.clear()
            add_slow_dependent(monkeypatch, cluster.clock, other_problem_s)
        trial.expect_recovered()
    return str(failure.value), trial.history.ended - trial.history.reverted


def add_slow_dependent(monkeypatch, clock, seconds):
    works_at = clock.now() + seconds
    problem = Problem.down("web", "is starting")
    probe = HealthProbe("web", lambda: [problem] * (clock.now() < works_at), dependent="web")
    usual = ClusterSystem.health_probes
    monkeypatch.setattr(
        ClusterSystem, "health_probes", lambda *args, **options: [*usual(*args, **options), probe]
    )


def test_a_broker_without_the_topic_ends_the_wait_at_once(simulated, monkeypatch):
    """The failure still has the loss."""
    failure, waited_s = lose_topic(simulated, monkeypatch, lacked_by=NODES)
    assert "acknowledged messages reached no consumer" in failure
    assert waited_s < BUDGET_S


def test_one_node_that_may_have_the_topic_keeps_the_wait_going(simulated, monkeypatch):
    """The others may not have heard of it yet."""
    _, waited_s = lose_topic(simulated, monkeypatch, lacked_by=NODES[:2])
    assert waited_s >= 2 * BUDGET_S


def test_a_slow_service_beside_that_broker_keeps_its_budget(simulated, monkeypatch):
    """Its data could not be judged before it works."""
    _, waited_s = lose_topic(simulated, monkeypatch, lacked_by=NODES, other_problem_s=60)
    assert BUDGET_S <= waited_s < 2 * BUDGET_S
