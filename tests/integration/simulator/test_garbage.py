"""The simulator collects garbage less often, but only while it runs."""

import gc

from straybit.targets.reference.virtual.backend import GC_THRESHOLD, SimBackend
from straybit_nodes.topology import Topology


def test_overlapping_backends_leave_the_usual_threshold():
    """The second backend is opened while the first one runs, and is closed last."""
    with SimBackend() as first:
        first.start(Topology.gossip_only(2))
        second = SimBackend()
    second.close()
    assert gc.get_threshold()[0] != GC_THRESHOLD
