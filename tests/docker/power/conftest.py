"""Compose projects for the faults of whole disks."""

import json
import os
from contextlib import ExitStack
from pathlib import Path

import pytest
from witness import in_each, state_of

from straybit import Compose
from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.cluster import release_disks, with_workload
from straybit.chaos.trial.trials import Trials
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose


def mounts_and_devices():
    mounts = Path("/proc/self/mounts").read_text().splitlines()
    covers = {line for line in mounts if line.startswith(("straybit-shield", "/dev/loop"))}
    return covers | set(Path("/sys/block").glob("loop*/loop"))


def names_with(project):
    """Return the containers, volumes and networks of a project and of its copies."""
    names = ask_docker(["ps", "--all", "--format={{.Names}}"]).split()
    for kind in ("volume", "network"):
        names += ask_docker([kind, "ls", "--format={{.Name}}"]).split()
    return [name for name in names if f"{project}-" in name]


@pytest.fixture(autouse=True)
def project(docker_engine, monkeypatch):
    """The name of the project. No test may leave a part of a copy, a mount or a loop device."""
    name = f"straybit-power-{os.getpid()}"
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", name)
    before = mounts_and_devices()
    yield name
    assert LIVE.wait_until(lambda: not names_with(name), 30, every_s=0.5), names_with(name)
    assert LIVE.wait_until(lambda: mounts_and_devices() <= before, 30), mounts_and_devices()


@pytest.fixture
def compose_file(tmp_path):
    """Write a file with these services, which are the group `nodes`."""

    def write(services, **description):
        model = {
            "services": services,
            "networks": {"default": {"internal": True}},
            "x-straybit": {"groups": {"nodes": list(services)}, **description},
        }
        file = tmp_path / "compose.yaml"
        file.write_text(json.dumps(model))
        return file

    return write


@pytest.fixture
def up(project):
    """Start a compose file as its user would, and run a script in each container.

    Unless they `may_change`, the containers and their data must be the same after the test.
    """

    def require_state(before):
        assert state_of(project) == before

    def up(file, script="true", *, may_change=False):
        compose = ["compose", f"--file={file}"]
        stack.callback(ask_docker, [*compose, "--profile=*", "down", "--volumes", "--timeout=0"])
        ask_docker([*compose, "up", "--detach"])
        in_each(project, script)
        if not may_change:
            stack.callback(require_state, state_of(project))
        return file

    with ExitStack() as stack:
        yield up


@pytest.fixture
def start(up):
    """End the last cluster, and return a new one. A loss takes the whole budget to be certain.

    The last of all ends before `up` looks at the original.
    """

    def start(file, *, budget_s=3):
        stack.close()
        system = stack.enter_context(start_compose(Compose(file), 0))
        system.trials = Trials(system, budgets={"recovered": budget_s})
        cluster = cluster_of(system, Overrides())
        stack.callback(release_disks, cluster)
        stack.enter_context(with_workload(cluster))
        return cluster

    with ExitStack() as stack:
        yield start
