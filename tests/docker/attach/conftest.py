"""Small compose applications: `web.py` in front of Redis, with variations."""

import json
import os
import socket
import subprocess
import sys
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest

from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import behind_proxies
from straybit.targets.compose.system.host import ComposeHost

WEB = Path(__file__).with_name("web.py")
PEER = Path(__file__).with_name("peer.py")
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
        self.description = {"copy": False}
        self.rest = {"name": self.name}

    def write(self):
        model = {"services": self.services, "x-straybit": self.description, **self.rest}
        self.file.write_text(json.dumps(model))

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
        tables = self.nft(service, "list tables")
        return [line for line in tables.splitlines() if "straybit" in line]

    def nft(self, service, command):
        """Run nft, from the proxy's image, in the network namespace of a service."""
        with closing(find_engine()) as engine:
            image = proxy_image(engine, print)
        network = f"--network=container:{self.container(service)}"
        options = ["--rm", network, "--cap-add=NET_ADMIN", "--user=0", "--entrypoint=nft"]
        return self.docker("run", *options, image, command)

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


class Trio(App):
    """The services `a`, `b` and `c` of `peer.py`, on a network with IPv4 and IPv6."""

    def __init__(self, folder):
        super().__init__(folder)
        self.name = f"straybit-trio-{os.getpid()}"
        subnet = {"subnet": f"fd5b:17:{os.getpid() % 65536:x}::/64"}
        network = {"enable_ipv6": True, "ipam": {"config": [subnet]}}
        self.rest = {"name": self.name, "networks": {"default": network}}
        self.ports = {}
        self.services = {}
        for name in "abc":
            with socket.create_server(("127.0.0.1", 0)) as free:
                self.ports[name] = free.getsockname()[1]
            self.services[name] = self.web | {
                "command": ["python3", "/peer.py"],
                "volumes": [f"{PEER}:/peer.py:ro"],
                "ports": [f"127.0.0.1:{self.ports[name]}:8000"],
            }
        self.session = ExitStack()
        self._host = None

    @property
    def host(self):
        """The backend of trials. The first use attaches."""
        if self._host is None:
            engine = self.session.enter_context(closing(find_engine()))
            application = Application(engine, [str(self.file)])
            session = self.session.enter_context(
                behind_proxies(
                    application, Description(), lambda _: "", say=print, show_progress=print
                )
            )
            self._host = ComposeHost(session.services, session.proxies.server, seed=0)
            self._host.recognise()
        return self._host

    def detach(self):
        self._host = None
        self.session.close()

    def tell(self, service, *command, timeout_s=20):
        with socket.create_connection(("127.0.0.1", self.ports[service]), timeout_s) as sock:
            sock.sendall(json.dumps(command).encode() + b"\n")
            with sock.makefile() as reply:
                return json.load(reply)

    def await_order(self):
        def all_answer():
            with suppress(OSError, ValueError):
                return all(self.tell(name, "take") == [] for name in self.services)

        assert LIVE.wait_until(all_answer, 60)

    def address(self, service, key="IPAddress"):
        return self.inspect(service, "{{range .NetworkSettings.Networks}}{{." + key + "}}{{end}}")

    def arrivals(self, service, count=1):
        """Wait for `count` messages. Return all new ones, each with its source address and port."""
        arrived = []

        def are_there():
            arrived.extend(self.tell(service, "take"))
            return len(arrived) >= count

        assert LIVE.wait_until(are_there, 20), arrived
        return arrived

    def texts(self, service, count=1):
        return [text for text, *_ in self.arrivals(service, count)]


@pytest.fixture(scope="module")
def trio(docker_engine, tmp_path_factory):
    """Three running services, shared by the tests of a module."""
    trio = Trio(tmp_path_factory.mktemp("trio"))
    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        patch.delenv("COMPOSE_PROJECT_NAME", raising=False)
        stack.callback(trio.remove)
        stack.callback(trio.detach)
        trio.up()
        yield trio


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
        built.append(app.docker(*words))
        return {"STRAYBIT_PROXY_IMAGE": built[-1]}

    yield build
    for image in built:
        app.docker("rmi", image)
