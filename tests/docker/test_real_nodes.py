"""The chaos suite on SeaweedFS, nginx and Serf: each test can fail, and `init` writes them all."""

import os
import re
import shutil
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import boto3
import pytest
from botocore.config import Config

from straybit import BitFlip, FaultyBalancer, InvalidTrial, TrialFailed
from straybit.targets.reference.clusters import Clusters

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

EXAMPLE = Path(__file__).parents[2] / "examples" / "real-cluster"
TUTORIAL = Path(__file__).parents[2] / "docs" / "guides" / "chaos.md"
RECIPE = EXAMPLE.parent / "github-own-nodes.yml"
NOT_PASSED = (TrialFailed, InvalidTrial)
"""On a busy machine, a missed time limit has no verdict."""

SET_UP_JOB = """\
services:
  setup:
    image: chrislusf/seaweedfs:4.18
    entrypoint: wget -q -O /dev/null http://storage:8333/healthz
    depends_on: {storage: {condition: service_healthy}}
    networks: [cluster]
"""


def compose(folder, *words):
    return subprocess.check_output(["docker", "compose", *words], cwd=folder, text=True)


@pytest.fixture(scope="module")
def folder(docker_engine, tmp_path_factory):
    """The running example, to which straybit attaches."""
    folder = tmp_path_factory.mktemp("real") / "cluster"
    shutil.copytree(EXAMPLE, folder, ignore=shutil.ignore_patterns("*.py", "*.ini"))
    file = folder / "compose.yaml"
    file.write_text(file.read_text().replace("\nx-straybit:\n", "\nx-straybit:\n  copy: false\n"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("COMPOSE_PROJECT_NAME", f"straybit-real-{os.getpid()}")
        try:
            compose(folder, "up", "--wait")
            yield folder
        finally:
            compose(folder, "down", "--volumes", "--timeout=0")


class TestEachTestCanFail:
    @pytest.fixture(scope="class")
    @classmethod
    def straybit_systems(cls, folder):
        """Afterwards, straybit's bucket is gone."""
        with closing(Clusters()) as systems:
            yield systems
        url = f"http://{compose(folder, 'port', 'lb', '80').strip()}"
        session = boto3.Session("chaos", "chaos-secret", region_name="us-east-1")
        with closing(session.client("s3", endpoint_url=url, config=Config(proxies={}))) as s3:
            assert s3.list_buckets()["Buckets"] == []

    @pytest.fixture
    def straybit_target(self, folder):
        return folder / "compose.yaml"

    def test_without_content_md5(self, cluster):
        """The changed upload is stored."""
        with cluster.trial(FaultyBalancer("lb"), checksum=None) as trial:
            trial.expect_outcome("SILENT")
        with pytest.raises(TrialFailed, match="md5 did not notice"):
            trial.expect_detected(by="md5")

    def test_with_a_message_that_has_no_crc(self, cluster):
        """Serf warns of a ping for another node, but that is not its CRC."""
        ping = {"message": "ping", "identity": "no-crc udp plain*", "field": "node", "bit": 0}
        with pytest.raises(NOT_PASSED, match="gossip-crc did not notice"):
            with cluster.trial(BitFlip("gossip-1:gossip-2", **ping)) as trial:
                trial.expect_detected(by="gossip-crc")

    def test_with_a_budget_of_10_ms(self, cluster):
        """The partition has a receipt."""
        with pytest.raises(NOT_PASSED, match="expected within 0.01 s"):
            with cluster.partition("gossip-3") as partition, cluster.expect_recovery(budget="10ms"):
                partition.heal()
        assert partition.dropped > 0


@pytest.fixture
def project(docker_engine, tmp_path, monkeypatch):
    """The tutorial's folder, with a set-up job in its compose file. Nothing is running."""
    shutil.copy(EXAMPLE / "Dockerfile", tmp_path)
    services, _, _ = (EXAMPLE / "compose.yaml").read_text().partition("x-straybit:")
    (tmp_path / "compose.yaml").write_text(services.replace("services:\n", SET_UP_JOB))
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-tutorial-{os.getpid()}")
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    yield tmp_path
    compose(tmp_path, "down", "--volumes", "--timeout=0")


def test_init_writes_a_suite_that_passes(project, straybit, monkeypatch):
    """The tutorial's CI job passes with its one edit, and without reruns. It leaves nothing."""
    file = project / "compose.yaml"
    services = file.read_text()
    done = straybit("init", "--file", file, project / "chaos-tests")
    assert done.returncode == 0, done.stderr
    assert file.read_text() == services
    assert "chaos-secret" not in (project / "chaos-tests" / "straybit.yaml").read_text()

    tutorial = TUTORIAL.read_text()
    function, line = re.search(r"(def \w+.*\n)( +cluster.accept_risk.*\n)", tutorial).groups()
    suite = project / "chaos-tests" / "test_chaos.py"
    suite.write_text(suite.read_text().replace(function, function + line))

    job = re.search(r"- run: (timeout .* pytest .*)", RECIPE.read_text())[1]
    monkeypatch.setenv("PYTEST_ADDOPTS", "-p no:rerunfailures")
    words = ["sh", "-c", job]
    done = subprocess.run(words, cwd=project, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert " 10 passed, 1 xfailed in " in done.stdout, done.stdout
    assert compose(project, "ps", "--all", "--quiet") == ""
