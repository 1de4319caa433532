"""Hot keys, a plan and a storm, on clusters that are small enough for short histories."""

import os

import pytest

from straybit import Kill, Pause, Split, Step, Storm
from straybit_nodes.topology import Region, Topology


@pytest.mark.parametrize("straybit_target", [Topology((Region("eu", 3, 1),))], ids=["s3"])
def test_hot_keys(cluster):
    with cluster.trial(Kill("storage-2"), workload="mixed") as trial:
        trial.watch(0.5)
    trial.expect_recovered()


def test_steps(cluster):
    kill = Step(Kill("gossip-2"), for_s=1)
    pause = Step(Pause("gossip-3"), when_back=True, for_s=1)
    with cluster.trial(kill, pause) as trial:
        pass
    trial.expect_recovered()


def test_storm(cluster):
    budget_s = float(os.environ["STORM_BUDGET_S"])
    with cluster.trial(Storm(rounds=1, faults=[Split], hold_s=[2], recover_within_s=budget_s)):
        pass
