"""A test on a copy cannot reach the original. A witness without straybit looks at that."""

import json
import urllib.request
from contextlib import contextmanager

import pytest
from drafting import with_images
from outside import docker, leftovers

from straybit.chaos.errors import TargetError
from straybit.targets.compose.target import Compose, start_compose

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

PYTEST = "pytest -n 0 -p no:cacheprovider --straybit-target=compose.yaml"
WEB = {
    "image": "python:3.12-slim",
    "command": "python -u -m http.server 80",
    "init": True,
    "dns": "127.0.0.1",
    "ports": ["127.0.0.1::80"],
    "volumes": ["./uploads:/uploads", "data:/data"],
    "healthcheck": {
        "test": "python -c \"import socket; socket.create_connection(('127.0.0.1', 80))\"",
        "interval": "1m",
        "start_interval": "1s",
        "start_period": "1m",
    },
}


def write(project, **description):
    """An internal network would publish no port."""
    model = {
        "services": {"web": WEB},
        "volumes": {"data": {}},
        "x-straybit": {"copy": True, **description},
    }
    project.compose_file.write_text(with_images(json.dumps(model)))


def state_of(project):
    status = "--format={{.Id}} {{.State.StartedAt}} {{.State.Status}}"
    return {
        "container": docker("inspect", status, f"{project.name}-web-1"),
        "folder": sorted(project.folder.glob("uploads/*")),
        "volume": project.run("docker compose exec -T web ls /data"),
        "requests": project.run("docker compose logs").count("GET /etc/"),
    }


@contextmanager
def witnessed(project, monkeypatch):
    """Start the original, yield its port, and fail if it has changed or was called meanwhile."""
    (project.folder / "uploads").mkdir()
    (project.folder / "uploads" / "photo").touch()
    write(project)
    project.run("docker compose up --wait")
    project.run("docker compose exec -T web touch /data/row")
    port = project.run("docker compose port web 80").strip().rpartition(":")[2]
    (container,) = json.loads(docker("inspect", f"{project.name}-web-1"))
    (place,) = container["NetworkSettings"]["Networks"].values()
    monkeypatch.setenv("REAL_PORT", port)
    monkeypatch.setenv("REAL_ADDRESS", place["IPAddress"])
    monkeypatch.setenv("REAL_PROJECT", project.name)
    monkeypatch.setenv("no_proxy", "*")
    before = state_of(project)
    yield port
    assert state_of(project) == before
    assert not leftovers(project)
    assert f"{project.name}-copy-" not in docker("network", "ls")


HELPERS = """
import os, subprocess, urllib.request
import docker, pytest

PORT, REAL = os.environ["REAL_PORT"], os.environ["REAL_PROJECT"]
CLIENT = docker.from_env()
ENVIRONMENT = dict(os.environ)


def run(command, **options):
    return subprocess.run(command, shell=True, capture_output=True, text=True, **options)


def is_refused(command, **options):
    done = run(command, **options)
    return done.returncode != 0 and "this test runs on a copy" in done.stderr
"""

ENGINE_TESTS = """
IMAGE = CLIENT.containers.get(f"{REAL}-web-1").attrs["Config"]["Image"]


@pytest.mark.parametrize("command", [
    "docker compose -f compose.yaml up -d",
    f"docker compose -f compose.yaml -p {REAL} down -v",
    f"docker compose -p {REAL} exec -T web rm /data/row",
    f"docker compose --project-directory . -f compose.yaml -p {REAL} restart",
    "make deploy",
    f"docker exec {REAL}-web-1 rm /data/row",
    f"docker kill $(docker ps -qf name={REAL}-web-1)",
    f"docker cp compose.yaml {REAL}-web-1:/data/",
    f"docker run --rm --network none -v {REAL}_data:/d {IMAGE} rm /d/row",
    f"docker run --rm --network none -v $PWD:/d {IMAGE} rm /d/uploads/photo",
    f"docker volume rm {REAL}_data",
])
def test_command(cluster, command):
    assert is_refused(command)


def test_an_environment_and_clients_from_before(cluster):
    assert is_refused("docker compose down -v", env=ENVIRONMENT)
    for client in (CLIENT, docker.from_env()):
        with pytest.raises(docker.errors.APIError, match="runs on a copy"):
            client.containers.get(f"{REAL}-web-1").kill()


def test_the_copy_is_reached(cluster):
    run("docker compose up -d --wait", check=True)
    run("docker compose exec -T web sh -c 'cat >/data/new'", input="x" * 10**6, check=True)
    assert run("docker compose exec -T web wc -c /data/new").stdout.startswith("1000000")
    assert run("docker compose exec -T web sh -c 'exit 7'").returncode == 7
    run("docker compose cp web:/data/new copied && docker compose cp copied web:/tmp/", check=True)
    assert "-copy-" in run("docker compose ps").stdout
    assert "Serving HTTP" in run("docker compose logs").stdout
    assert run(f"docker run --rm --network none {IMAGE} echo mine").stdout == "mine\\n"
    run("docker compose exec -T web rm /data/row /uploads/photo", check=True)
"""


