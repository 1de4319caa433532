"""Recovery within a budget.

The clock runs from the start of each `expect_recovery` block until the cluster works.
"""

import pytest

from straybit import BitFlip, FaultyBalancer


@pytest.mark.parametrize("straybit_defences", ["none"])
def test_a_poisoned_cluster_is_restored_in_stages(cluster):
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    with cluster.trial(flip) as trial:
        trial.expect_outcome("SPREAD")
    with cluster.expect_recovery(budget="staged"):
        cluster.restore()


def test_a_partition_heals(cluster):
    with cluster.partition("eu") as partition:
        with cluster.expect_recovery():
            partition.heal()


def test_a_faulty_balancer_is_taken_out(cluster):
    with cluster.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        with cluster.expect_recovery():
            alarm = trial.expect_alarm()
            cluster.take_out(alarm.culprit)
