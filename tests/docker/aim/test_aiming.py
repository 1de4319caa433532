"""Faults that name a group, a port or a replica, and the advice for those that miss."""

import os
import subprocess
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from straybit import BitFlip, InvalidTrial, TrialFailed
from straybit.targets.reference.clusters import Clusters
from straybit_faults.flip import Flip, FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

FILE = Path(__file__).with_name("compose.yaml")
PROJECT = f"straybit-aim-{os.getpid()}"


def compose(*words):
    return subprocess.check_output(["docker", "compose", f"--file={FILE}", *words], text=True)


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("COMPOSE_PROJECT_NAME", PROJECT)
        try:
            compose("up", "--wait")
            with closing(Clusters()) as systems:
                yield systems
        finally:
            compose("down", "--volumes", "--timeout=0")


@pytest.fixture
def straybit_target():
    return FILE


@contextmanager
def switched_on(cluster, name):
    """Create one of the files that node.py looks for, in both replicas."""
    shell = cluster.backend.services.shell
    try:
        for container in ("node", "node#2"):
            shell(container, f"touch /tmp/{name}")
        yield
    finally:
        for container in ("node", "node#2"):
            shell(container, f"rm -f /tmp/{name}")


def only_receipt(cluster, flip):
    with cluster.trial(Flip.parse(str(flip))) as trial:
        trial.expect_detected(by="crc", within_s=20)
    (receipt,) = trial.record.receipts
    return receipt


def port_of(cluster, receipt):
    return cluster.backend.links.survey().ports[receipt.link]


def test_a_group_gets_one_flip_even_in_a_reply(cluster):
    """Both replicas send the value on two ports, all the time."""
    receipt = only_receipt(cluster, BitFlip("peers:peers", value="4711"))
    assert receipt.direction == "down"
    assert receipt.link.startswith(("node#1:node#2", "node#2:node#1"))


def test_a_group_includes_a_port_that_is_first_used_during_the_trial(cluster):
    """A new leader may open connections that nobody has needed before."""
    flip = BitFlip("peers:peers", value="rare news")
    with cluster.trial(flip) as trial, switched_on(cluster, "rare"):
        trial.expect_detected(by="crc", within_s=20)
    assert [port_of(cluster, receipt) for receipt in trial.record.receipts] == [7004]


@pytest.mark.parametrize("port", [7001, 7002])
def test_each_port_of_a_replica_has_a_name(cluster, port):
    """That includes the port that connected first."""
    receipt = only_receipt(cluster, BitFlip(f"node#2:node#1..{port}", value="19.99"))
    assert receipt.link.startswith("node#2:node#1")
    assert port_of(cluster, receipt) == port


def test_a_port_on_which_nobody_listens_is_refused(cluster):
    """The trial would wait for it in vain."""
    with pytest.raises(FlipIdError, match="there is no link"):
        cluster.trial(BitFlip("peers:peers..7009", value="19.99"))


def test_a_toxic_covers_a_group_and_leaves_nothing_behind(cluster):
    """It can be added again after the proxy was reset."""
    proxy = cluster.backend.proxy
    for _ in range(2):
        proxy.add_toxic("peers:peers", "latency", {"latency": 1})
        assert cluster.renew()
    with cluster.toxic("latency", "peers:peers..7002", latency=1) as listed:
        assert sorted(toxic[2] for toxic in listed) == ["upstream"] * 2
    assert cluster.backend.doubts() == ()


def test_a_flip_that_missed_says_what_would_hit(cluster, monkeypatch):
    """The name of the service stands for the requests of all its replicas."""
    monkeypatch.setattr(cluster, "sent_within_s", 0.5)
    with pytest.raises(InvalidTrial) as raised, cluster.trial(BitFlip("node:node", value="4711")):
        pass
    assert '  BitFlip("peers:peers", value="4711")' in str(raised.value).splitlines()


def test_an_unknown_rejection_is_shown_with_its_pattern(cluster):
    """The user need not read the logs."""
    with cluster.trial(BitFlip("peers:peers", value="19.99")) as trial:
        trial.expect_detected(by="crc", within_s=20)
    with pytest.raises((TrialFailed, InvalidTrial), match='unknown: "bad checksum from a peer"'):
        trial.expect_detected(by="unknown", within_s=0.2)


def test_a_missing_rejection_also_names_the_harm(cluster):
    """The trial runs to its end, and counts no write as lost that was still on its way."""
    message = "^1 of .* changed .* the first is sbdata.*\ncrc did not notice"
    with switched_on(cluster, "careless"), pytest.raises(TrialFailed, match=message):
        with cluster.trial(BitFlip("peers:peers", write=True)) as trial:
            trial.expect_detected(by="crc", within_s=0.5)


def test_a_flip_follows_a_write(cluster):
    """It spares the old value that the replicas keep comparing on another port."""
    with switched_on(cluster, "careless"):
        with cluster.trial(BitFlip("peers:peers", write=True)) as trial:
            trial.expect_outcome("SILENT")
    assert [port_of(cluster, receipt) for receipt in trial.record.receipts] == [7003]
    assert trial.record.replay.startswith("straybit replay")


def test_a_write_that_cannot_be_seen_is_found_by_its_size(cluster, caplog):
    """The user is told that the flip is a guess."""
    with switched_on(cluster, "secret"):
        receipt = only_receipt(cluster, BitFlip("peers:peers", write=True))
    assert port_of(cluster, receipt) == 7003
    assert "No write can be seen on peers:peers" in caplog.text


def test_a_client_still_reaches_a_replica_that_is_cut_off_within_its_group(cluster):
    """Only the packets between the replicas are dropped."""
    with cluster.partition("node#1", within="peers") as partition:
        connect = f"timeout 9 bash -c ': </dev/tcp/{PROJECT}-node-1/7001'"
        cluster.backend.services.shell("client", connect)
        assert cluster.backend.clock.wait_until(lambda: partition.dropped, 20)
    assert partition.links == ("node#1:node#2", "node#2:node#1")


def test_the_first_replica_can_be_killed_alone(cluster):
    """Its container has the name of the service, which stands for all replicas."""
    cluster.kill("node#1")
    assert compose("ps", "--format={{.Name}}", "node").split() == [f"{PROJECT}-node-2"]
    cluster.restart("node#1")
