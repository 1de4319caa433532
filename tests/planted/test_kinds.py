"""Every kind of operation that worked before a fault must work after it."""

import itertools
import math

import pytest

from straybit import Kill, Storm, TrialFailed
from straybit.chaos.errors import LateHarmError
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.workload.connections.connection import Kind, RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import (
    ConditionalWriter,
    Deleter,
    KeyConnection,
    Lister,
)
from straybit.chaos.workload.connections.store import Store

from .memory import NODES, with_stores

KINDS = {Kind.GET, Kind.PUT, Kind.DELETE, Kind.LIST, Kind.IF_MATCH, Kind.IF_NONE_MATCH}
WRITES = KINDS - {Kind.GET, Kind.LIST}


class Node(KeyConnection, Deleter, ConditionalWriter, Lister):
    """One node of a linearizable store. It refuses some kinds until some time."""

    def __init__(self, clock, data):
        self.clock = clock
        self.data = data
        self.refuses = lambda kind: False

    def refuse(self, *kinds, for_s=math.inf):
        until = self.clock.now() + for_s
        self.refuses = lambda kind: kind in kinds and self.clock.now() < until

    def _take(self, kind):
        self.clock.pause(0.02)
        if self.refuses(kind):
            raise RefusedError("not now")

    def put(self, key, value):
        self._take(Kind.PUT)
        self.data[key] = value

    def get(self, key):
        self._take(Kind.GET)
        return self.data.get(key)

    def delete(self, key):
        self._take(Kind.DELETE)
        self.data.pop(key, None)

    def put_if(self, key, value, expected):
        self._take(Kind.IF_NONE_MATCH if expected is None else Kind.IF_MATCH)
        if self.data.get(key) != expected:
            raise UnmetError("no")
        self.data[key] = value

    def list_sizes(self, prefix):
        self._take(Kind.LIST)
        return {key: len(value) for key, value in self.data.items() if key.startswith(prefix)}


@pytest.fixture
def nodes(simulated):
    data = {}
    by_name = {name: Node(simulated.clock, data) for name in NODES}
    store = Store(
        "keys", dict.fromkeys(NODES, KINDS), lambda name, _: by_name[name], stores_objects=True
    )
    with with_stores(simulated, store):
        yield list(by_name.values())


def during(cluster, action):
    with cluster.trial(Kill("gossip-1"), workload="mixed") as trial:
        action()
    return trial


@pytest.mark.parametrize("kind", [Kind.DELETE, Kind.LIST, Kind.IF_MATCH, Kind.IF_NONE_MATCH])
def test_a_store_that_refuses_one_kind_for_good_has_not_recovered(simulated, nodes, kind):
    """Its plain writes and reads work, and no data is lost."""
    with pytest.raises(TrialFailed, match=f"did not recover: {kind} no longer works: not now"):
        during(simulated, lambda: [node.refuse(kind) for node in nodes])


def test_one_node_that_refuses_deletes_is_enough(simulated, nodes):
    """Every node took them before."""
    with pytest.raises(TrialFailed, match="gossip-2 no longer takes DELETE: not now"):
        during(simulated, lambda: nodes[1].refuse(Kind.DELETE))


def test_a_store_that_refuses_only_overwrites_has_not_recovered(simulated, nodes):
    """It still takes new keys."""

    def refuse_overwrites():
        for node in nodes:

            def put(key, value, node=node, put=node.put):
                if key in node.data:
                    node.clock.pause(0.02)
                    raise RefusedError("it exists")
                put(key, value)

            node.put = put

    with pytest.raises(TrialFailed, match="an overwrite no longer works: it exists"):
        during(simulated, refuse_overwrites)


def test_a_store_that_finds_no_condition_met_has_not_recovered(simulated, nodes):
    """No lag explains that once the node has shown the value."""

    def put_if(*_):
        simulated.clock.pause(0.02)
        raise UnmetError("no")

    with pytest.raises(TrialFailed, match="gossip-2 no longer takes If-Match: no"):
        during(simulated, lambda: setattr(nodes[1], "put_if", put_if))


def test_a_delete_must_have_its_effect(simulated, nodes):
    """The trial is too short for the steady clients to delete a key."""

    def ignore_deletes():
        nodes[1].delete = lambda key: simulated.clock.pause(0.02)

    with pytest.raises(TrialFailed, match="gossip-2 no longer takes DELETE: .* has no effect"):
        during(simulated, ignore_deletes)


def test_a_read_of_an_absent_key_must_work_again(simulated, nodes):
    """The node still shows every value that it has."""

    def get(key):
        simulated.clock.pause(0.02)
        return nodes[1].data[key]

    with pytest.raises(TrialFailed, match="gossip-2"):
        during(simulated, lambda: setattr(nodes[1], "get", get))


def test_a_follower_must_list_again(simulated, nodes):
    """It refused only writes before."""
    for follower in nodes[1:]:
        follower.refuse(*WRITES)
    with pytest.raises(TrialFailed, match="gossip-3 no longer takes LIST: not now"):
        during(simulated, lambda: nodes[2].refuse(*WRITES, Kind.LIST))


def test_the_return_of_a_kind_is_part_of_the_recovery(simulated, nodes):
    """Within the budget, it passes."""
    trial = during(simulated, lambda: nodes[1].refuse(Kind.DELETE, for_s=4))
    trial.expect_recovered(within_s=5)
    with pytest.raises(TrialFailed, match="The last problem: gossip-2 no longer takes DELETE"):
        trial.expect_recovered(within_s=2)


def test_a_node_need_not_take_what_it_never_did(simulated, nodes):
    """The others still must."""
    nodes[2].refuse(Kind.DELETE)
    during(simulated, lambda: None).expect_recovered()
    with pytest.raises(TrialFailed, match="DELETE no longer works"):
        during(simulated, lambda: [node.refuse(Kind.DELETE) for node in nodes])


def test_every_kind_may_move_to_a_new_leader(simulated, nodes):
    """The followers refused them before, too."""
    for follower in nodes[1:]:
        follower.refuse(*WRITES)

    def fail_over():
        nodes[0].refuse(*WRITES)
        nodes[1].refuse()

    during(simulated, fail_over).expect_recovered()


def test_one_server_behind_a_balancer_does_not_pass_by_luck(simulated, nodes):
    """Three servers take turns, and one of them refuses deletes."""
    simulated._workloads.stores()[0].server_count = 3
    servers = itertools.cycle(range(3))

    def break_one_server():
        nodes[0].refuses = lambda kind: next(servers) == 0 and kind is Kind.DELETE

    with pytest.raises(TrialFailed, match="gossip-1 no longer takes DELETE"):
        during(simulated, break_one_server)


def test_a_kind_that_breaks_after_the_recovery_is_late_harm(simulated, nodes):
    """The next test would otherwise only have no verdict."""
    watch = simulated.system.trials.late_harm = LateHarmWatch()
    during(simulated, lambda: None)
    watch.check()
    nodes[0].refuse(Kind.DELETE)
    with pytest.raises(LateHarmError, match="gossip-1 no longer takes DELETE"):
        watch.check()


def test_a_storm_remembers_which_nodes_took_a_kind(simulated, nodes):
    """One that breaks between two rounds would look like a follower."""

    def plan():
        nodes[2].refuse(Kind.DELETE)
        return [Kill("gossip-1")]

    with pytest.raises(TrialFailed, match="(?s)Round 2 .*gossip-3 no longer takes DELETE"):
        with simulated.trial(Storm(plan=plan, rounds=1)):
            pass
