"""What `DownAndUp` does to containers, and when it refuses."""

import json
import signal
import subprocess
import sys

import pytest

from straybit import DownAndUp, TrialFailed
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.cluster import release_disks

from .test_upgrades import containers_of

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
IDS = {
    "write": {"a": "echo $$ID >>/srv/ids"},
    "read": {"a": "touch /srv/ids; cat /srv/ids"},
    "healthy": {"nodes": "true"},
}


@pytest.fixture
def up(project):
    """Start a compose file as its user would."""

    def up(file):
        ask_docker(["compose", f"--file={file}", "up", "--detach"])
        return file

    yield up
    ask_docker(["compose", f"--project-name={project}", "down", "--volumes", "--timeout=0"])


def test_only_a_named_volume_survives(start, compose_file, project):
    """The nodes start in the order of `depends_on`. Afterwards, all is as it was."""
    server = {
        "command": ["sh", "-c", "sleep 1; exec python3 -m http.server"],
        "healthcheck": {"test": "ss -ltn | grep :8000", "interval": "0.5s", "retries": 100},
    }
    client = {
        "command": ["bash", "-c", ": </dev/tcp/b/8000 && exec sleep infinity"],
        "depends_on": {"b": {"condition": "service_healthy"}},
        "hostname": "till",
        "volumes": ["kept:/srv", "/mnt"],
    }
    file = compose_file({"a": NODE | client, "b": NODE | server}, **IDS)
    file.write_text(json.dumps(json.loads(file.read_text()) | {"volumes": {"kept": {}}}))
    cluster = start(file, budget_s=20)
    cluster.exec("a", "touch /srv/own /mnt/own /opt/own")
    look = "hostname; ls /*/own"
    before = containers_of(project), cluster.exec("a", look)

    for _ in range(2):
        with cluster.trial(DownAndUp("nodes")) as trial:
            pass
        trial.expect_recovered()
    assert cluster.exec("a", look).split() == ["till", "/srv/own"]
    assert trial.history.faults[0].diagnosis is None

    release_disks(cluster)
    assert (containers_of(project), cluster.exec("a", look)) == before


def test_data_outside_volumes_is_lost_only_for_the_test(up, start, compose_file, project):
    """A peer must not go on running, since it could follow the empty node."""
    cluster = start(up(compose_file({"a": NODE, "b": NODE}, may_restore=["a"], **IDS)))
    cluster.exec("a", "echo 19.99 >/srv/price")
    before = containers_of(project)
    assert "b would go on running" in cluster.missing_permission(DownAndUp("a"))

    trial = cluster.trial(DownAndUp("nodes"))
    with pytest.raises(TrialFailed, match="missing on a"):
        trial.play()
    diagnosis = trial.history.faults[0].diagnosis
    assert diagnosis.cause == "a keeps its data in /srv, which is in no volume."

    release_disks(cluster)
    assert containers_of(project) == before
    assert cluster.exec("a", "cat /srv/price").strip() == "19.99"


@pytest.mark.parametrize(
    ("volumes", "reason"),
    [([], "may_restore: [a]"), (["./archive:/archive"], "a can write to /archive")],
)
def test_the_users_container_is_protected(up, start, compose_file, tmp_path, volumes, reason):
    """It needs a permission, and its substitute must not reach the user's files."""
    (tmp_path / "archive").mkdir()
    (tmp_path / "archive" / "segment").touch()
    cluster = start(up(compose_file({"a": NODE | {"volumes": volumes}}, **IDS)))
    assert reason in cluster.missing_permission(DownAndUp("a"))


def test_a_layer_is_never_paired_with_an_older_volume(up, start, compose_file):
    """Both nodes have a volume, but only one keeps its data there."""
    server = "redis-server --protected-mode no --appendonly yes"
    nodes = {
        "a": {"image": "redis:7-alpine", "command": f"{server} --dir /data"},
        "b": {"image": "redis:7-alpine", "command": f"{server} --dir /srv --replicaof a 6379"},
    }
    stores = {"db": {"kind": "redis", "nodes": ["a", "b"]}}
    cluster = start(up(compose_file(nodes, stores=stores, may_restore=["nodes"])))
    assert "`add_volumes: {b: [/srv]}`" in cluster.missing_permission(DownAndUp("db"))


SUITE = """
import os
from straybit import DownAndUp
from straybit.targets.compose.maintenance.recreation import ContainerRecreation

def test_down(cluster):
    step = ContainerRecreation.{step}
    ContainerRecreation.{step} = lambda self: (step(self), os.kill(os.getpid(), {number}))
    cluster.trial(DownAndUp("nodes")).play()
"""


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT], ids=lambda one: one.name)
@pytest.mark.parametrize("step", ["stop", "start"])
@pytest.mark.parametrize("volumes", [[], ["/srv"]], ids=["layer", "volume"])
def test_an_interruption_leaves_nothing(up, compose_file, project, volumes, step, number):
    """The guardian has pytest's standard error, so the run waits for it, too."""
    nodes = {"a": NODE | {"volumes": volumes}, "b": NODE}
    file = up(compose_file(nodes, may_restore=["a"], **IDS))
    ask_docker(["exec", f"{project}-a-1", "touch", "/srv/price"])
    before = containers_of(project)
    file.with_name("test_suite.py").write_text(SUITE.format(step=step, number=int(number)))

    words = [sys.executable, "-m", "pytest", "-s", f"--straybit-target={file}"]
    done = subprocess.run(words, cwd=file.parent, capture_output=True, text=True, check=False)

    assert done.returncode in (-number, pytest.ExitCode.INTERRUPTED), done.stdout
    assert containers_of(project) == before
    assert "price" in ask_docker(["exec", f"{project}-a-1", "ls", "/srv"])
