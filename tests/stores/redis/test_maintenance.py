"""Upgrades and changes of members, with the description that `init` drafts."""

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import PASSWORD, with_images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1500)]

SPARE = (
    f"{{<<: *node, profiles: [spare], command: --requirepass {PASSWORD} --masterauth {PASSWORD}}}"
)
UPGRADES = """
from straybit import Join, RollingRestart

NODES = ["primary", "replica-1", "replica-2"]

def test_up(cluster):
    with cluster.trial(RollingRestart(NODES, image="straybit-store:redis")) as trial:
        pass
    trial.expect_recovered()
    trial.expect_outage(at_most_s=15)
    assert all("v=8.8" in cluster.exec(node, "redis-server --version") for node in NODES)

def test_new_replica(cluster):
    with cluster.trial(Join("spare")) as trial:
        trial.join("spare", wait=False)
        trial.watch(1)  # it would take writes, and then drop them
        cluster.exec("spare", "redis-cli -a $REDIS_PASSWORD replicaof primary 6379")
    trial.expect_recovered()

def test_back(cluster):
    assert all("v=6.2" in cluster.exec(node, "redis-server --version") for node in NODES)
    for image in ("straybit-store:redis", "straybit-store:redis62"):
        with cluster.trial(RollingRestart(NODES, image=image)) as trial:
            pass
        trial.expect_recovered()
"""


def test_redis_rolls_up_but_not_back(project):
    """Version 6.2 cannot load the snapshot of 8.8. Each test has the old cluster again."""
    suite = Suite(
        project,
        "redis",
        ("straybit-store:redis", "straybit-store:redis62"),
        ("--appendonly yes ", ""),
        ("\nnetworks:", f"  spare: {SPARE}\n\nnetworks:"),
    )
    project.tests.write_text(UPGRADES)

    output = suite.expect(
        {
            "test_up": "passed MASKED",
            "test_new_replica": "passed MASKED",
            "test_back": "failed CRASH replica-1 exited",
        }
    )

    assert "Can't handle RDB format version" in output


SHARDS = """
x-node: &node
  image: straybit-store:redis
  volumes: [/data]
  command: redis-server --cluster-enabled yes --appendonly yes
  dns: 127.0.0.1
services:
  node-1: *node
  node-2: *node
  node-3: *node
  spare: {<<: *node, profiles: [spare]}
  create:
    <<: *node
    command: redis-cli --cluster create node-1:6379 node-2:6379 node-3:6379 --cluster-yes
    depends_on: [node-1, node-2, node-3]
networks:
  default: {internal: true}
"""
LEAVING = """
from straybit import Join, Retire
from straybit.chaos.history.operations import DataModel

def id_of(cluster, node):
    return cluster.exec(node, "redis-cli cluster myid").strip()

def test_without_the_move(cluster):
    with cluster.trial(Retire("node-3")) as trial:
        for node in ("node-1", "node-2"):
            cluster.exec(node, f"redis-cli cluster forget {id_of(cluster, 'node-3')}")
    trial.expect_recovered()

def test_after_the_move(cluster):
    old, heir = id_of(cluster, "node-3"), id_of(cluster, "node-1")
    move = f"--cluster-from {old} --cluster-to {heir} --cluster-slots 5461 --cluster-yes"
    with cluster.trial(Retire("node-3")) as trial:
        cluster.exec("node-1", f"redis-cli --cluster reshard node-1:6379 {move}", within_s=400)
        cluster.exec("node-1", f"redis-cli --cluster del-node node-1:6379 {old}")
    trial.expect_recovered()

def test_new_replica(cluster):
    with cluster.trial(Join("spare")) as trial:
        trial.join("spare", wait=False)
        cluster.exec("spare", "redis-cli --cluster add-node spare:6379 node-1:6379 --cluster-slave")
    trial.expect_recovered()
    assert any("spare" in nodes for nodes in trial.history.layouts_of(DataModel.ONCE)[0].holders.values())
"""


def test_a_node_leaves_a_redis_cluster_only_after_its_slots(project):
    """A new replica then owes the writes of the shard that it follows."""
    project.compose_file.write_text(with_images(SHARDS))
    project.init()
    project.tests.write_text(LEAVING)

    expect_verdicts(
        project,
        {
            "test_without_the_move": "failed DEGRADED",
            "test_after_the_move": "passed MASKED",
            "test_new_replica": "passed MASKED",
        },
    )
