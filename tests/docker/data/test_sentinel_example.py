"""examples/sentinel tells a client that can lose writes from one that waits for a replica."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

EXAMPLE = Path(__file__).parents[3] / "examples" / "sentinel"


@pytest.fixture
def run_example(docker_engine, tmp_path):
    def run(copies):
        settings = {"COPIES": copies, "COMPOSE_PROJECT_NAME": f"straybit-sentinel-{os.getpid()}"}
        options = [f"--straybit-report={tmp_path}", f"--straybit-replay-file={tmp_path}/replay.txt"]
        command = [sys.executable, "-m", "pytest", "-pno:cacheprovider", EXAMPLE, *options]
        subprocess.run(command, env=os.environ | settings, check=False)
        (test,) = json.loads((tmp_path / "result.json").read_text())["tests"]
        return test

    return run


def test_the_writes_of_the_isolated_leader_are_lost(run_example):
    """The failure counts them, and only the old leader's lane has any."""
    test = run_example("0")
    assert test["status"] == "failed"
    (check,) = test["data"]
    lost = {lane["node"]: lane["lost"] for lane in check["lanes"] if lane["lost"]}
    assert list(lost) == ["redis-1"]
    headline = rf"{lost['redis-1']} of \d+ acknowledged writes are missing on .* through redis-1,"
    assert re.match(headline, test["results"][0]["message"])


def test_waiting_for_a_replica_loses_nothing(run_example, capfd):
    """The pass says what it has read, and how long the failover took."""
    test = run_example("1")
    assert test["status"] == "passed"
    assert test["data"][0]["summary"].endswith("are intact, read through 3 nodes")
    assert "writes kept succeeding from" in capfd.readouterr().out
