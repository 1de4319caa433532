"""Compose projects for the faults of whole disks."""

import json
import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from straybit import Compose
from straybit.backends.clock import LIVE
from straybit.chaos.cluster import release_disks, with_workload
from straybit.chaos.trial.trials import Trials
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose


def mounts_and_devices():
    mounts = Path("/proc/self/mounts").read_text().splitlines()
    covers = {line for line in mounts if line.startswith(("straybit-shield", "/dev/loop"))}
    return covers | set(Path("/sys/block").glob("loop*/loop"))


@pytest.fixture(autouse=True)
def project(docker_engine, monkeypatch):
    """The name of the project. No test may leave a mount or a loop device."""
    name = f"straybit-power-{os.getpid()}"
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", name)
    before = mounts_and_devices()
    yield name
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
def start(project):
    """Return the cluster of a compose file. A loss takes the whole budget to be certain."""

    def start(file, *, budget_s=3):
        system = stack.enter_context(start_compose(Compose(file), 0))
        system.trials = Trials(system, budgets={"recovered": budget_s})
        cluster = cluster_of(system, Overrides())
        stack.callback(release_disks, cluster)
        stack.enter_context(with_workload(cluster))
        return cluster

    with ExitStack() as stack:
        yield start
