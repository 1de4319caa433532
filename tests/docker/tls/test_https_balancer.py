"""The fault of June 2008 inside HTTPS, between real nginx and a real S3 server."""

from contextlib import closing

import pytest
from certificates import Certificate
from tls_shop import FOLDER, project

from straybit import FaultyBalancer
from straybit.targets.reference.clusters import Clusters

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def straybit_systems(docker_engine, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys")
    Certificate(keys)
    with project("s3.yaml", KEYS=keys) as start, closing(Clusters()) as systems:
        start()
        yield systems


@pytest.fixture
def straybit_target():
    return FOLDER / "s3.yaml"


def test_md5_rejects_a_changed_upload(cluster):
    """This is the test of the README."""
    with cluster.trial(FaultyBalancer("lb"), checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")


def test_https_alone_stores_a_changed_upload(cluster):
    """TLS does not protect data in the balancer that ends it."""
    with cluster.trial(FaultyBalancer("lb"), checksum=None) as trial:
        trial.expect_outcome("SILENT")
