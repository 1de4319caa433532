"""The known anomalies of Garage and MinIO."""

import re
import sys
from pathlib import Path

import pytest
from drafting import PASSWORD, with_images
from store_clusters import cluster_in, copy_example, describe

from straybit import Kill
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.checkers.keys.promises import check_promises
from straybit.chaos.history.operations import DataModel

MAX_TRIALS = 8
INTERRUPTED_OVERWRITE = Path(__file__).with_name("interrupted_overwrite.py")
OLD_SHARD = Path(__file__).with_name("minio_old_shard.py")


def find(cluster, patterns, *faults):
    """Run trials until each pattern has matched a violation, and return the last one."""
    for _ in range(MAX_TRIALS):
        with cluster.trial(*faults, workload="mixed") as trial:
            trial.watch(10)
        promises = check_promises(trial.history)
        print(describe_data(trial.history), *promises, sep="\n")
        sentences = "\n".join(one.sentence(0) for promise in promises for one in promise.violations)
        patterns = [pattern for pattern in patterns if not re.search(pattern, sentences)]
        if not patterns:
            return trial
    pytest.fail(f"not found: {patterns}")


def test_garage_lists_deleted_objects_and_ignores_conditions(project):
    """A node has missed the deletes."""
    copy_example(project, "garage")
    with cluster_in(project) as cluster:
        trial = find(cluster, [r"LIST .* found v\d+, although the DELETE"], Kill("storage-1"))
    assert trial.history.layouts_of(DataModel.MIXED)[0].left_out == {
        "If-Match": "the store ignores it",
        "If-None-Match": "the store ignores it",
    }


def test_minio_omits_keys_and_matches_deleted_objects(project):
    """Neither needs a fault."""
    describe(project, "minio", s3={"nginx": {"access_key": "shop", "secret_key": PASSWORD}})
    patterns = [
        "LIST .* found nothing, .* and nothing deleted it",
        "if it matches .* succeeded, although the DELETE",
    ]
    with cluster_in(project) as cluster:
        find(cluster, patterns)


def expect_interrupted_overwrites_to_lose_objects(project, service, port):
    """Run the script with the keys of the compose file, after a control that must lose nothing."""
    address = project.run(f"docker compose port {service} {port}").strip()
    keys = re.findall(r"&(?:key|secret) (\S+)", project.compose_file.read_text())
    script = f"{sys.executable} {INTERRUPTED_OVERWRITE} http://{address} {' '.join(keys)}"
    assert project.run(f"{script} --control") == "{'new': 500}\n"
    output = project.run(script)
    print(output)
    assert "missing" in output


def test_an_interrupted_overwrite_loses_an_object_of_garage(project, monkeypatch):
    """It syncs its data and metadata."""
    monkeypatch.setenv("FSYNC", "true")
    copy_example(project, "garage")
    project.run("docker compose up --detach --wait")
    expect_interrupted_overwrites_to_lose_objects(project, "lb", 80)


def start_minio(project, monkeypatch):
    """Start four servers with one drive each."""
    monkeypatch.setenv("MINIO_IMAGE", with_images("straybit-store:minio"))
    copy_example(project, "minio")
    project.run("docker compose up --detach")
    project.run(
        "docker compose exec -T minio1 curl --fail --retry 60 --retry-all-errors --retry-delay 1"
        " http://127.0.0.1:9000/minio/health/cluster"
    )


def test_an_interrupted_overwrite_loses_an_object_of_minio(project, monkeypatch):
    """No server fails."""
    start_minio(project, monkeypatch)
    expect_interrupted_overwrites_to_lose_objects(project, "minio1", 9000)


def test_minio_mixes_an_old_shard_into_a_new_object(project, monkeypatch):
    """It does not after a plain PUT."""
    start_minio(project, monkeypatch)
    script = f"{sys.executable} {OLD_SHARD}"
    assert set(project.run(f"{script} --control").splitlines()) == {"0 of 20 objects are wrong"}
    output = project.run(script)
    print(output)
    assert re.search("old .* new|new .* old", output)
