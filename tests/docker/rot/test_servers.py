"""What one flipped bit on a disk does to a real server."""

from pathlib import Path

import pytest

from straybit import BitRot, Compose, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


@pytest.fixture
def straybit_target():
    return Compose(Path(__file__).with_name("servers") / "redis.yaml")


@pytest.fixture
def straybit_budgets():
    return {"detected": 3.0, "recovered": 5.0}


def test_redis_spreads_rot_in_its_append_only_file(cluster):
    """The file has no checksum, and the replica copies what the primary has loaded."""
    with cluster.trial(BitRot("primary", path="*.aof")) as trial:
        trial.expect_outcome("SPREAD")
    assert trial.record.reached == ("replica",)


def test_redis_refuses_a_rotten_snapshot(cluster):
    """That passes, unless the test expects a recovery."""
    with cluster.trial(BitRot("replica", path="dump.rdb")) as trial:
        trial.expect_detected(by="rdb-crc")
    assert trial.record.outcome == "DETECTED"
    with pytest.raises(TrialFailed, match="replica refuses to start"):
        trial.expect_recovered()


def test_a_healthy_replica_that_loses_data_is_spread(cluster):
    """A cut leaves no bytes to search for, so the replica is read without the primary."""
    with cluster.trial(BitRot("primary", path="*.aof", truncate=True)) as trial:
        trial.expect_outcome("SPREAD")
    assert "while primary was stopped" in trial.record.why


def test_a_control_finds_nothing(cluster):
    """The restart does no harm by itself."""
    with cluster.trial(BitRot("primary", path="*.aof", control=True)) as trial:
        trial.expect_outcome("MASKED")
