"""The settings that decide whether a failover loses writes."""

from drafted_suite import Suite, expect_verdicts, remedies_in
from drafting import FAILOVER, prepare
from tests.stores.opensearch.rest import put

ISOLATION = """
from straybit import Isolate


def test_it(cluster):
    with cluster.trial(Isolate(cluster.leader(), within="mongo")) as trial:
        trial.watch(20)
    trial.expect_recovered()
"""


def test_mongodb_loses_writes_without_a_majority(project):
    """The table of stores has the twin with the default."""
    suite = Suite(project, "mongodb")
    project.edit("w: default", "w: 1")
    project.tests.write_text(ISOLATION)
    suite.expect({"test_it": "failed .*acknowledged writes (is|are) missing on"})


def test_a_shard_of_valkey_needs_two_replicas(project):
    """The new primary needs a replica of its own, or no write could wait for one."""
    suite = Suite(
        project,
        "valkey-cluster",
        ("  create:", "  node-7: *node\n  node-8: *node\n  node-9: *node\n  create:"),
        ("--cluster-replicas 1", "node-7:7000 node-8:7000 node-9:7000 --cluster-replicas 2"),
        ("node-6]", "node-6, node-7, node-8, node-9]"),
    )
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")
    suite.expect({FAILOVER: "passed"})


def test_opensearch_needs_a_replica(project):
    """One node is a dedicated cluster manager, which never has a copy."""
    manager = "node.name: search-1, node.roles: cluster_manager"
    project.start(prepare(project, "opensearch").replace("node.name: search-1", manager))
    put(project, "opensearch", "orders", {"settings": {"number_of_replicas": 0}}, "search-1")
    project.init()
    project.edit("check_own_data: true", "")  # with that, a failover always has replicas
    output = expect_verdicts(project, {FAILOVER: "failed"}, "--straybit-budgets=recovered=60s")
    assert "set `index.number_of_replicas`" in remedies_in(output)

    put(project, "opensearch", "orders/_settings", {"number_of_replicas": 1}, "search-1")
    expect_verdicts(project, {FAILOVER: "passed"})
