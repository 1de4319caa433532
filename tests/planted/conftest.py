"""Each folder is a user's project, whose tests run in a pytest of their own."""

import pytest

from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.topology import Topology

collect_ignore = ["gossip"]


@pytest.fixture
def simulated():
    """Three gossip nodes in virtual time."""
    with SimBackend() as backend:
        yield backend.start(Topology.gossip_only(3))
