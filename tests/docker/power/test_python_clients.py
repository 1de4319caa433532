"""A suite whose only data comes from clients in Python."""

import subprocess
import sys

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {
    "image": "python:3.12-slim",
    "command": "sleep infinity",
    "init": True,
    "volumes": ["/data"],
}
TESTS = """
import pytest
from straybit import PowerLoss

class FileClient:
    def __init__(self, cluster):
        self.cluster = cluster

    def write(self, key, value):
        self.cluster.exec("a", f"cd /data && echo {value.decode()} >{key} && sync {key} .")

    def read(self, keys):
        lines = self.cluster.exec("a", "cd /data; grep -r sbdata || true").splitlines()
        return {key: value.encode() for key, value in (one.split(":") for one in lines)}

@pytest.fixture
def straybit_clients():
    return lambda cluster: {"a": FileClient(cluster)}

@pytest.mark.parametrize("number", [1, 2])
def test_a_power_failure(cluster, number):
    cluster.trial(PowerLoss("a")).play()
"""


def test_no_warning_of_blindness_comes_between_two_tests_with_clients(compose_file, tmp_path):
    """The second test gets a new copy, which has no clients while it starts."""
    file = compose_file({"a": NODE}, healthy={"a": "true"})
    (tmp_path / "test_it.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "test_it.py", f"--straybit-target={file}"]
    run = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    output = run.stdout + run.stderr
    assert run.returncode == 0, output
    assert "intact" in output
    assert "no client writes any data" not in output
