"""A failover of Redis Sentinel. This test fails, unless clients wait for a replica."""

from straybit import Isolate


def test_a_failover_loses_nothing(cluster):
    with cluster.trial(Isolate(cluster.leader())) as trial:
        trial.expect_available(within_s=30)  # the others take writes again
    trial.expect_recovered()
