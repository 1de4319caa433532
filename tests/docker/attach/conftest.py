"""Small compose applications: `web.py` in front of Redis, with variations."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.image import proxy_image

WEB = Path(__file__).with_name("web.py")
STRAYBIT = [sys.executable, "-c", "from straybit.cli import main; main()"]


class App:
    """An application in its own folder. `order` is its end-to-end test."""

    def __init__(self, folder):
        self.folder = folder
        self.file = folder / "compose.yaml"
        self.name = f"straybit-attach-{os.getpid()}"
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.order = ["curl", "-sSf", "-m3", "-d19.99", f"http://127.0.0.1:{self.port}/price"]
        self.web = {
            "image": "python:3.12-slim",
            "command": ["python3", "/web.py"],
            "volumes": [f"{WEB}:/web.py:ro"],
            "ports": [f"127.0.0.1:{self.port}:8000"],
            "environment": {},
            "init": True,
        }
        self.services = {"web": self.web, "store": {"image": "redis:7-alpine"}}
        self.rest = {"name": self.name}

    def write(self):
        self.file.write_text(json.dumps({"services": self.services, **self.rest}))

    def up(self, *options, env=None):
        self.write()
        self.compose(*options, "up", "--detach", env=env)
        self.await_order()

    def await_order(self):
        retries = ["--retry", "15", "--retry-all-errors", "--retry-delay", "1"]
        subprocess.run([*self.order, *retries], capture_output=True, check=True)

    def answers(self):
        return subprocess.run(self.order, capture_output=True, check=False).stdout == b"19.99"

    def docker(self, *words, env=None):
        done = subprocess.run(
            ["docker", *words],
            cwd=self.folder,
            env={**os.environ, **(env or {})},
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def compose(self, *words, env=None):
        return self.docker("compose", *words, env=env)

    def container(self, service):
        return f"{self.name}-{service}-1"

    def shell(self, service, script):
        return self.docker("exec", self.container(service), "sh", "-c", script)

    def inspect(self, service, template):
        return self.docker("inspect", f"--format={template}", self.container(service))

    def starts(self):
        """The id and the time of the last start of each container."""
        return {name: self.inspect(name, "{{.Id}} {{.State.StartedAt}}") for name in self.services}

    def proxies(self):
        label = f"label=straybit.run=straybit-{self.name}"
        return self.docker("ps", "--all", "--filter", label, "--format={{.Names}}").split()

    def rules(self, service):
        """The tables of straybit in the network namespace of a service."""
        network = f"--network=container:{self.container(service)}"
        listing = ["python:3.12-slim", "nft", "list", "tables"]
        tables = self.docker("run", "--rm", network, "--cap-add=NET_ADMIN", *listing)
        return [line for line in tables.splitlines() if "straybit" in line]

    def start_straybit(self, *words, env=None):
        return subprocess.Popen(
            [*STRAYBIT, *words],
            cwd=self.folder,
            env={**os.environ, **(env or {})},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def straybit(self, *words, env=None, code=0):
        """Return the output and the errors of a command that must exit with `code`."""
        process = self.start_straybit(*words, env=env)
        output, errors = process.communicate(timeout=200)
        assert process.returncode == code, errors
        return output, errors

    def links(self, *options, test=None, env=None):
        """Return the links that the test uses, and what straybit said meanwhile."""
        output, errors = self.straybit("links", *options, "--", *(test or self.order), env=env)
        return [line.partition("  ")[0] for line in output.splitlines()], errors

    def hops(self, *options, test=None, env=None):
        words = ["follow", "--json", "--follow=19.99", *options, "--", *(test or self.order)]
        hops = json.loads(self.straybit(*words, env=env)[0])["hops"]
        return [(hop["sender"], hop["receiver"], hop["verdict"]) for hop in hops]

    def remove(self):
        listing = ["ps", "--all", "--quiet", "--filter", f"name={self.name}"]
        for id in self.docker(*listing).split():
            self.docker("rm", "--force", "--volumes", id)
        for id in self.docker("network", "ls", "--quiet", "--filter", f"name={self.name}").split():
            self.docker("network", "rm", id)


@pytest.fixture
def app(docker_engine, tmp_path, monkeypatch):
    """An application that is not started yet, and is removed afterwards."""
    monkeypatch.delenv("COMPOSE_PROJECT_NAME", raising=False)
    app = App(tmp_path)
    yield app
    left = app.proxies()
    app.remove()
    assert left == []


@pytest.fixture
def altered_image(app):
    """Build a variant of the proxy's image by a shell command; return the variables that name it."""
    built = []

    def build(command):
        engine = find_engine()
        base = proxy_image(engine, print)
        engine.close()
        (app.folder / "Dockerfile").write_text(f"FROM {base}\nUSER 0\nRUN {command}\nUSER 10001\n")
        words = ["build", "--quiet", "--network=none", "."]
        built.append(app.docker(*words, env={"DOCKER_BUILDKIT": "0"}))
        return {"STRAYBIT_PROXY_IMAGE": built[-1]}

    yield build
    for image in built:
        app.docker("rmi", image)
