"""Upgrades and changes of members on real stores, with the description that `init` drafts."""

import pytest
from drafting import ROLL, assert_verdicts, prepare, run_suite, with_images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1500)]

INTACT = "passed MASKED"
HEAD = """
import re
from straybit import Join, Kill, Retire, RollingRestart
"""


def run(project, compose_text, tests, expected):
    """Add these tests to the drafted ones, and run those that have an expected verdict."""
    project.compose_file.write_text(with_images(compose_text))
    project.init()
    project.tests.with_name("test_a_change.py").write_text(HEAD + with_images(tests))
    output, verdicts = run_suite(project, project.folder / "report", "-k", " or ".join(expected))
    print(output)
    assert_verdicts(verdicts, expected, output)
    return output


REDIS = """
NODES = ["primary", "replica-1", "replica-2"]

def test_up(cluster):
    with cluster.trial(RollingRestart(NODES, image="redis:7-alpine")) as trial:
        pass
    trial.expect_recovered()
    trial.expect_outage(at_most_s=15)
    assert all("v=7.0" in cluster.exec(node, "redis-server --version") for node in NODES)

def test_new_replica(cluster):
    with cluster.trial(Join("spare")) as trial:
        trial.join("spare", wait=False)
        trial.watch(1)  # it would take writes, and then drop them
        cluster.exec("spare", "redis-cli -a $REDIS_PASSWORD replicaof primary 6379")
    trial.expect_recovered()

def test_back(cluster):
    assert all("v=6.2" in cluster.exec(node, "redis-server --version") for node in NODES)
    for image in ("redis:7-alpine", "straybit-store:redis62"):
        with cluster.trial(RollingRestart(NODES, image=image)) as trial:
            pass
        trial.expect_recovered()
"""


def test_redis_rolls_up_but_not_back(project):
    """Version 6.2 cannot load the snapshot of 7.0. The next test has the old cluster again."""
    text = prepare(project, "redis").replace("redis:7-alpine", "straybit-store:redis62")
    text = text.replace("--appendonly yes ", "")
    text = text.replace("\nnetworks:", "  spare: {<<: *node, profiles: [spare]}\n\nnetworks:")
    expected = {
        "test_up": INTACT,
        "test_new_replica": INTACT,
        "test_back": "failed CRASH replica-1 exited",
        ROLL: INTACT,
    }
    assert "Can't handle RDB format version 10" in run(project, text, REDIS, expected)


SPARE_MEMBER = """\
  d:
    <<: *node
    profiles: [spare]
    command: >-
      --name d --initial-advertise-peer-urls http://d:2380 --advertise-client-urls http://d:2379
      --initial-cluster a=http://a:2380,b=http://b:2380,c=http://c:2380,d=http://d:2380
      --initial-cluster-state existing

networks:"""
ETCD = """
def test_up(cluster):
    with cluster.trial(RollingRestart(list("abc"), image="straybit-store:etcd35")) as trial:
        pass
    trial.expect_recovered()
    assert all("Version: 3.5" in cluster.exec(node, "etcd --version") for node in "abc")

def test_replacement(cluster):
    old = re.search(r"(\\w+), started, c,", cluster.exec("a", "etcdctl member list"))[1]
    with cluster.trial(Join("d"), Retire("c")) as trial:
        trial.watch(6)  # etcd only accepts a change once its members have been up for 5 s
        cluster.exec("a", "etcdctl member add d --peer-urls http://d:2380")
        trial.join("d")
        trial.watch(6)
        cluster.exec("a", f"etcdctl member remove {old}")
        trial.retire("c")
    trial.expect_recovered()
    assert "d had all data within" in trial.record.why

    with cluster.trial(Kill("a"), workload="mixed") as trial:
        trial.expect_available()  # that takes the vote of d
    trial.expect_recovered()
"""


def test_etcd_rolls_up_and_gets_a_new_member(project):
    """The last test needs the member that was removed, and the data of version 3.4."""
    text = prepare(project, "etcd").replace("\nnetworks:", SPARE_MEMBER)
    run(project, text, ETCD, dict.fromkeys(["test_up", "test_replacement", ROLL], INTACT))


SHARDS = """
x-node: &node
  image: redis:7-alpine
  working_dir: /data
  command: redis-server --cluster-enabled yes --appendonly yes --protected-mode no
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
    assert any("spare" in nodes for nodes in trial.history.stores[0].holders.values())
"""


def test_a_node_leaves_a_redis_cluster_only_after_its_slots(project):
    """A new replica then owes the writes of the shard that it follows."""
    expected = {
        "test_without_the_move": "failed (DEGRADED|SILENT)",
        "test_after_the_move": INTACT,
        "test_new_replica": INTACT,
    }
    run(project, SHARDS, LEAVING, expected)
