"""What one flipped bit in other files does to real servers."""

from contextlib import closing
from pathlib import Path

import pytest

from straybit import BitRot, Compose
from straybit.targets.reference.clusters import Clusters


def on(server):
    return pytest.mark.parametrize("server", [server])


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    """Stop the last server before the other modules run."""
    with closing(Clusters()) as systems:
        yield systems


@pytest.fixture
def straybit_target(server):
    return Compose(Path(__file__).with_name("rot") / f"{server}.yaml")


@pytest.fixture
def straybit_budgets(server):
    return {"detected": 3.0, "recovered": 10.0 if server == "etcd" else 5.0}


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
