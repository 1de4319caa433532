"""Real stores for the mixed workload."""

import json
import os
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from straybit import Compose
from straybit.chaos.cluster import with_workload
from straybit.chaos.trial.trials import Trials
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose

ROOT = Path(__file__).parents[3]


@pytest.fixture
def known_store(docker_engine, tmp_path):
    """Return a cluster of the tests of `init` as a compose file, with a description and ports."""

    def write(name, description, ports=()):
        subprocess.run([ROOT / ".ci" / "store-image", name], check=True)
        source = ROOT / "tests" / "stores" / name / f"{name}.yaml"
        command = ["docker", "compose", "--file", source, "config", "--format=json"]
        model = json.loads(subprocess.check_output(command))
        no_way_out = {"com.docker.network.bridge.enable_ip_masquerade": "false"}
        model["networks"] = {"default": {"internal": True}, "public": {"driver_opts": no_way_out}}
        for service, port in ports:
            model["services"][service] |= {"ports": [port], "networks": ["default", "public"]}
        file = tmp_path / "compose.yaml"
        file.write_text(json.dumps(model | {"x-straybit": description}))
        return file

    return write


@pytest.fixture
def start(docker_engine, monkeypatch):
    """Start a compose file, and return its cluster."""
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-mixed-{os.getpid()}")

    def start(file, clients=None):
        system = stack.enter_context(start_compose(Compose(ROOT / file), 0))
        system.trials = Trials(system, budgets={"recovered": 30})
        cluster = cluster_of(system, Overrides())
        stack.enter_context(with_workload(cluster, clients))
        return cluster

    with ExitStack() as stack:
        yield start
