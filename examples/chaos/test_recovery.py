"""Recovery within a budget.

`trial.expect_recovered` counts from the end of the fault.
If the test repairs the cluster itself, `cluster.expect_recovery` counts from the start of that.
"""

import pytest

from straybit import BitFlip, FaultyBalancer, Isolate


@pytest.mark.parametrize("straybit_defences", ["none"])
def test_a_poisoned_cluster_is_restored_in_stages(cluster):
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    with cluster.trial(flip) as trial:
        trial.expect_outcome("SPREAD")
    with cluster.expect_recovery(budget="staged"):
        cluster.restore()


def test_a_partition_heals(cluster):
    with cluster.trial(Isolate("eu")) as trial:
        trial.watch(2)  # hold the partition
    trial.expect_recovered()


def test_a_faulty_balancer_is_taken_out(cluster):
    with cluster.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        with cluster.expect_recovery():
            alarm = trial.expect_alarm()
            cluster.take_out(alarm.culprit)
