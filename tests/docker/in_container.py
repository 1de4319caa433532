"""The model, from a job's container that has the engine's socket but not its loopback.

pytest collects this file only by name; see .ci/run.
"""

import pytest

from straybit import BitFlip
from straybit.targets.reference import Topology

pytestmark = pytest.mark.timeout(400)

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


@pytest.fixture
def straybit_target():
    return Topology.gossip_only(2)


@pytest.mark.parametrize(
    ("straybit_defences", "outcome"), [("all", "DETECTED"), ("none", "SPREAD")]
)
def test_a_flip_gets_its_outcome(cluster, outcome):
    """The second cluster reuses the containers of the first, whose proxies then have new ports."""
    with cluster.trial(FLIP) as trial:
        trial.expect_outcome(outcome)
