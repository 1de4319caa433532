"""The known anomalies of Garage and MinIO. docs/results/clusters.md describes them."""

import re

import pytest

from straybit import FaultyBalancer, Kill
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.checkers.keys.promises import check_promises

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

MAX_TRIALS = 8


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


def test_garage_lists_deleted_objects_and_ignores_conditions(start):
    """A node has missed the deletes."""
    cluster = start("examples/garage/compose.yaml")
    trial = find(cluster, [r"LIST .* found v\d+, although the DELETE"], Kill("storage-1"))
    assert trial.history.hot_keys[0].left_out == {
        "If-Match": "the store ignores it",
        "If-None-Match": "the store ignores it",
    }


def test_garage_rejects_changed_uploads_with_the_defaults_of_boto3(start):
    """The balancer is not blamed for a multipart object that boto3 cannot verify."""
    cluster = start("examples/garage/compose.yaml")
    with cluster.trial(FaultyBalancer("lb")) as trial:
        trial.expect_detected()
    trial.expect_outcome("DETECTED")
    (line,) = trial.history.left_out
    assert line.startswith("no multipart upload was tested: boto3 rejects")


def test_minio_omits_keys_and_matches_deleted_objects(start, known_store):
    """Neither needs a fault."""
    keys = {"access_key": "shop", "secret_key": "tulip-7Hq2"}
    cluster = start(known_store("minio", {"s3": {"nginx": keys}}))
    find(
        cluster,
        [
            "LIST .* found nothing, .* and nothing deleted it",
            "if it matches .* succeeded, although the DELETE",
        ],
    )
