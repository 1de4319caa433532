"""Fixtures that start a compose application and run `straybit disrupt` on it."""

import json
import os
import socket
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

APP = Path(__file__).with_name("app")
BUILD = Path(__file__).parents[2] / "applications" / "build"

FINDINGS = {"duplicated", "lost", "partial", "wrong", "stuck", "crashed", "slow"}
ORDER = [sys.executable, "order.py"]


@dataclass(frozen=True)
class Answer:
    """What `straybit disrupt --json` printed."""

    disruptions: list[dict]
    untried: list

    @property
    def verdicts(self):
        return {disruption["verdict"] for disruption in self.disruptions}

    @property
    def findings(self):
        return [entry for entry in self.disruptions if entry["verdict"] in FINDINGS]


@dataclass(frozen=True)
class Application:
    """A compose project whose end-to-end test is order.py."""

    folder: Path
    environment: dict[str, str]
    out: Path

    def run(self, *command):
        return subprocess.run(
            command,
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            check=False,
        )

    def compose(self, *arguments):
        done = self.run("docker", "compose", *arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def containers(self):
        """Return the name, state and ports of each container."""
        return self.compose("ps", "--all", "--format", "{{.Name}} {{.State}} {{.Ports}}")

    def takes_orders(self):
        return self.run(*ORDER).returncode == 0

    def disrupt(self, *options):
        """Run `straybit disrupt`, and check that its exit code agrees with its findings."""
        straybit = [sys.executable, "-c", "from straybit.cli import main; main()"]
        done = self.run(*straybit, "disrupt", "--json", "--out", self.out, *options, "--", *ORDER)
        print(done.stderr, done.stdout)
        assert done.returncode in {0, 1}, done.stderr

        printed = json.loads(done.stdout)
        answer = Answer(printed["disruptions"], printed["untried"])
        assert done.returncode == (1 if answer.findings else 0)
        return answer


@pytest.fixture
def start_application(docker_engine, tmp_path, until):
    """Return a function that starts the application in a folder, with these variables."""
    started = []

    def start(folder, **variables):
        with socket.create_server(("127.0.0.1", 0)) as unused:
            port = unused.getsockname()[1]
        environment = {
            **os.environ,
            **variables,
            "PORT": str(port),
            "COMPOSE_PROJECT_NAME": f"straybit-disrupt-{port}",
        }
        application = Application(folder, environment, tmp_path / "out")
        started.append(application)
        application.compose("up", "--wait", "--build")
        until(application.takes_orders, timeout_s=60)
        return application

    yield start
    for application in started:
        application.compose("down", "--volumes", "--rmi", "local", "--timeout", "0")


@pytest.fixture(scope="module")
def images(docker_engine):
    subprocess.run([BUILD, "../docker/disrupt/app"], check=True)


@pytest.fixture
def start_case(images, start_application):
    def start(case, *, fixed):
        variables = {"CASE": case, "COMPOSE_PROFILES": case, "FIXED": "yes" if fixed else "no"}
        return start_application(APP, **variables)

    return start
