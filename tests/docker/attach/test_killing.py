"""Killing and restarting a user's containers destroys nothing, and keeps their addresses."""

import json
import socket
from contextlib import contextmanager

import pytest

from straybit import Compose, Kill, Restart
from straybit.backends import BackendError
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target
from straybit_faults.flip import FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

ORDERS = """
import http.server, pathlib

class Orders(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        pathlib.Path("/data", order.decode()).touch()
        self.send_response_only(204)
        self.end_headers()

http.server.HTTPServer(("", 8000), Orders).serve_forever()
"""
IDLE = {"image": "python:3.12-slim", "command": ["tail", "-f", "/dev/null"], "init": True}


@contextmanager
def trials_on(app):
    """Yield the system of trials on a running application, and its services."""
    with start_target(Compose(app.file, traffic=app.await_order), seed=0) as system:
        yield system, system.backend.services


def test_a_trial_keeps_a_tmpfs(app):
    """Kills and restarts are refused before any container stops, unless the user allows them."""
    in_memory = {"driver_opts": {"type": "tmpfs", "device": "tmpfs"}}
    app.rest["volumes"] = {"memory": in_memory}
    app.description["may_restart"] = ["store"]
    app.services["store"]["tmpfs"] = ["/data"]
    app.services["guest"] = IDLE | {"network_mode": "service:web", "volumes": ["memory:/memory"]}
    app.services["cache"] = IDLE | {"network_mode": "none", "tmpfs": ["/scratch"]}
    app.up()
    before = app.starts()
    try:
        with trials_on(app) as (system, services):
            for fault in (Kill("cache"), Restart("cache"), Kill("guest"), Restart("web")):
                with (
                    pytest.raises(FlipIdError, match=r"tmpfs.*may_restart"),
                    cluster_of(system).fault(fault),
                ):
                    pass
            services.pause("cache")
            services.revive()
            assert (app.starts(), services.trouble("cache")) == (before, "")
            with cluster_of(system).fault(Kill("store")):
                assert services.trouble("store") == "store is exited"
    finally:
        app.compose("down", "--volumes", "--timeout=0")


def test_a_trial_keeps_a_port_that_the_engine_chose(app, caplog):
    """The first address outlasts a kill, and a restart that straybit has not made.

    A container that shares the killed one's network gets the new network.
    """
    app.web["ports"] = ["127.0.0.1::8000"]
    app.services["guest"] = IDLE | {"network_mode": "service:web"}
    app.write()
    app.compose("up", "--detach")
    first = app.compose("port", "web", "8000")
    app.order[-1] = f"http://{first}/price"
    with trials_on(app) as (system, services):
        address = services.published("web", 8000)
        with cluster_of(system).fault(Kill("web")), pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)
        socket.create_connection(address).close()
        app.await_order()
        assert app.compose("port", "web", "8000") != first
        assert "{}:{}".format(*services.published("web", 8000)) == first
        namespace = "readlink /proc/self/ns/net"
        assert app.shell("guest", namespace) == app.shell("web", namespace)

        app.docker("restart", app.container("web"))
        app.await_order()
        with pytest.raises(BackendError, match="store does not publish its port 6379"):
            services.published("store", 6379)
    assert caplog.text.count("moved port 8000/tcp of web") == 1
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address)


def test_disrupt_spares_a_disposable_container_and_keeps_a_port(app):
    """Of two servers, the one with --rm is not killed. The other survives, at its first address."""
    app.docker("network", "create", app.name)
    options, requests = [], []
    for service, removal in (("lasting", "--rm=false"), ("disposable", "--rm")):
        name = app.container(service)
        settings = [f"--name={name}", f"--network={app.name}", "-p127.0.0.1::8000", "-v/data"]
        app.docker("run", "-d", removal, *settings, "python:3.12-slim", "python3", "-c", ORDERS)
        options += [f"--container={name}", f"--state={name}=ls /data"]
        url = f"http://{app.docker('port', name, '8000')}/orders"
        retries = "--retry 20 --retry-delay 1 --retry-all-errors"
        requests.append(f"curl -sSf -m5 {retries} -d $STRAYBIT_ID {url}")
    started_at = app.inspect("disposable", "{{.State.StartedAt}}")

    options += ["--in-place", "--only=killed", "--wait=1s", "--budget=20s", "--json"]
    output, errors = app.straybit("disrupt", *options, "--", "sh", "-c", " && ".join(requests))
    report = json.loads(output)
    verdicts = [(entry["callee"], entry["verdict"]) for entry in report["disruptions"]]
    assert verdicts == [(app.container("lasting"), "survived")]
    assert errors.count("moved port 8000/tcp") == 1
    (spared,) = (entry for entry in report["untried"] if entry["fault"] == "killed")
    assert "was started with --rm" in spared["reason"]
    assert app.inspect("disposable", "{{.State.StartedAt}}") == started_at
