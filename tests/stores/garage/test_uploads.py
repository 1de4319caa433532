"""Changed uploads, beside a store whose multipart objects boto3 cannot verify."""

import pytest
from store_clusters import cluster_in, copy_example

from straybit import FaultyBalancer

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_garage_rejects_changed_uploads_with_the_defaults_of_boto3(project):
    """The balancer is not blamed for those objects."""
    copy_example(project, "garage")
    with cluster_in(project) as cluster:
        with cluster.trial(FaultyBalancer("lb")) as trial:
            trial.expect_detected()
        trial.expect_outcome("DETECTED")
    (line,) = trial.history.left_out
    assert line.startswith("no multipart upload was tested: boto3 rejects")
