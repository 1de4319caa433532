"""What one flipped bit on a disk does to real servers. examples/garage has the tests of Garage."""

import os
import random
import subprocess
from pathlib import Path

import pytest

from straybit import BitRot, Compose, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

CACHE = Path(os.environ.get("STRAYBIT_CACHE") or Path.home() / ".cache/straybit")
MINIO = CACHE / "rot-minio"


def on(server):
    return pytest.mark.parametrize("server", [server])


@pytest.fixture
def straybit_target(server):
    if server == "minio" and not (MINIO / "bin/minio").exists():
        words = ["micromamba", "create", "--yes", "--channel=conda-forge", f"--prefix={MINIO}"]
        subprocess.run([*words, "minio-server=2025.01.20"], check=True)
    return Compose(Path(__file__).with_name("servers") / f"{server}.yaml")


@pytest.fixture
def straybit_budgets(server):
    return {"detected": 3.0, "recovered": 10.0 if server in ("etcd", "minio") else 5.0}


@on("redis")
def test_redis_spreads_rot_in_its_append_only_file(cluster):
    """The file has no checksum, and the replica copies what the primary has loaded."""
    with cluster.trial(BitRot("primary", path="*.aof")) as trial:
        trial.expect_outcome("SPREAD")
    assert trial.record.reached == ("replica",)


@on("redis")
def test_redis_refuses_a_rotten_snapshot(cluster):
    """That passes, unless the test expects a recovery."""
    with cluster.trial(BitRot("replica", path="dump.rdb")) as trial:
        trial.expect_detected(by="rdb-crc")
    assert trial.record.outcome == "DETECTED"
    with pytest.raises(TrialFailed, match="replica refuses to start"):
        trial.expect_recovered()


@on("redis")
def test_a_healthy_replica_that_loses_data_is_spread(cluster):
    """A cut leaves no bytes to search for, so the replica is read without the primary."""
    with cluster.trial(BitRot("primary", path="*.aof", truncate=True)) as trial:
        trial.expect_outcome("SPREAD")
    assert "while primary was stopped" in trial.record.why


@on("redis")
def test_a_control_finds_nothing(cluster):
    """The snapshot and the restart do no harm by themselves."""
    with cluster.trial(BitRot("primary", path="*.aof", control=True)) as trial:
        trial.expect_outcome("MASKED")


@on("etcd")
def test_etcd_serves_rot_in_its_database(cluster):
    """The other members keep the right value."""
    with cluster.trial(BitRot("a", path="snap/db")) as trial:
        trial.expect_outcome("SILENT")


@on("etcd")
def test_etcd_refuses_a_rotten_log(cluster):
    """Each record of the WAL has a CRC."""
    with cluster.trial(BitRot("a", path="*.wal")) as trial:
        trial.expect_detected(by="wal-crc")
    assert "a refuses to start" in trial.record.why


@on("postgres")
def test_postgres_serves_rot_without_checksums(cluster):
    """Nothing is logged."""
    with cluster.trial(BitRot("db", path="base/*")) as trial:
        trial.expect_outcome("SILENT")


@on("postgres-checksums")
def test_postgres_detects_rot_with_checksums(cluster):
    """The server runs, but every query of that page fails."""
    with cluster.trial(BitRot("db", path="base/*")) as trial:
        trial.expect_detected(by="page-checksum")
    assert "db refuses to return the data" in trial.record.why


@on("postgres-checksums")
@pytest.mark.parametrize("damage", [{"zero": 8192}, {"truncate": True}], ids=str)
def test_postgres_loses_rows_despite_checksums(cluster, damage):
    """A page of zeros counts as new, and a part of a page does not count at all."""
    with cluster.trial(BitRot("db", path="base/*", **damage)) as trial:
        trial.expect_outcome("SILENT")


@on("minio")
def test_minio_never_serves_a_rotten_shard(cluster):
    """It reads the shard, and returns the right data."""
    photo = random.Random(0).randbytes(1_000_000)
    cluster.s3("minio1").create_bucket("box")
    assert cluster.s3("minio1").put("box", "photo", photo).ok
    node = next(name for name, files in cluster.disks.files_with(photo[:24]).items() if files)
    with cluster.trial(BitRot(node, "box", "photo", 5, 3, path="part.1", restart=False)) as trial:
        trial.expect_outcome("MASKED", "DETECTED")
