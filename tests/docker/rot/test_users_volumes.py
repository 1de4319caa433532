"""Containers that the user has started: bit rot hits their copy, and old snapshots still open."""

import json
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from witness import PRICE, in_each, state_of

from straybit import BitRot, Compose
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

PROJECT = "straybit-rot-user"
VOLUME = f"{PROJECT}_data"
SNAPSHOT = f"straybit-{PROJECT}-snapshot"
STORED_LABELS = Path(__file__).parents[2] / "released/stored/0.6/snapshot/labels.json"
SERVICE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
ROT = BitRot("a", value="19.99")


@pytest.fixture
def undo(docker_engine):
    """Takes a docker command to run after the test, the last one first."""
    with ExitStack() as stack:
        yield lambda *words: stack.callback(ask_docker, words)


@pytest.fixture
def up(tmp_path, undo):
    """Starts a project in which the service `a` has stored a price, and returns its file."""

    def up(*, service=SERVICE, mounts=("data:/data",), volume=None, **description):
        file = tmp_path / "compose.yaml"
        model = {
            "name": PROJECT,
            "services": {"a": {**service, "volumes": mounts}},
            "volumes": {"data": volume or {}},
            "networks": {"default": {"internal": True}},
            "x-straybit": {"state": {"a": "cat /data/price"}, **description},
        }
        file.write_text(json.dumps(model))
        undo("compose", f"--file={file}", "down", "--volumes", "--timeout=0")
        ask_docker(["compose", f"--file={file}", "up", "--detach"])
        in_each(PROJECT, f"mkdir -p /data; {PRICE}")
        return file

    return up


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "host").mkdir()
    return tmp_path / "host"


@contextmanager
def witnessed_cluster(file):
    """Yield the cluster of a file, and fail if the original has changed when it has ended."""
    before = state_of(PROJECT)
    with start_target(Compose(file)) as system:
        system.trials.budgets = {"detected": 1.0, "recovered": 3.0}
        yield cluster_of(system)
    assert state_of(PROJECT) == before


def expect_rot_only_in_the_copy(file):
    with witnessed_cluster(file) as cluster:
        assert cluster.missing_permission(ROT) is None
        with cluster.trial(ROT) as trial:
            trial.expect_outcome("SILENT")
        assert cluster.exec("a", "cat /data/price") == "39.99\n"


def test_a_description_without_the_key_gets_a_copy(up):
    """The keys that once allowed a rollback of the original are read, and do nothing."""
    expect_rot_only_in_the_copy(up(may_restore=["a"], copy_mounts={"a": ["/data"]}))


def test_a_bind_mount_is_copied(up, folder):
    """It counts as data, since the node writes to it."""
    writer = SERVICE | {"command": ["sh", "-c", "touch /data/lock; exec sleep infinity"]}
    file = up(service=writer, mounts=[f"{folder}:/data"])
    in_each(PROJECT, "until [ -e /data/lock ]; do sleep 0.1; done")
    expect_rot_only_in_the_copy(file)


def test_a_disguised_bind_mount_is_copied(up, folder):
    """A local volume can be a folder of the host."""
    options = {"type": "none", "o": "bind", "device": str(folder)}
    expect_rot_only_in_the_copy(up(volume={"driver_opts": options}))


def test_an_external_volume_that_another_container_uses_is_copied(up, undo):
    """Neither is an obstacle."""
    name = f"{PROJECT}-external"
    ask_docker(["volume", "create", name])
    undo("volume", "rm", name)
    ask_docker(["create", f"--name={name}", f"-v{name}:/data", SERVICE["image"], "true"])
    undo("rm", name)
    expect_rot_only_in_the_copy(up(volume={"external": True, "name": name}))


def test_a_containers_own_layer_is_refused(up):
    """Bit rot only reaches volumes."""
    with witnessed_cluster(up(mounts=[])) as cluster:
        with pytest.raises(VolumeRefusedError, match="a has no writable volume"):
            cluster.trial(ROT).play()


def leave_snapshot():
    """Save the volume as a killed run of 0.6 to 0.10 would have left it."""
    created_at = ask_docker(["volume", "inspect", "--format={{.CreatedAt}}", VOLUME]).strip()
    labels = json.loads(STORED_LABELS.read_text())
    labels["straybit.snapshot"] = json.dumps({VOLUME: created_at})
    options = [f"--label={key}={value}" for key, value in labels.items()]
    ask_docker(["volume", "create", *options, SNAPSHOT])

    mounts = [f"-v{VOLUME}:/data:ro", f"-v{SNAPSHOT}:/snapshot"]
    script = f"mkdir /snapshot/complete; cp --archive /data /snapshot/complete/{VOLUME}"
    ask_docker(["run", "--rm", "--network=none", *mounts, SERVICE["image"], "sh", "-c", script])


@pytest.mark.parametrize(("action", "copy"), [("restore", True), ("discard", False)])
def test_the_user_decides_about_the_snapshot_of_a_killed_run(up, undo, straybit, action, copy):
    """Until then, every run stops, changes nothing, and names both commands."""
    file = up(copy=copy)
    intact = state_of(PROJECT)
    undo("volume", "rm", "--force", SNAPSHOT)
    leave_snapshot()
    in_each(PROJECT, "echo 39.99 >/data/price; touch /data/later")
    damaged = state_of(PROJECT)

    commands = f"`straybit snapshot restore {PROJECT}`.*`straybit snapshot discard {PROJECT}`"
    with pytest.raises(EngineError, match=commands), start_target(Compose(file)):
        pass
    assert state_of(PROJECT) == damaged

    run = straybit("snapshot", action, PROJECT)
    assert run.returncode == 0, run.stderr
    assert state_of(PROJECT)["files"] == (intact if action == "restore" else damaged)["files"]
    assert SNAPSHOT not in ask_docker(["volume", "ls"])
