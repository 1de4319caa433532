"""A user's own node on an engine that shares neither loopback nor files with straybit.

pytest collects this file only by name: `.ci/other-engine pytest tests/docker/on_other_engine.py`.
"""

import json
import socket
from contextlib import closing
from http.client import HTTPConnection

import pytest

from straybit import InvalidTrial, Kill
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.compose.target import Compose, start_compose
from straybit.targets.reference.clusters import Clusters
from straybit_faults.client import ProxySilentError

pytestmark = pytest.mark.timeout(400)

WEB = {"image": "python:3.12-slim", "command": "python3 -m http.server 80", "init": True}


def write_compose_file(folder, web, *, copy):
    file = folder / "compose.yaml"
    file.write_text(json.dumps({"services": {"web": web}, "x-straybit": {"copy": copy}}))
    return file


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


@pytest.fixture
def straybit_systems():
    with closing(Clusters()) as systems:
        yield systems


@pytest.fixture
def straybit_target(tmp_path, port):
    def traffic():
        with closing(HTTPConnection("localhost", port, timeout=10)) as connection:
            connection.request("GET", "/")
            connection.getresponse().read()

    web = {**WEB, "ports": [f"127.0.0.1:{port}:80"]}
    return Compose(write_compose_file(tmp_path, web, copy=False), traffic)


def test_localhost_works_until_the_tunnel_dies(cluster, port):
    """The port refuses connections while its service is down. A dead tunnel gives no verdict."""
    with cluster.trial(Kill("web")) as trial, pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))
    trial.expect_recovered(within_s=60)

    (tunnel,) = ask_docker(["ps", "--quiet", "--filter=name=straybit-tunnel"]).split()
    with pytest.raises((InvalidTrial, ProxySilentError), match="the tunnel"):
        with cluster.trial(Kill("web")):
            ask_docker(["kill", tunnel])


@pytest.mark.parametrize("copy", [True, False])
def test_a_bind_mount_that_the_engine_lacks_is_named(tmp_path, copy):
    """The engine's own error only says that something is not a directory."""
    (tmp_path / "passwd").write_text("root:x:0:0::/:/bin/sh\n")
    file = write_compose_file(tmp_path, {**WEB, "volumes": ["./passwd:/etc/passwd"]}, copy=copy)
    with pytest.raises(EngineError, match="web gets an empty folder in place of .*/passwd"):
        with start_compose(Compose(file), seed=0):
            pass
