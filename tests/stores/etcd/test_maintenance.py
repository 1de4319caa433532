"""An upgrade and a change of members, with the description that `init` drafts."""

import pytest
from drafted_suite import Suite
from drafting import ROLL, with_images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1500)]

SPARE_MEMBER = """\
  d:
    <<: *node
    profiles: [spare]
    command: >-
      etcd --data-dir /etcd-data --name d
      --initial-advertise-peer-urls http://d:2380 --advertise-client-urls http://d:2379
    environment:
      ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380,d=http://d:2380
      ETCD_INITIAL_CLUSTER_STATE: existing
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    volumes: ["data-d:/etcd-data"]

volumes: {data-d: {}, """
CHANGES = """
import re

from straybit import Join, Kill, Retire, RollingRestart

def test_up(cluster):
    with cluster.trial(RollingRestart(list("abc"), image="straybit-store:etcd")) as trial:
        pass
    trial.expect_recovered()
    assert all("Version: 3.7" in cluster.exec(node, "etcd --version") for node in "abc")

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
    """The last test needs the member that was removed, and the data of version 3.6."""
    suite = Suite(project, "etcd", ("store:etcd", "store:etcd36"), ("\nvolumes: {", SPARE_MEMBER))
    project.tests.with_name("test_a_change.py").write_text(with_images(CHANGES))

    suite.expect(dict.fromkeys(["test_up", "test_replacement", ROLL], "passed MASKED"))
