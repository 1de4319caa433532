"""Two stores in one description are judged apart, and the regions of one store are not."""

import pytest

from straybit import Kill, Storm, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.operations import DataModel
from straybit.chaos.workload.connections.client import ClientConnection
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.discovery import find_stores
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.topology import Topology

from .memory import IDS, MemoryNode

GROUPS = {"etcd": ["gossip-1", "gossip-2"], "postgres": ["gossip-3", "gossip-4"]}


class Commands(ClientConnection, LeaderQuery):
    def require_leader(self):
        if self._client.is_read_only:
            raise OSError("not the leader")


@pytest.fixture
def cluster():
    with SimBackend() as backend:
        cluster = backend.start(Topology.gossip_only(4))
        cluster._site.groups = GROUPS
        yield cluster


@pytest.fixture
def nodes(cluster):
    """The second node of each group leads it."""
    nodes = {name: MemoryNode(cluster.clock) for members in GROUPS.values() for name in members}
    for follower, leader in GROUPS.values():
        nodes[follower].is_read_only = True
        nodes[leader].followers = [nodes[follower]]
    return nodes


def describe(cluster, nodes):
    """Give every node the commands `write`, `read` and `leader`."""
    kinds = dict.fromkeys(nodes, IDS | {Kind.LEADER})
    clients = Store("commands", kinds, lambda name, _: Commands(nodes[name], None))
    stores = find_stores(clients, GROUPS, cluster.clock)
    cluster._site.stores = lambda: stores
    return with_workload(cluster)


def test_each_store_has_its_own_replicas(cluster, nodes):
    """None is reported as not checked."""
    with describe(cluster, nodes), cluster.trial(Kill("gossip-1")) as trial:
        pass
    replicas = {
        layout.name: list(layout.replicas) for layout in trial.history.layouts_of(DataModel.ONCE)
    }
    assert replicas == GROUPS
    assert describe_data(trial.history).endswith("intact, read through 4 nodes")


def test_one_store_does_not_stand_in_for_another(cluster, nodes):
    """It takes writes, while the other has no leader any more."""
    with describe(cluster, nodes), pytest.raises(TrialFailed, match="no write is acknowledged"):
        with cluster.trial(Kill("gossip-4")):
            nodes["gossip-4"].is_read_only = True


def test_the_regions_of_one_store_stay_one_store(cluster, nodes):
    """So a region that stops getting the other's writes has lost them."""
    for node in nodes.values():
        node.followers = list(nodes.values())
    with describe(cluster, nodes), cluster.trial(Kill("gossip-1")) as trial:
        nodes["gossip-2"].followers = [nodes["gossip-1"]]
        trial.watch(1)
        trial.expect_outcome("SILENT")
    assert "missing on gossip-3, gossip-4: written through gossip-2" in trial.record.why


def test_each_store_has_its_own_leader(cluster, nodes):
    """Without a name, it is the first store's."""
    with describe(cluster, nodes):
        leaders = [cluster.leader(), cluster.leader("etcd"), cluster.leader("postgres")]
        assert leaders == ["gossip-2", "gossip-2", "gossip-4"]
        with pytest.raises(ValueError, match="there is no service 'postgress'"):
            cluster.leader("postgress")
    cluster._site.stores = tuple
    with pytest.raises(UnsupportedError, match="which node is the leader"):
        cluster.leader("etcd")


def test_the_test_of_a_failed_round_asks_for_the_leader_of_its_store(cluster, nodes):
    """That store drops the writes that it acknowledges while a node is down."""
    leader = nodes["gossip-4"]
    write = leader.write
    leader.write = lambda *pair: cluster.away() or write(*pair)
    with describe(cluster, nodes), pytest.raises(TrialFailed) as failure:
        with cluster.trial(Storm(nodes="postgres", faults=[Kill], rounds=1)):
            pass
    assert "leader = cluster.leader('postgres')" in str(failure.value)


def test_a_client_replaces_the_commands_of_its_node_only_if_it_says_so(cluster, nodes):
    """Otherwise both run."""

    class Client(MemoryNode):
        replaces_commands = False

    clients = {name: Client(cluster.clock) for name in GROUPS["postgres"]}
    for client in clients.values():
        client.followers = list(clients.values())
    describe(cluster, nodes)

    def stores_and_new_commands():
        before = len(nodes["gossip-4"].data)
        with with_workload(cluster, clients), cluster.trial() as trial:
            pass
        return [store.name for store in trial.history.layouts_of(DataModel.ONCE)], len(
            nodes["gossip-4"].data
        ) > before

    assert stores_and_new_commands() == ([*GROUPS, "straybit_clients of postgres"], True)
    Client.replaces_commands = True
    assert stores_and_new_commands() == ([*GROUPS], False)
    assert cluster.leader("postgres") == "gossip-4"


def test_a_client_is_compared_with_the_commands_of_other_nodes(cluster, nodes):
    """It takes the place of the leader's commands, and the follower loses its writes."""
    describe(cluster, nodes)
    client = MemoryNode(cluster.clock)
    client.replaces_commands = True
    client.followers = [nodes["gossip-3"]]
    with with_workload(cluster, {"gossip-4": client}):
        cluster.trial(Kill("gossip-3")).play()
        with pytest.raises(TrialFailed, match="missing on gossip-3: written through gossip-4"):
            with cluster.trial(Kill("gossip-3")):
                nodes["gossip-3"].data.clear()
