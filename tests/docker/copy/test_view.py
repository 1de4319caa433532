"""A service that reads the engine gets a view of its copy, and can change nothing through that."""

import json

import pytest
from drafted_suite import expect_verdicts
from drafting import REBOOT
from outside import docker
from small_applications import HELLO, WEB, nginx, python
from traefik_shop import HOST, engine_mount, route_labels, shop_services, traefik

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

CLIENT = """
import http.client, socket, sys
connection = http.client.HTTPConnection("engine")
connection.sock = socket.socket(socket.AF_UNIX)
connection.sock.connect("/var/run/docker.sock")
connection.request(*sys.argv[1:], headers={"Content-Type": "application/json"})
reply = connection.getresponse()
print(reply.status, reply.read().decode())
"""
UPDATE = "test_an_update_breaks_no_caller"
RESTART = ["POST", "/containers/web/restart"]
TESTS = f"""
import shlex

def test_quiet(cluster):
    pass

def test_late_change(cluster):
    cluster.exec("healer", shlex.join({["python", "-c", CLIENT, *RESTART]!r}))
"""
SOCKET_PROXY = (
    "listen 2375; location / { proxy_pass http://unix:/var/run/docker.sock; proxy_buffering off; }"
)
IDLE = "import time; time.sleep(900)"


def fetch(project, proxy):
    """Return the shop's page as a proxy serves it, or else the error."""
    command = f"wget -qO- --header 'Host: {HOST}' http://127.0.0.1/"
    return project.run(f"docker compose exec -T {proxy} {command}", exit_codes=[0, 1])


def ask_engine(project, service, *request):
    """Return the status and the body that a service of the copy gets from its socket."""
    id = project.run(f"docker compose ps -q {service}").strip()
    status, _, body = docker("exec", id, "python", "-c", CLIENT, *request).partition(" ")
    return int(status), json.loads(body)


def assert_original_saw_no_copy(project):
    """The original's Traefik logs each configuration, and each container that it cannot route."""
    log = list(map(json.loads, docker("logs", f"{project.name}-proxy-1").splitlines()))
    complaints = [line for line in log if line["level"] != "debug"]
    configurations = [line["config"].get("http", {}) for line in log if "config" in line]
    assert f"{project.name}-copy" not in json.dumps([configurations, complaints])

    shops = filter(None, (one.get("services", {}).get(project.name) for one in configurations))
    backends = {server["url"] for shop in shops for server in shop["loadBalancer"]["servers"]}
    (web,) = json.loads(docker("inspect", f"{project.name}-web-1"))
    (place,) = web["NetworkSettings"]["Networks"].values()
    assert backends == {f"http://{place['IPAddress']}:8000"}


def test_traefik_follows_the_copy_and_nothing_can_be_changed(project, copy_of, until):
    """One Traefik is behind a socket proxy. The engine shows that no refusal had an effect."""
    services = {
        "proxy": traefik(),
        "socket": nginx(SOCKET_PROXY, volumes=[engine_mount()]),
        "indirect": traefik("--providers.docker.endpoint=tcp://socket:2375", volumes=[]),
        "web": python(HELLO, labels=route_labels()),
        "tool": python(IDLE, use_api_socket=True),
        "reader": python(IDLE, volumes=[engine_mount()]),
    }
    project.write(services)

    def both_answer(text):
        return until(lambda: all(text in fetch(project, one) for one in ("proxy", "indirect")), 60)

    with copy_of() as host:
        assert both_answer("hello")
        project.run("docker compose rm --stop --force web")
        assert both_answer("404")
        project.run("docker compose up --detach web")
        assert both_answer("hello")

        _, listed = ask_engine(project, "reader", "GET", "/containers/json?all=1")
        names = {one["Names"][0] for one in listed}
        assert names == {f"/{project.name}-{service}-1" for service in services}
        assert not host.services.copy.find_view_gaps()

        web = project.run("docker compose ps -q web").strip()
        docker("stop", web)
        tool = project.run("docker compose ps -q tool").strip()
        changes = {
            f"/containers/create?name={project.name}-made": {"Image": "python:3.12-slim"},
            f"/containers/{web}/start": {},
            f"/containers/{tool}/exec": {"Cmd": ["true"]},
        }
        for path, body in changes.items():
            assert ask_engine(project, "tool", "POST", path, json.dumps(body))[0] == 403
        assert not docker("ps", "--all", "--quiet", f"--filter=name={project.name}-made").strip()
        stopped, asking = json.loads(docker("inspect", web, tool))
        assert not stopped["State"]["Running"]
        assert not asking["ExecIDs"]
        (gap,) = host.services.copy.find_view_gaps()
        assert gap.name == "service:tool"
        assert "`POST /containers/create`" in gap.sentence


def test_a_refused_change_is_a_gap_whenever_it_comes(project):
    """Neither service exits, and neither has a name that straybit knows."""
    has_asked = {"test": "test -e /asked", "interval": "0.5s", "retries": 100}
    updater = python(f"{CLIENT}\nopen('/asked', 'w')\n{IDLE}", healthcheck=has_asked)
    updater["command"] += RESTART
    services = {
        "web": python(HELLO),
        "healer": python(IDLE, volumes=[engine_mount()]),
        "updater": updater | {"volumes": [engine_mount()]},
    }
    description = {"callers": {"web": WEB}, "accept_gaps": ["service:updater"]}
    project.write(services, **{"x-straybit": description})
    (project.folder / "test_it.py").write_text(TESTS)

    options = "-n0 --straybit-target=compose.yaml --straybit-report=out"
    output = project.run(f"pytest {options}", exit_codes=[1])

    result = json.loads((project.folder / "out" / "result.json").read_text())
    assert [test["status"] for test in result["tests"]] == ["passed", "error"], output
    refusal = "it sent `POST /containers/web/restart` to the engine"
    assert f"updater is left out of the copy: {refusal}" in output
    assert f"healer does not work in the copy: {refusal}" in output
    assert "`accept_gaps: [service:updater, service:healer]`" in output


def test_the_draft_checks_the_way_in_through_traefik(project, until):
    """The original's Traefik routes to each container by default, and logs each configuration."""
    project.write(shop_services("--log.level=DEBUG", "--log.format=json"), volumes={"data": {}})
    project.run("docker compose up --detach")
    assert until(lambda: fetch(project, "proxy") == "3 items", 60)

    output = project.init()
    assert "left out" not in output
    assert "not tested through" not in output
    description = project.description.read_text()
    assert f"{HOST}:80/" in description
    assert "accept_gaps" not in description
    expect_verdicts(project, {REBOOT: "passed", UPDATE: "passed"})

    assert_original_saw_no_copy(project)
