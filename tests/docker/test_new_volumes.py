"""With `copy: false`, straybit removes every volume that it has created, and no other."""

import json
import os
import signal
import subprocess
import sys

import pytest

from straybit.backends.containers.engine import ask_docker
from straybit.targets.compose.target import Compose, start_compose

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

NODE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
MODEL = {
    "services": {
        "old": NODE | {"volumes": ["old:/data", "/anonymous"]},
        "new": NODE | {"image": "redis:7-alpine", "volumes": ["new:/new"]},
    },
    "volumes": {"old": {}, "new": {}},
    "networks": {"default": {"internal": True}},
    "x-straybit": {"copy": False},
}
KILLED_RUN = """
import sys
from straybit.targets.compose.target import Compose, start_compose
with start_compose(Compose("compose.yaml"), seed=0):
    print("started", flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def compose(docker_engine, tmp_path, monkeypatch):
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-volumes-{os.getpid()}")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "compose.yaml").write_text(json.dumps(MODEL))
    yield lambda *words: ask_docker(["compose", *words]).split()
    ask_docker(["compose", "down", "--volumes", "--timeout=0"])


def mounted(engine):
    label = f"com.docker.compose.project={os.environ['COMPOSE_PROJECT_NAME']}"
    return {name for summary in engine.containers(label) for name in summary.volumes}


def existing(names):
    return names.intersection(ask_docker(["volume", "ls", "--quiet"]).split())


@pytest.mark.parametrize("before", ["nothing", "a volume", "a stopped container"])
def test_only_what_existed_is_left(compose, engine, before):
    """A stopped container keeps its anonymous volume, and stays itself."""
    if before != "nothing":
        compose("create", "old")
    kept = mounted(engine)
    if before == "a volume":
        compose("rm", "--force", "--volumes")
    kept, containers = existing(kept), compose("ps", "--all", "--quiet")

    with start_compose(Compose("compose.yaml"), seed=0) as system:
        used = mounted(engine)
        assert system.is_temporary == (before == "nothing")

    assert len(used - kept) >= 2
    assert existing(used | kept) == kept
    assert compose("ps", "--all", "--quiet") == containers


def test_a_killed_run_leaves_no_new_volume(compose, engine, until):
    """The helper process removes them."""
    compose("create", "old")
    kept = mounted(engine)
    compose("rm", "--force", "--volumes")
    kept = existing(kept)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", KILLED_RUN], **pipes) as run:
        assert "started\n" in run.stdout
        used = mounted(engine)
        run.send_signal(signal.SIGKILL)
    assert until(lambda: existing(used | kept) == kept, timeout_s=60)
