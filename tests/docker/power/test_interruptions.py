"""A run that ends during a fault of a disk leaves nothing, and the original as it was."""

import signal
import subprocess
import sys

import pytest
from witness import PRICE

from straybit import PowerLoss
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.chaos.errors import UnsupportedError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {
    "image": "python:3.12-slim",
    "command": "sleep infinity",
    "init": True,
    "volumes": ["/data"],
}
SUITE = """
import os
from straybit import BitRot, EmptyDisk, FullDisk, PowerLoss
from straybit.targets.compose.copying.project import CopyProject
from straybit.targets.compose.disks.agent import AgentProcess

FAULTS = {{"Fill": FullDisk("a"), "Erase": EmptyDisk("a"), "DamageFile": BitRot("a", value="19.99")}}
exchange, close = AgentProcess._exchange, CopyProject.close
doomed = []

def interrupt():
    AgentProcess._exchange, CopyProject.close = exchange, close
    for process in doomed:
        process.kill()
    os.kill(os.getpid(), {number})

def interrupt_request(agent, line, timeout_s):
    if b'"{step}"' in line:
        if {number} == 9:  # while the agent works
            os.write(agent._client.stdin.fileno(), line)
        interrupt()
    return exchange(agent, line, timeout_s)

AgentProcess._exchange = interrupt_request
if "{step}" == "teardown":
    CopyProject.close = lambda project: (interrupt(), close(project))

def test_disks(cluster):
    if {kills_guardian}:
        doomed.append(cluster._site.disks.system.disks.guardian._process)
    with cluster.trial(FAULTS.get("{step}", PowerLoss("a"))):
        for node in "ab":
            cluster.exec(node, "echo 0 >/data/price; sync /data/price")
"""


@pytest.fixture
def running(up, compose_file):
    """The file of two running nodes, which must be the same after the test."""
    file = compose_file({"a": NODE, "b": NODE}, healthy={"nodes": "true"})
    return up(file, f"{PRICE}; head -c 20M /dev/urandom >/data/big")


def run_interrupted(file, suite, number):
    """Run tests that send themselves a signal, and wait for the guardians, which share stderr."""
    file.with_name("test_suite.py").write_text(suite)
    words = [sys.executable, "-m", "pytest", "-s", f"--straybit-target={file}"]
    done = subprocess.run(words, cwd=file.parent, capture_output=True, text=True, check=False)
    assert done.returncode in (-number, 128 + number, pytest.ExitCode.INTERRUPTED), done.stdout


def interrupt(file, step, number, *, kills_guardian=False):
    suite = SUITE.format(step=step, number=int(number), kills_guardian=kills_guardian)
    run_interrupted(file, suite, number)


@pytest.mark.parametrize(
    ("step", "number"),
    [
        ("CreateDisks", signal.SIGKILL),
        ("CoverVolumes", signal.SIGKILL),
        ("CoverVolumes", signal.SIGINT),
        ("CutPower", signal.SIGKILL),
        ("CutPower", signal.SIGTERM),
        ("Fill", signal.SIGKILL),
        ("Erase", signal.SIGKILL),
        ("DamageFile", signal.SIGKILL),
        ("DamageFile", signal.SIGINT),
        ("teardown", signal.SIGKILL),
        ("teardown", signal.SIGINT),
    ],
)
def test_an_interrupted_run_leaves_nothing(running, step, number):
    """The fixtures check the original, the engine, the mounts and the devices."""
    interrupt(running, step, number)


@pytest.mark.alone  # a sweep would hide what other tests' killed runs leave
def test_sweep_cleans_up_after_a_dead_guardian(running, project, straybit):
    """It uncovers the volumes of the copy before it removes them."""
    interrupt(running, "CutPower", signal.SIGKILL, kills_guardian=True)
    assert f"{project}-copy-" in ask_docker(["volume", "ls"])
    assert straybit("sweep").returncode == 0


@pytest.mark.parametrize("copy", [True, False])
def test_no_run_starts_on_the_disks_that_an_older_version_has_left(
    compose_file, start, project, copy
):
    """Up to 0.10, they could cover the user's own volumes."""
    record = f"straybit-{project}-disks"
    ask_docker(["volume", "create", record])
    try:
        with pytest.raises(EngineError, match=f"straybit sweep --run {record}"):
            start(compose_file({"a": NODE}, copy=copy))
    finally:
        ask_docker(["volume", "rm", record])


def test_an_engine_without_private_disks_refuses_their_faults(running, start, monkeypatch):
    """Without its privileges, the agent fails as it does on a rootless engine."""
    monkeypatch.setattr("straybit.backends.containers.covers.PRIVILEGES", ())
    cluster = start(running)
    with pytest.raises(UnsupportedError, match="rootless"):
        cluster.trial(PowerLoss("a")).play()
    assert cluster.exec("a", "cat /data/price") == "19.99\n"
