"""Storms find the known losses of real stores, without being told the fault."""

import re

import pytest
from drafting import STORM, prepare, run_suite, with_images
from store_clusters import cluster_in, copy_example

from straybit import Storm, TrialFailed
from straybit.report.write import load_result


def test_a_storm_finds_the_lost_writes_of_sentinel(project):
    """Its test follows the leader."""
    copy_example(project, "sentinel")
    with cluster_in(project) as cluster:
        trial = cluster.trial(Storm())
        with pytest.raises(TrialFailed, match=r"acknowledged writes (is|are) missing"), trial:
            pass
    assert "cluster.leader()" in trial.record.failing_test


def test_a_storm_finds_the_copies_that_differ_in_nats_2_9(project, tmp_path):
    """A leader that was cut off keeps messages that were never committed."""
    old = prepare(project, "nats").replace("store:nats", "store:nats29")
    project.compose_file.write_text(with_images(old))
    project.init()

    output, _ = run_suite(project, tmp_path / "report", "-k", STORM, "--straybit-storm=10m")

    (test,) = load_result(tmp_path / "report").tests
    assert re.search("missing in the cop|had two values", test.reason), output
