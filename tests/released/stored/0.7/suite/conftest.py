import pytest

from straybit_nodes.topology import Topology


@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)
