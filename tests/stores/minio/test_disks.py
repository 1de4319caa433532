"""Faults of MinIO's disks for which `init` drafts no test."""

import random

import pytest
from drafting import PASSWORD, prepare
from store_clusters import cluster_in, describe

from straybit import BitRot, EmptyDisk

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_minio_fills_an_emptied_disk_again(project):
    """Reads succeed all the time, so only the files show that."""
    keys = {"access_key": "shop", "secret_key": PASSWORD}
    describe(project, "minio", s3={"nginx": keys})
    with cluster_in(project, budget_s=90) as cluster:
        with cluster.trial(EmptyDisk("minio2")) as trial:
            pass
        trial.expect_recovered()
    assert any("minio2 lacks" in line for one in trial.history.probes for line in one.problems)


def test_minio_never_serves_a_rotten_shard(project):
    """The fault aims at the test's own object. MinIO reads the shard, and returns the right data."""
    project.compose_file.write_text(prepare(project, "minio-shards"))
    photo = random.Random(0).randbytes(1_000_000)
    with cluster_in(project, budget_s=10) as cluster:
        cluster.s3("minio1").create_bucket("box")
        assert cluster.s3("minio1").put("box", "photo", photo).ok
        node = next(name for name, files in cluster.disks.files_with(photo[:24]).items() if files)
        rot = BitRot(node, "box", "photo", 5, 3, path="part.1", restart=False)
        with cluster.trial(rot) as trial:
            trial.expect_outcome("MASKED")
