"""A store that is up, but takes no writes, gets a second budget only while its data may be safe."""

import pytest

from straybit import Kill, TrialFailed

from .memory import as_workload, replicas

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
