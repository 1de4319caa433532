"""Which storage nodes a balancer tries."""

from types import SimpleNamespace

from straybit_nodes.balancer.route import Router
from straybit_nodes.storage.placement import holders
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.topology import Topology

TOPOLOGY = Topology.sized()
US = [f"storage-{n}" for n in range(4, 9)]
UP = {f"gossip-{n}": 1 for n in range(1, 9)}


def router(*failed):
    """Return the router of lb-2, whose last requests to the nodes `failed` got no answer."""
    config = SimpleNamespace(service=TOPOLOGY.service("lb-2"), members=TOPOLOGY.members())
    edges = SimpleNamespace(dials=None, log=SimpleNamespace(write=lambda *_, **__: None))
    region = StorageRegion(config, edges, None)
    assert region.members == {node: member(node) for node in US}
    for node in failed:
        region.report_failure(node, "no answer")
    return Router(region)


def member(node):
    return node.replace("storage", "gossip")


def tried(router, *request):
    return tuple(router.candidates(*request))


def test_an_objects_holders_are_tried_best_first():
    """The candidates for a key are its holders in the balancer's region,
    in the same order on every balancer.
    """
    assert tried(router(), "GET", "/photos/k", UP, ()) == holders(US, "photos", "k")


def test_marked_and_unknown_members_come_last():
    """A holder that is marked or unknown to gossip is tried last."""
    first, second, third = holders(US, "photos", "k")
    assert tried(router(), "PUT", "/photos/k", UP, {member(first)}) == (second, third, first)
    known = {name: status for name, status in UP.items() if name != member(second)}
    assert tried(router(), "PUT", "/photos/k", known, ()) == (first, third, second)


def test_members_that_are_not_up_are_left_out():
    """A member that is not serving according to gossip is left out."""
    first, second, third = holders(US, "photos", "k")
    assert tried(router(), "GET", "/photos/k", {**UP, member(first): 0}, ()) == (second, third)


def test_those_that_failed_lately_come_behind():
    """A holder that failed recently is tried after the others."""
    first, second, third = holders(US, "photos", "k")
    late = router(first)
    assert tried(late, "GET", "/photos/k", UP, ()) == (second, third, first)


def test_requests_without_a_key_go_to_all_in_turn():
    """Bucket requests and unparsable requests are spread over the region."""
    turns = router()
    firsts = [
        tried(turns, "GET", target, UP, ())[0]
        for target in ("/", "/photos", "/UPPER", "*", "/%FF/x")
    ]
    assert sorted(firsts) == US
