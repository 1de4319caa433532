"""The volumes of containers that the user has started are never at risk."""

import signal
import subprocess
import sys

import pytest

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
from straybit import EmptyDisk, FullDisk, PowerLoss
from straybit.targets.compose.disks.agent import AgentProcess
from straybit.targets.compose.disks.private_disks import PrivateDisks

def test_disks(cluster, monkeypatch):
    exchange, remove = AgentProcess._exchange, PrivateDisks.remove

    def interrupt_request(agent, line):
        if b'"{step}"' in line:
            if {number} == 9:  # while the agent works
                os.write(agent._client.stdin.fileno(), line)
            interrupt()
        return exchange(agent, line)

    def interrupt():
        if {kills_guardian}:
            cluster._site.disks.system.disks.guardian._process.kill()
        os.kill(os.getpid(), {number})

    AgentProcess._exchange = interrupt_request
    if "{step}" == "teardown":
        PrivateDisks.remove = lambda disks: (interrupt(), remove(disks))
    fault = {{"Fill": FullDisk, "Erase": EmptyDisk}}.get("{step}", PowerLoss)
    with cluster.trial(fault("a")):
        for node in "ab":
            cluster.exec(node, "echo 0 >/data/price; sync /data/price")
"""


@pytest.fixture
def running(compose_file, project):
    """The file of two running nodes, whose volumes must be the same after the test."""
    file = compose_file({"a": NODE, "b": NODE}, healthy={"nodes": "true"}, may_restore=["nodes"])

    def in_each(script):
        return [ask_docker(["exec", f"{project}-{node}-1", "sh", "-c", script]) for node in "ab"]

    digest = "tar --create --sort=name --directory /data . | sha256sum; stat -c %d /data"
    ask_docker(["compose", f"--file={file}", "up", "--detach"])
    try:
        before = in_each(f"echo 19.99 >/data/price; head -c 20M /dev/urandom >/data/big; {digest}")
        yield file
        assert in_each(digest) == before
        assert f"{project}-disks" not in ask_docker(["volume", "ls"])
    finally:
        ask_docker(["compose", f"--file={file}", "down", "--volumes", "--timeout=0"])


def interrupt(file, step, number, *, kills_guardian=False):
    """The guardian has pytest's standard error, so this waits for it, too."""
    suite = SUITE.format(step=step, number=int(number), kills_guardian=kills_guardian)
    file.with_name("test_suite.py").write_text(suite)
    words = [sys.executable, "-m", "pytest", "-s", f"--straybit-target={file}"]
    done = subprocess.run(words, cwd=file.parent, capture_output=True, text=True, check=False)
    assert done.returncode in (-number, 128 + number, pytest.ExitCode.INTERRUPTED), done.stdout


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
        ("teardown", signal.SIGKILL),
        ("teardown", signal.SIGINT),
    ],
)
def test_an_interrupted_run_leaves_nothing(running, step, number):
    """The fixtures check the volumes, the mounts and the devices."""
    interrupt(running, step, number)


@pytest.mark.alone  # a sweep would hide what other tests' killed runs leave
def test_sweep_cleans_up_after_a_dead_guardian(running, start, straybit):
    """Until then, no run starts."""
    interrupt(running, "CutPower", signal.SIGKILL, kills_guardian=True)
    with pytest.raises(EngineError, match="straybit sweep"):
        start(running)
    assert straybit("sweep").returncode == 0


def test_a_refusal_comes_before_any_change(running, start, project, monkeypatch):
    """Without its privileges, the agent fails as it does on a rootless engine."""
    monkeypatch.setattr("straybit.backends.containers.covers.PRIVILEGES", ())
    started_at = ["inspect", "--format={{.State.StartedAt}}", f"{project}-a-1"]
    before = ask_docker(started_at)
    with pytest.raises(UnsupportedError, match="rootless"):
        start(running).trial(PowerLoss("a")).play()
    assert ask_docker(started_at) == before


def test_existing_volumes_need_the_permission(running, start, compose_file):
    """The error has the line to add."""
    with pytest.raises(UnsupportedError, match=r"may_restore: \[a, b\]"):
        start(compose_file({"a": NODE, "b": NODE})).trial(PowerLoss("a"))
