"""A store whose messages have each id twice, as a key and as a value, and an operator's commands."""

import os
from contextlib import closing
from pathlib import Path

import pytest

from straybit import BitFlip, CommandError, Compose
from straybit.chaos.cluster import faults_of
from straybit.report.suite.story import list_spans
from straybit.targets.reference.clusters import Clusters
from straybit_faults.flip import FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

TARGET = Compose(Path(__file__).with_name("pairs") / "compose.yaml")
FLIP = BitFlip("primary:replica", write=True)


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    with pytest.MonkeyPatch.context() as patch, closing(Clusters()) as systems:
        patch.setenv("COMPOSE_PROJECT_NAME", f"straybit-pairs-{os.getpid()}")
        yield systems


@pytest.fixture
def straybit_target():
    return TARGET


def test_a_command_returns_its_output_and_is_on_the_timeline(cluster):
    """Its text is not, because that may have a password."""
    with cluster.trial():
        assert cluster.exec("primary", "echo hunter2 | tr a-z A-Z") == "HUNTER2\n"
        assert cluster.exec("replica", ["echo", "$HOME; ls"]) == "$HOME; ls\n"
    spans = list_spans(cluster.trials, faults_of(cluster))
    assert [span.what for span in spans if span.kind == "command"] == ["in primary", "in replica"]
    assert "hunter2" not in repr([spans, cluster.trials.histories]).lower()


def test_a_command_that_fails_or_hangs_raises(cluster):
    """The message quotes what it printed, without its secrets."""
    with pytest.raises(CommandError, match="failed in primary: denied") as raised:
        cluster.exec("primary", "echo denied --password=Hx7only42pw; exit 3")
    assert "Hx7only42pw" not in str(raised.value)
    with pytest.raises(CommandError, match=r"did not finish within 0\.5 s"):
        cluster.exec("primary", "sleep 60", within_s=0.5)
    with pytest.raises(FlipIdError, match="did you mean 'primary'"):
        cluster.exec("primry", "true")


def test_a_checksum_rejects_a_write_with_two_changed_copies(cluster):
    """They have one receipt, and the write that is sent again is spared."""
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="crc")
    trial.expect_outcome("DETECTED")
    (receipt,) = trial.record.receipts
    assert len(receipt.bytes) == 2


def test_a_read_of_50_mb_has_a_verdict(cluster):
    """Searching it for ids does not look like a stall of the machine."""
    cluster.exec("replica", "seq -f 'order-%043.0f' 1000000 >/tmp/old-rows")
    try:
        with cluster.trial(FLIP) as trial:
            trial.expect_detected(by="crc")
        trial.expect_outcome("DETECTED")
    finally:
        cluster.exec("replica", ": >/tmp/old-rows")


def test_a_changed_write_shows_although_its_key_comes_first(cluster):
    """`read` prints only the values."""
    cluster.exec("replica", "touch /tmp/careless")
    with cluster.trial(FLIP) as trial:
        trial.expect_outcome("SILENT")
    assert "is changed on replica" in trial.record.why