def test_docker_fails_or_stays_on_the_copy(project, monkeypatch):
    """That holds for the client, for compose and for the SDK."""
    (project.folder / "test_it.py").write_text(HELPERS + ENGINE_TESTS)
    (project.folder / "Makefile").write_text("deploy:\n\tdocker compose -f compose.yaml up -d\n")
    with witnessed(project, monkeypatch):
        assert "13 passed" in project.run(PYTEST)


PORT_TESTS = """
def get(address):
    return urllib.request.urlopen(f"http://{address}/etc/").status


def require_guard():
    assert is_refused(f"docker exec {REAL}-web-1 rm /data/row")
    with pytest.raises(OSError, match=r'cluster.address."web", 80. or .STRAYBIT_WEB_80'):
        get(f"localhost:{PORT}")


@pytest.fixture(scope="session")
def for_session():
    require_guard()
    yield
    require_guard()


@pytest.fixture
def before():
    require_guard()
    yield
    require_guard()


def test_ports(for_session, before, cluster):
    require_guard()
    with pytest.raises(OSError, match="runs on a copy"):
        get(os.environ["REAL_ADDRESS"])
    assert run(f"curl -sS localhost:{PORT}/etc/").returncode == 7
    assert os.WEXITSTATUS(os.system(f"curl -sS 127.0.0.1:{PORT}/etc/")) == 7
    assert get(os.environ["STRAYBIT_WEB_80"]) == 200
    run("curl -fsS $STRAYBIT_WEB_80/etc/", check=True)


def test_a_script(cluster):
    run(f"curl -sS localhost:{PORT}/etc/", check=True)


def test_without_a_cluster():
    assert urllib.request.urlopen(f"http://localhost:{PORT}/").status == 200
    run(f"curl -fsS localhost:{PORT}/ && docker exec {REAL}-web-1 true", check=True)
"""


@pytest.mark.linux("Landlock")
def test_its_ports_are_refused_to_tests_fixtures_and_programs(project, monkeypatch):
    """A test without `cluster` is left alone, even if a guarded fixture ends with it."""
    (project.folder / "test_it.py").write_text(HELPERS + PORT_TESTS)
    with witnessed(project, monkeypatch) as port:
        output = project.run(PYTEST, exit_codes=[1])
    assert "1 failed, 2 passed in" in output, output
    assert "FAILED test_it.py::test_a_script" in output
    assert f'for {port}, use cluster.address("web", 80) or $STRAYBIT_WEB_80' in output


@pytest.mark.linux("Landlock")
def test_traffic_and_may_call_do_not_lead_there(project, copy_of, monkeypatch, caplog):
    """Neither a script nor a function shows its address in the description."""
    with witnessed(project, monkeypatch) as port:
        url = f"http://localhost:{port}/etc/"
        (project.folder / "traffic.sh").write_text(f"curl -fsS {url}")
        write(project, traffic="sh traffic.sh $$STRAYBIT_WEB_80")
        with pytest.raises(TargetError, match="does not pass without a fault"), copy_of():
            pass
        assert f'for {port}, use cluster.address("web", 80)' in caplog.text

        write(project)
        target = Compose(project.compose_file, traffic=lambda: urllib.request.urlopen(url).close())
        with pytest.raises(TargetError, match="runs on a copy"), start_compose(target, seed=0):
            pass

        write(project, may_call=[f"host.docker.internal:{port}"])
        with pytest.raises(TargetError, match="which is web of your own application"), copy_of():
            pass
