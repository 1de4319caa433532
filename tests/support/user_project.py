"""A user's project, in which the tests run `straybit init` and pytest."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from drafting import with_images


class Project:
    def __init__(self, folder):
        self.folder = folder
        self.name = os.environ["COMPOSE_PROJECT_NAME"]
        self.compose_file = folder / "compose.yaml"
        self.description = folder / "chaos-tests" / "straybit.yaml"
        self.tests = folder / "chaos-tests" / "test_chaos.py"

    def run(self, command, *, exit_codes=(0,)):
        """Return all that a command prints."""
        done = subprocess.run(
            ["sh", "-c", f"exec {command} 2>&1"],
            cwd=self.folder,
            stdout=subprocess.PIPE,
            text=True,
            check=False,
        )
        assert done.returncode in exit_codes, done.stdout
        return done.stdout

    def write(self, services, **more):
        """Write a compose file whose network leads nowhere else."""
        services = {name: {"dns": "127.0.0.1", **one} for name, one in services.items()}
        model = {"services": services, "networks": {"default": {"internal": True}}, **more}
        self.compose_file.write_text(with_images(json.dumps(model)))

    def start(self, text):
        self.compose_file.write_text(text)
        self.run("docker compose up --detach")

    def init(self, *, in_place=False):
        before = self.compose_file.read_bytes()
        output = self.run(f"straybit init --file compose.yaml {'--in-place' if in_place else ''}")
        assert self.compose_file.read_bytes() == before
        return output

    def edit(self, old, new):
        text = self.description.read_text()
        assert old in text
        self.description.write_text(text.replace(old, new))


@pytest.fixture
def project(docker_engine, tmp_path, monkeypatch):
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-init-{os.getpid()}")
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    project = Project(tmp_path)
    yield project
    project.run("docker compose down --volumes --timeout=0")
