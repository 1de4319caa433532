"""What a test on a copy is refused, with a mock for the engine and for the original's port."""

import json
import os
import socket
import socketserver
import subprocess
import sys
import threading
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from tempfile import TemporaryDirectory

import docker
import pytest

from straybit.backends.containers.engine import locate_engine
from straybit.backends.containers.variables import overriding
from straybit.targets.compose.containers.application import CONFIG_FILES, PROJECT
from straybit.targets.compose.copying.guard.engine_socket import engine_socket
from straybit.targets.compose.copying.guard.landlock import ConfinedThread
from straybit.targets.compose.copying.guard.ports import OriginalPorts, ServicePort
from straybit.targets.compose.copying.guard.rules import Property, Request

REAL = {"Name": "/shop-db-1", "Config": {"Labels": {PROJECT: "shop"}}}
KNOWN = {
    ("containers", "shop-db-1"): REAL,
    ("containers", "4f2a"): REAL,
    ("containers", "copy-db-1"): {"Config": {"Labels": {PROJECT: "shop-copy-1"}}},
    ("networks", "9c1e"): {"Name": "proxy"},
    ("images", "77ab"): {"Id": "sha256:77abcd", "RepoTags": ["shop:latest"]},
}
PROPERTY = Property(
    project="shop",
    files=["/shop/compose.yaml"],
    volumes=["shop_data"],
    networks=["proxy"],
    paths=["/shop/uploads"],
    images=["shop"],
    has_built_images=True,
    inspect=lambda kind, name: KNOWN.get((kind, name), {}),
)


def refusal(line, settings=None):
    method, path = line.split()
    request = Request.parse(method, f"/v1.44{path}")
    return PROPERTY.explain_refusal(request, json.dumps(settings or {}).encode())


def creation(**config):
    return "POST /containers/create", {"HostConfig": config}


@pytest.mark.parametrize(
    "call",
    [
        ("POST /containers/shop-db-1/exec",),
        ("DELETE /containers/4f2a?force=1",),
        ("GET /containers/shop-db-1/logs",),
        ("DELETE /volumes/shop_data",),
        ("POST /volumes/prune",),
        ("POST /networks/9c1e/connect", {"Container": "copy-db-1"}),
        ("POST /networks/mine/disconnect", {"Container": "shop-db-1"}),
        ("POST /networks/create", {"Labels": {PROJECT: "shop-copy-1"}}),
        ("POST /volumes/create", {"DriverOpts": {"o": "bind", "device": "/shop/uploads"}}),
        ("POST /containers/create", {"Labels": {PROJECT: "shop"}}),
        ("POST /containers/create", {"Labels": {CONFIG_FILES: "/a.yaml,/shop/compose.yaml"}}),
        creation(Binds=["shop_data:/data"]),
        creation(Binds=["/shop:/all:rw"]),
        creation(Mounts=[{"Type": "bind", "Source": "/shop/uploads/2024"}]),
        creation(VolumesFrom=["shop-db-1:rw"]),
        creation(NetworkMode="proxy"),
        creation(PidMode="container:4f2a"),
        ("POST /images/create?fromImage=docker.io%2Flibrary%2Fshop&tag=latest",),
        ("POST /images/other/tag?repo=shop",),
        ("DELETE /images/77ab",),
        ("POST /commit?container=shop-db-1",),
        ("POST /grpc",),
    ],
)
def test_a_request_about_the_original_is_refused(call):
    """The message shows the way to the copy."""
    assert "`cluster.exec`" in refusal(*call)


@pytest.mark.parametrize(
    "call",
    [
        ("GET /containers/json?all=1",),
        ("GET /containers/shop-db-1/json",),
        ("POST /containers/copy-db-1/exec",),
        ("DELETE /volumes/mine",),
        ("POST /images/create?fromImage=shop&tag=2",),
        creation(Binds=["/shop:/all:ro,z", "/shop/reports:/out", "/anonymous"]),
        creation(Mounts=[{"Type": "volume", "Source": "shop_data", "ReadOnly": True}]),
    ],
)
def test_any_other_request_passes(call):
    """A test may list the original, and have containers of its own."""
    assert not refusal(*call)


@contextmanager
def mock_engine():
    """Yield its address, and the paths that it is asked for. It keeps connections alive."""
    paths = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            paths.append(self.path)
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(204)
            if self.headers["Connection"] == "keep-alive":
                self.close_connection = False
            else:
                self.send_header("Connection", "close")
            self.end_headers()

        def log_message(self, *_):
            pass

    with (
        TemporaryDirectory(dir="/tmp") as folder,
        socketserver.ThreadingUnixStreamServer(f"{folder}/engine", Handler) as server,
    ):
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"unix://{folder}/engine", paths
        finally:
            server.shutdown()


def test_the_socket_checks_each_request_of_a_client():
    """A client that keeps its connection alive does not get a second request past it."""
    with (
        mock_engine() as (host, paths),
        engine_socket(host, PROPERTY.explain_refusal) as guarded,
        closing(docker.APIClient(guarded, version="1.44")) as client,
    ):
        client.kill("copy-db-1")
        with pytest.raises(docker.errors.APIError, match="shop-db-1 belongs to your own"):
            client.kill("shop-db-1")
    assert paths == ["/v1.44/containers/copy-db-1/kill"]
    assert not Path(guarded.removeprefix("unix://")).parent.exists()


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "0.0.0.0", ""])
def test_a_published_port_is_refused_by_any_name(host):
    """Another port is not, nor the same port of another machine."""
    ports = OriginalPorts(published={8080: ServicePort("web", 80)}, services={})
    assert 'cluster.address("web", 80) or $STRAYBIT_WEB_80' in ports.explain_refusal(host, 8080)
    assert not ports.explain_refusal(host, 8081)
    assert not ports.explain_refusal("192.0.2.1", 8080)


@pytest.mark.linux("Landlock")
def test_the_kernel_refuses_a_port_only_to_the_programs_of_one_thread():
    """They still reach other ports."""

    def connect(server):
        code = f"import socket; socket.create_connection({server.getsockname()})"
        return subprocess.run([sys.executable, "-Sc", code], capture_output=True, check=False)

    with (
        socket.create_server(("127.0.0.1", 0)) as real,
        socket.create_server(("127.0.0.1", 0)) as copy,
        closing(ConfinedThread([real.getsockname()[1]])) as thread,
    ):
        assert b"PermissionError" in thread.call(lambda: connect(real)).stderr
        assert thread.call(lambda: connect(copy)).returncode == 0
        assert connect(real).returncode == 0


def test_straybit_keeps_the_users_engine(monkeypatch):
    """The user's value is back after blocks that end in any order."""
    monkeypatch.setenv("DOCKER_HOST", "unix:///users")
    first, second = (overriding({"DOCKER_HOST": f"unix:///{name}"}) for name in "ab")
    first.__enter__()
    with second:
        first.__exit__(None, None, None)
        assert os.environ["DOCKER_HOST"] == "unix:///b"
        assert locate_engine().host == "unix:///users"
    assert os.environ["DOCKER_HOST"] == "unix:///users"
