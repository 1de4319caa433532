"""A test replaces a node's container, as for an upgrade, and straybit follows it."""

import json
import os
import socket
import subprocess
import urllib.request

import pytest

from straybit import BitFlip, Compose, InvalidTrial, Kill, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit.chaos.trial.trials import Trials
from straybit.targets.cluster import Overrides, cluster_of
from straybit.targets.compose.target import start_compose

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

SERVER = """
import http.server, os, threading, time, urllib.request

class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        if self.rfile.read(int(self.headers["Content-Length"])) != b"heartbeat":
            print("bad checksum", flush=True)
        self.do_GET()

def beat():
    while True:
        try:
            urllib.request.urlopen(f"http://{os.environ['PEER']}:8000", b"heartbeat", 1).close()
        except OSError:
            pass
        time.sleep(0.1)

open("/data/ids", "a").close()
threading.Thread(target=beat, daemon=True).start()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


class Project:
    """Two nodes that send each other heartbeats, and keep their own ids in a volume."""

    def __init__(self, folder):
        self.name = f"straybit-replacing-{os.getpid()}"
        self.file = folder / "compose.yaml"
        self.write()

    def write(self, on_start="true", **settings):
        """Write the compose file. The arguments change n2."""

        def node(name, peer, first="true"):
            return {
                "image": "python:3.12-slim",
                "command": ["sh", "-c", f'{first}; exec python -c "$$SERVER"'],
                "environment": {"SERVER": SERVER, "PEER": peer},
                "volumes": [f"{name}:/data"],
                "dns": "127.0.0.1",
                "init": True,
            }

        port = {"ports": [f"127.0.0.1:{free_port()}:8000"]}
        model = {
            "name": self.name,
            "services": {
                "n1": node("n1", "n2"),
                "n2": node("n2", "n1", on_start) | port | settings,
            },
            "volumes": {"n1": {}, "n2": {}},
            "x-straybit": {
                "copy": False,
                "groups": {"peers": ["n1", "n2"]},
                "healthy": {"peers": "bash -c ': </dev/tcp/127.0.0.1/8000'"},
                "write": {"peers": "echo $$ID >>/data/ids"},
                "read": {"peers": "cat /data/ids"},
                "checks": {"crc": "bad checksum"},
            },
        }
        self.file.write_text(json.dumps(model))

    def compose(self, *words):
        subprocess.run(["docker", "compose", f"--file={self.file}", *words], check=True)

    def upgrade(self, on_start="true", **settings):
        """Replace n2 by a container that publishes another port."""
        self.write(on_start, **settings)
        self.compose("up", "--detach", "--no-deps", "--force-recreate", "n2")


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    return Project(tmp_path_factory.mktemp("replacing"))


@pytest.fixture(scope="module")
def system(docker_engine, project):
    with start_compose(Compose(project.file), 0) as system:
        yield system
    for label in (
        f"com.docker.compose.project={project.name}",
        f"straybit.run=straybit-{project.name}",
    ):
        assert not subprocess.check_output(["docker", "ps", "-aq", f"--filter=label={label}"])


@pytest.fixture
def cluster(system, project):
    if not system.backend.services.running("n2"):
        project.upgrade()
    system.trials = Trials(system, budgets={"recovered": 10.0})
    cluster = cluster_of(system, Overrides())
    with with_workload(cluster):
        yield cluster


def test_faults_reach_the_container_that_has_replaced_a_killed_one(cluster, project, system):
    """The end of the kill does not restart it, and its first published port still works."""
    services = system.backend.services
    host, port = services.published("n2", 8000)
    with cluster.trial(Kill("n2")) as trial:
        project.upgrade(on_start="echo started >>/tmp/starts")
    trial.expect_recovered()
    assert cluster.exec("n2", "cat /tmp/starts") == "started\n"
    urllib.request.urlopen(f"http://{host}:{port}", timeout=10).close()

    flips = [BitFlip(link, value="heartbeat") for link in ("n1:n2", "n2:n1")]
    with cluster.trial(*flips) as trial:
        trial.expect_detected(by="crc", within_s=10)
    assert {receipt.proxy for receipt in trial.history.receipts} == {"n1:n2", "n2:n1"}
    assert system.backend.exits() == ()


def test_a_repair_may_replace_a_paused_node(cluster, project):
    """That ends the pause."""
    cluster.pause("n2")
    with cluster.expect_recovery(within_s=30):
        project.upgrade()


def test_a_running_node_may_be_replaced_unless_it_loses_data(cluster, project):
    """The old container may also be removed before the new one is created."""
    with cluster.trial():
        project.compose("rm", "--stop", "--force", "n2")
        project.upgrade()
    cluster._trials.budgets["recovered"] = 3.0
    with pytest.raises(TrialFailed, match="acknowledged writes are missing"), cluster.trial():
        project.upgrade(on_start=": >/data/ids")


def test_a_new_container_that_crashes_between_trials_fails_the_test(cluster, project):
    """Its exit is not taken for that of the old one."""
    project.upgrade(on_start="exit 3")
    with pytest.raises(TrialFailed, match="n2 got a new container: n2 has exited"):
        cluster.trial().play()


def test_a_container_that_nothing_replaces_gives_no_verdict(cluster, project):
    """One line says what to do."""
    with pytest.raises(InvalidTrial, match="n2 was removed, and no new one"):
        with cluster.trial(Kill("n2")):
            project.compose("rm", "--force", "n2")
