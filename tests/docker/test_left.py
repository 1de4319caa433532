"""A run removes its containers however it ends.

If its guardian is killed too, `straybit sweep` removes them.
"""

import json
import os
import signal
import subprocess
import sys

import psutil
import pytest

pytestmark = pytest.mark.docker

HARNESS = """
import sys
from straybit import BitFlip
from straybit.targets.reference.on_containers import DockerBackend
from straybit_nodes.topology import Topology

with DockerBackend() as backend, backend.start(Topology.gossip_only(2)) as cluster:
    with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, control=True)):
        print(cluster.run, flush=True)
        if sys.stdin.readline().strip() == "fail":
            raise RuntimeError("a run that fails")
"""


@pytest.fixture
def harness():
    """Starts a run in a process of its own, in the middle of a trial; gives process and run."""
    started = []

    def start():
        process = subprocess.Popen(
            [sys.executable, "-c", HARNESS],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        started.append(process)
        run = process.stdout.readline().strip()
        assert run, process.stderr.read()
        return process, run

    yield start
    for process in started:
        process.communicate(timeout=30)  # a run that is still alive ends with its input


@pytest.mark.alone  # a sweep would hide what other tests' killed runs leave
def test_sweep_removes_a_killed_run_and_no_other(harness, straybit, things, engine):
    """Sweep removes what a killed run left and nothing else.

    A living run removes its own containers when it fails.
    """
    own = engine.api.create_container(_any_image(engine), ["true"])
    try:
        dead, gone = harness()
        alive, living = harness()
        before = things(living)
        for guardian in psutil.Process(dead.pid).children():
            guardian.kill()
        dead.kill()
        dead.wait()
        assert len(things(gone)) == 2 + 3 + 1 + 1
        assert gone in straybit("sweep", "--dry-run").stdout
        assert len(things(gone)) == 2 + 3 + 1 + 1
        swept = straybit("sweep", "--json")
        assert swept.returncode == 0, swept.stderr
        told = {each["run"]: each["removed"] for each in json.loads(swept.stdout)}
        assert (told[gone], told[living]) == (True, False)
        assert things(gone) == []
        assert things(living) == before
        assert engine.api.inspect_container(own["Id"])["Id"] == own["Id"]
        assert straybit("sweep").returncode == 0
        assert "a run that fails" in alive.communicate("fail\n", timeout=30)[1]
        assert things(living) == []
    finally:
        engine.api.remove_container(own["Id"], force=True)


def _any_image(engine):
    return engine.api.images()[0]["Id"]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_after_a_signal(harness, things, number):
    """The containers are gone after Ctrl-C and after `kill -9`."""
    process, run = harness()
    os.killpg(process.pid, number)
    process.communicate(timeout=30)  # also waits for the guardian
    assert things(run) == []
