"""The fixture `cluster` also stands for a written target's own system."""

import pytest

from straybit import Cluster
from straybit.target import System


class Shop:
    def start(self, backend):
        return RunningShop()


class RunningShop(System):
    def __init__(self):
        self.s3 = "its own client"
        self._orders = []

    def steady(self):
        return []

    def restart(self):
        return f"restarted within {self.sent_within_s} s"


@pytest.mark.parametrize("straybit_target", [Shop()])
def test_the_fixture_has_all_that_the_system_has(cluster):
    """The system's own names win over the methods that every cluster has."""
    cluster.sent_within_s = 20
    assert (cluster.s3, cluster._orders) == ("its own client", [])
    assert cluster.restart() == "restarted within 20 s"
    assert cluster.backend.name == "process"
    assert isinstance(cluster, RunningShop)
    assert isinstance(cluster, Cluster)
