"""The commands of x-straybit in a running application: replicas, long logs, hangs and SIGTERM."""

import os
import signal
import subprocess
import sys

import pytest

from straybit.chaos.history.problems import sentences
from straybit.targets.compose.containers import health
from straybit.targets.compose.evidence.log_notices import LogNotices
from straybit.targets.compose.target import Compose, start_compose

pytestmark = pytest.mark.docker

COMPOSE_FILE = """
x-node: &node {image: "python:3.12-slim", command: sleep infinity, init: true, dns: 127.0.0.1}
services:
  store: {<<: *node, deploy: {replicas: 2}}
  web:
    <<: *node
    healthcheck:
      {test: "test ! -e /tmp/hang || exec sleep 99", timeout: 2s, interval: 1s, retries: 99}
networks: {default: {internal: true}}
x-straybit:
  copy: false
  checks: {crc: bad checksum}
  healthy: {store: test ! -e /tmp/hang || sleep 999}
  reset: {store: echo 19.99 >/tmp/price}
  state: {store: test ! -e /tmp/hang || sleep 999; cat /tmp/price}
"""

TEST_THAT_HANGS = """
import subprocess

from straybit import Pause
from straybit.targets.compose.containers import health

health.HEALTH_TIMEOUT_S = 999


def test_hang(cluster):
    with cluster.trial(Pause("web")) as trial, cluster.partition("store"):
        subprocess.run("docker compose exec -T store touch /tmp/hang".split(), check=True)
        trial.watch(999)
"""


def compose(*words):
    return subprocess.check_output(["docker", "compose", *words], text=True)


@pytest.fixture(autouse=True)
def application(docker_engine, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-commands-{os.getpid()}")
    (tmp_path / "compose.yaml").write_text(COMPOSE_FILE)
    try:
        compose("up", "--wait")
        yield
    finally:
        compose("down", "--volumes", "--timeout=0")


@pytest.fixture
def services(application):
    with start_compose(Compose("compose.yaml"), seed=0) as system:
        yield system.backend.services
    assert "STRAYBIT_SHELL" not in compose("top")


def test_every_replica_is_read_and_reset(services):
    """A wrong value in the second container is seen, and removed."""
    services.shell("store#2", "echo 99.99 >/tmp/price")
    states = {name: services.read_state(name) for name in services.baseline_states}
    assert states == {"store": {"19.99": 1}, "store#2": {"99.99": 1}}
    services.reset()
    assert services.print_state() == {"store": "19.99\n", "store#2": "19.99\n"}


def test_a_health_command_that_hangs_is_a_failed_probe(services, monkeypatch):
    """A healthcheck has its own time limit."""
    monkeypatch.setattr(health, "HEALTH_TIMEOUT_S", 3)
    for name in ("store", "web"):
        services.shell(name, "touch /tmp/hang")
    assert sorted(sentences(health.ContainerHealth(services).failures())) == [
        "store is unhealthy: `healthy` failed in store: it did not finish within 3 s",
        "web is unhealthy: `healthcheck` failed in web: it did not finish within 2 s",
    ]


def test_a_flood_of_log_lines_hides_no_rejection(services, until):
    """Each rejection is reported once."""
    notices = LogNotices(services)
    for count in ("12000", "25000"):
        services.shell("web", f"(echo bad checksum; seq {count}) >/proc/1/fd/1")
        until(lambda count=count: count in services.last_output("web"))
        assert [notice.by for notice in notices.take()] == ["crc"]
    assert notices.take() == []


def test_sigterm_heals_and_reports_while_a_command_hangs(tmp_path, until):
    """The pause and the partition end, and so does the command."""
    (tmp_path / "test_hang.py").write_text(TEST_THAT_HANGS)
    command = [sys.executable, "-m", "pytest", "--straybit-target=compose.yaml"]

    def hangs():
        return "  sleep 999" in compose("top", "store")

    with subprocess.Popen(command) as process:
        try:
            until(hangs, 60)
            process.terminate()
            assert process.wait(40) == -signal.SIGTERM
        finally:
            process.kill()

    assert "stopped by SIGTERM" in (tmp_path / "straybit-out/pytest/result.json").read_text()
    assert not hangs()
    connect = "import socket; print(socket.socket().connect_ex(('store', 1)))"
    refused = "111\n"
    assert compose("exec", "-T", "web", "timeout", "10", "python3", "-c", connect) == refused
