"""A new cluster in the containers of an earlier one inherits nothing else."""

import time

import pytest

from straybit import BitFlip
from straybit.targets.reference.on_containers import DockerBackend
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Region, Topology

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

LINK = "gossip-1:gossip-2"
FLIP = BitFlip(LINK, message="state", field="version", bit=62)
PATIENT = {"rules": Rules().patient(20)}


@pytest.fixture
def reusing(docker_engine):
    with DockerBackend() as backend:
        backend.reuses_containers = True
        yield backend


def test_only_the_containers_are_reused(reusing, things, tmp_path):
    """Objects, poison, toxics, receipts and logs are gone, and the new defences are on."""
    topology = Topology((Region("eu", 3, 1),))
    with reusing.start(topology, folder=tmp_path / "old", **PATIENT) as old:
        assert old.s3("lb-1").create_bucket("invoices").ok
        with old.trial(FLIP) as trial:
            trial.expect_outcome("SPREAD")
        old.network.add_toxic(LINK, "latency", {"latency": 100})
        old.proxy.delete(LINK)
    renewed_at = time.monotonic()

    new = reusing.start(topology, defences=["gossip-crc"], **PATIENT)
    assert new.run == old.run
    assert (*new.doubts(), *new.traces(), *new.exits(), *new.proxy.receipts(LINK)) == ()
    assert min(line.t for line in new.observers.seen()) > renewed_at
    for cluster in (old, new):
        assert len(cluster.observers.seen("started")) == len(topology.services())
    with new.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")

    reusing.close()
    assert things(new.run) == []
    assert not new.folder.exists()
    assert (old.logs / "lb-1.ndjson").exists()


def test_new_defences_outlast_the_death_of_all_nodes(reusing):
    """A restarted container does not return to the settings with which it was created."""
    reusing.start(Topology.gossip_only(2), **PATIENT).close()
    cluster = reusing.start(Topology.gossip_only(2), defences=["gossip-crc"], **PATIENT)
    for action in (cluster.kill, cluster.restart):
        action("gossip-1")
        action("gossip-2")
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")


def test_containers_that_cannot_be_renewed_are_replaced(reusing, engine, things):
    """If one dies while it is idle, or is paused at the end of a test, all are removed."""
    first = reusing.start(Topology.gossip_only(2), **PATIENT)
    first.close()
    engine.api.kill(f"{first.run}-gossip-1-1")
    with reusing.start(Topology.gossip_only(2), **PATIENT) as second:
        assert things(first.run) == []
        second.pause("gossip-1")
    assert things(second.run) == []
