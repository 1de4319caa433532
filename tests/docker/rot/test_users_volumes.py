"""Containers that the user has started: what straybit refuses, and what a killed run leaves."""

import json
import signal
import subprocess
import sys
from contextlib import ExitStack

import pytest

from straybit import BitRot, Compose
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

PROJECT = "straybit-rot-user"
NODE = f"{PROJECT}-a-1"
SNAPSHOT = f"straybit-{PROJECT}-snapshot"
SERVICE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
SUITE = """
import os, time
from straybit import BitRot

def test_rot(cluster):
    with cluster.trial(BitRot("a", value="19.99")):
        os.kill(os.getpid(), {number})
        time.sleep(60)
"""


@pytest.fixture
def undo(docker_engine):
    """Takes a docker command to run after the test, the last one first."""
    with ExitStack() as stack:
        yield lambda *words: stack.callback(ask_docker, words)


@pytest.fixture
def start(tmp_path, undo):
    """Starts a project in which the service `a` has stored a price, and returns its file."""

    def start(*, mounts=("data:/data",), volume=None, others=None, description=None):
        file = tmp_path / "compose.yaml"
        model = {
            "name": PROJECT,
            "services": {"a": {**SERVICE, "volumes": mounts}, **(others or {})},
            "volumes": {"data": volume or {}},
            "networks": {"default": {"internal": True}},
            "x-straybit": description or {"may_restore": ["a"]},
        }
        file.write_text(json.dumps(model))
        undo("compose", f"--file={file}", "down", "--volumes", "--timeout=0")
        undo("volume", "rm", "--force", SNAPSHOT)
        ask_docker(["compose", f"--file={file}", "up", "--detach"])
        ask_docker(["exec", NODE, "sh", "-c", "mkdir -p /data; echo 19.99 >/data/price"])
        return file

    return start


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "host").mkdir()
    return tmp_path / "host"


@pytest.fixture
def expect_refusal(digest):
    def expect(file, reason):
        started_at = ["inspect", "--format={{.State.StartedAt}}", NODE]
        before = digest(NODE), ask_docker(started_at)
        with start_target(Compose(file)) as system:
            with pytest.raises(VolumeRefusedError, match=reason):
                cluster_of(system).trial(BitRot("a", value="19.99")).play()
            assert (digest(NODE), ask_docker(started_at)) == before

    return expect


def test_a_bind_mount_is_refused(start, expect_refusal, folder):
    """Its files are unchanged, and the node was not restarted; so it is for every refusal."""
    expect_refusal(start(mounts=[f"{folder}:/data"]), "/data, which is a bind mount")


def test_a_disguised_bind_mount_is_refused(start, expect_refusal, folder):
    """A local volume can be a folder of the host."""
    options = {"type": "none", "o": "bind", "device": str(folder)}
    expect_refusal(start(volume={"driver_opts": options}), "a driver or options")


def test_an_external_volume_is_refused(start, expect_refusal, undo):
    """Even if it has the project's label."""
    name = f"{PROJECT}-external"
    ask_docker(["volume", "create", f"--label=com.docker.compose.project={PROJECT}", name])
    undo("volume", "rm", name)
    expect_refusal(start(volume={"external": True, "name": name}), "an external volume")


def test_a_volume_that_another_container_uses_is_refused(start, expect_refusal, undo):
    """Even if that container is not running."""
    file = start()
    name = f"{PROJECT}-outsider"
    ask_docker(["create", f"--name={name}", f"-v{PROJECT}_data:/data", SERVICE["image"], "true"])
    undo("rm", name)
    expect_refusal(file, f"also used by {name}")


def test_a_containers_own_layer_is_refused(start, expect_refusal):
    """It has no snapshot."""
    expect_refusal(start(mounts=[]), "a has no writable volume")


def test_a_peer_with_a_bind_mount_is_refused(start, expect_refusal, folder):
    """A restore would roll back only a part of the cluster."""
    peer = {**SERVICE, "volumes": [f"{folder}:/data"]}
    description = {"may_restore": ["a"], "groups": {"nodes": ["a", "b"]}}
    expect_refusal(start(others={"b": peer}, description=description), "b may keep data in /data")


def test_a_replica_without_a_volume_is_refused(start, expect_refusal):
    """It would keep any damage that reached it."""
    description = {"may_restore": ["a"], "state": {"a": "echo same", "b": "echo same"}}
    expect_refusal(
        start(others={"b": SERVICE}, description=description), "b has no writable volume"
    )


def test_every_restored_service_needs_may_restore(start, expect_refusal):
    """That includes a healthy node's anonymous volume, and `may_damage` does not replace it."""
    description = {"may_restore": ["a"], "may_damage": ["b"]}
    file = start(others={"b": {**SERVICE, "volumes": ["/data"]}}, description=description)
    expect_refusal(file, r"volumes of b, .* `may_restore: \[a, b\]`")


def end_a_trial_with(number, file):
    """Run a test that gets a signal after the damage, and wait until its guardian has ended."""
    file.with_name("test_rot.py").write_text(SUITE.format(number=int(number)))
    words = [sys.executable, "-m", "pytest", "--capture=no", f"--straybit-target={file}"]
    run = subprocess.run(words, cwd=file.parent, capture_output=True, text=True, check=False)
    assert run.returncode == -number, run.stdout


def test_sigterm_restores_the_volumes(start, digest, folder):
    """A read-only bind mount is no obstacle, and no snapshot stays."""
    file = start(mounts=["data:/data", f"{folder}:/settings:ro"])
    before = digest(NODE)
    end_a_trial_with(signal.SIGTERM, file)
    assert digest(NODE) == before
    assert SNAPSHOT not in ask_docker(["volume", "ls"])


@pytest.mark.parametrize("action", ["restore", "discard"])
def test_the_user_decides_about_the_snapshot_of_a_killed_run(start, digest, straybit, action):
    """The next run stops, changes nothing, and names both commands."""
    file = start()
    before = digest(NODE)
    end_a_trial_with(signal.SIGKILL, file)
    with pytest.raises(EngineError, match=f"`straybit snapshot {action} {PROJECT}`"):
        with start_target(Compose(file)):
            pass
    assert ask_docker(["exec", NODE, "cat", "/data/price"]) == "39.99\n"
    run = straybit("snapshot", action, PROJECT)
    assert run.returncode == 0, run.stderr
    assert (digest(NODE) == before) == (action == "restore")
    assert SNAPSHOT not in ask_docker(["volume", "ls"])
