"""The fixture `straybit_workload` replaces the traffic that carries a flip."""

PROGRAM = """
import pytest
from straybit import BitFlip

class Exchanges:
    def __init__(self):
        self.calls = set()

    def step(self):
        self.calls.add("step")
        self.control.exchange("gossip-2")
        return []

    def reread(self):
        self.calls.add("reread")
        return []

@pytest.fixture
def straybit_workload():
    return Exchanges()

def test_own_traffic(cluster, straybit_workload):
    straybit_workload.control = cluster.control("gossip-1")
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc", within_s=5)
    assert straybit_workload.calls == {"step", "reread"}
"""


def test_any_object_with_both_methods_is_traffic(play):
    """A trial calls `step` and `reread`."""
    play(PROGRAM).assert_outcomes(passed=1)
