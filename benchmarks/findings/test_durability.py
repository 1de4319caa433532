"""What survives a power failure, or the kill of all nodes, with which setting."""

from pathlib import Path

import pytest
from drafted_suite import Suite
from drafting import POWER, with_images
from store_clusters import cluster_in, copy_example, cut_three_times
from tests.stores.opensearch.durability import tell_async_from_request

from straybit import PowerLoss, TrialFailed

SERVERS = Path(__file__).with_name("power")
LOST = "acknowledged writes? (is|are) missing on"
KILL_OF_ALL = """
from straybit import Kill, Step


def test_it(cluster):
    for _ in range(3):  # a store that syncs on a timer may survive one by luck
        with cluster.trial(Step(Kill("mysql"), at_s=2)) as trial:
            trial.watch(3)
        trial.expect_recovered()
"""


@pytest.mark.parametrize(
    ("flush", "verdict"), [(0, f"failed .*{LOST}"), (1, "passed")], ids=["0", "1"]
)
def test_galera_needs_its_log_if_all_nodes_are_killed(project, flush, verdict):
    """Otherwise, the last commits are only in the memory of each."""
    suite = Suite(project, "galera", ("trx-commit=1", f"trx-commit={flush}"))
    project.tests.write_text(KILL_OF_ALL)
    suite.expect({"test_it": verdict})


def test_elasticsearch_needs_a_sync_for_each_request(project):
    """The tests of OpenSearch have the same."""
    tell_async_from_request(project, "elasticsearch-alone")


def test_etcd_loses_writes_without_fsync(project):
    """The table of stores has the twin with the default.

    This fails if the damage is so bad that no member starts again.
    """
    suite = Suite(project, "etcd", ("etcd --data-dir", "etcd --unsafe-no-fsync --data-dir"))
    suite.expect({POWER: f"failed .*{LOST}"})


def test_garage_loses_nothing_with_fsync(project, monkeypatch):
    """Its live test has the twin with the default."""
    monkeypatch.setenv("FSYNC", "true")
    copy_example(project, "garage")
    with cluster_in(project) as cluster:
        for _ in range(3):
            with cluster.trial(PowerLoss("storage")) as trial:
                trial.watch(2)
            trial.expect_recovered()


@pytest.mark.parametrize("store", ["seaweedfs", "minio"])
def test_an_object_store_loses_acknowledged_objects(project, store):
    """It loses none if its disk is synced first."""
    project.compose_file.write_text(with_images((SERVERS / f"{store}.yaml").read_text()))
    with cluster_in(project, budget_s=20) as cluster:
        cluster.trial(PowerLoss("store", control=True)).play(watch_s=2)
        with pytest.raises(TrialFailed, match="missing on store"):
            cut_three_times(cluster, PowerLoss("store"))
