"""What a pass says if the test's own probe names none of the nodes that were down."""

SUITE = """
import pytest
from straybit import Kill
from straybit_nodes.topology import Topology

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)

@pytest.fixture
def straybit_steady():
    def probe(cluster):
        is_up = cluster.in_service("gossip-1") and cluster.in_service("gossip-2")
        return [] if is_up else ["a node is down"]
    return probe

def test_both_come_back(cluster):
    with cluster.trial(Kill("gossip-1"), Kill("gossip-2")) as trial:
        pass
    trial.expect_recovered()
"""


def test_the_terminal_and_the_reports_have_the_caveat(pytester, run_pytest):
    """It needs no `-v`."""
    pytester.makepyfile(SUITE)
    result = run_pytest("--straybit-backend=sim", "--straybit-report=out")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["    cannot confirm each node's return: *gossip-1, gossip-2"])
    assert "did not name gossip-1, gossip-2" in (pytester.path / "out/report.html").read_text()
    assert "cannot confirm each node" in (pytester.path / "out/summary.md").read_text()
