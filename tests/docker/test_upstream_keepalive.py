"""The example's balancer with connections that stay open, as newer versions of nginx keep them."""

import os
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from straybit import FaultyBalancer
from straybit.targets.reference.clusters import Clusters

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

EXAMPLE = Path(__file__).parents[2] / "examples" / "real-cluster"
KEEP_ALIVE = {
    "Connection close;": 'Connection "";',
    "access_log off;": "access_log off; upstream pool { server storage:8333; keepalive 32; }",
    "http://$$storage;": "http://pool;",
}


@pytest.fixture
def straybit_target(docker_engine, tmp_path, monkeypatch):
    text = (EXAMPLE / "compose.yaml").read_text()
    for old, new in KEEP_ALIVE.items():
        assert old in text
        text = text.replace(old, new)
    file = tmp_path / "compose.yaml"
    file.write_text(text)
    (tmp_path / "Dockerfile").write_text((EXAMPLE / "Dockerfile").read_text())
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-keepalive-{os.getpid()}")
    compose = ["docker", "compose", "--file", file]
    try:
        subprocess.run([*compose, "up", "--wait"], check=True)
        yield file
    finally:
        subprocess.run([*compose, "down", "--volumes", "--timeout=0"], check=True)


@pytest.fixture
def straybit_systems(straybit_target):
    with closing(Clusters()) as systems:
        yield systems


def test_md5_rejects_a_changed_upload(cluster):
    """The verdict is the same as with a connection for each request."""
    with cluster.trial(FaultyBalancer("lb"), checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")
