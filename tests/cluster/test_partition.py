"""`cluster.partition` on every backend."""

from contextlib import closing

import pytest

from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.topology import Topology

SMALL = Topology.sized((3, 1), (3, 1))
ONE, OTHER = "client:lb-1", "client:lb-2"


@pytest.fixture
def simulated():
    with SimBackend() as backend:
        yield backend.start(SMALL)


def answers(cluster, balancer):
    with closing(cluster.s3(balancer)) as s3:
        return s3.get("straybit-partition", "missing").status == 404


def check_cut_and_healed(cluster):
    with cluster.partition(ONE):
        assert not answers(cluster, "lb-1")
        assert answers(cluster, "lb-2")
        with cluster.partition(ONE, OTHER, OTHER):
            assert not answers(cluster, "lb-2")
        assert not answers(cluster, "lb-1")
        assert answers(cluster, "lb-2")
    assert answers(cluster, "lb-1")
    assert cluster.network.doubts() == ()


def test_a_link_is_cut_until_its_outermost_partition_ends(cluster):
    """No request passes a cut link, other links work, and the link works again afterwards."""
    check_cut_and_healed(cluster)


def test_the_simulator_cuts_links_too(simulated):
    """A simulated partition has the same effect on requests."""
    check_cut_and_healed(simulated)


def test_a_partition_heals_after_an_error(gossip):
    """The proxy is disabled during the block, and enabled again if the block raises."""
    link = "gossip-1:gossip-2"
    seen = []

    def fail():
        with gossip.partition(link):
            seen.extend(gossip.network.doubts())
            raise KeyError

    with pytest.raises(KeyError):
        fail()
    assert seen == [f"proxy {link} is off"]
    assert gossip.network.doubts() == ()


@pytest.mark.parametrize(
    ("links", "error", "message"),
    [
        ((), ValueError, "at least one link"),
        (
            (ONE, "gosip-1:gossip-2"),
            ValueError,
            "no link 'gosip-1:gossip-2'; did you mean 'gossip-1:gossip-2'",
        ),
        (("asia",), ValueError, "a link is CALLER:CALLEE"),
        (([ONE],), TypeError, "each link as a separate string"),
    ],
)
def test_wrong_links_are_refused(simulated, links, error, message):
    """The error says what to write instead, and nothing is cut."""
    with pytest.raises(error, match=message), simulated.partition(*links):
        pass
    assert simulated.network.doubts() == ()
