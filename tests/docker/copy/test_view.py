"""A service that reads the engine gets a view of its copy, and can change nothing through that."""

import json

import pytest
from outside import docker
from small_applications import HELLO, python
from traefik_shop import HOST, engine_mount, route_labels, traefik

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

EXEC = "docker compose exec -T"
CLIENT = """
import http.client, socket, sys
connection = http.client.HTTPConnection("engine")
connection.sock = socket.socket(socket.AF_UNIX)
connection.sock.connect("/var/run/docker.sock")
connection.request(*sys.argv[1:], headers={"Content-Type": "application/json"})
reply = connection.getresponse()
print(reply.status, reply.read().decode())
"""
IDLE = "import time; time.sleep(900)"


def ask_engine(project, service, *request):
    """Return the status and the body that a service of the copy gets from its socket."""
    id = project.run(f"docker compose ps -q {service}").strip()
    status, _, body = docker("exec", id, "python", "-c", CLIENT, *request).partition(" ")
    return int(status), json.loads(body)


def test_traefik_follows_the_copy_and_nothing_can_be_changed(project, copy_of, until):
    """The engine's own record shows that no refused request has had an effect."""
    services = {
        "proxy": traefik(),
        "web": python(HELLO, labels=route_labels()),
        "tool": python(IDLE, use_api_socket=True),
        "reader": python(IDLE, volumes=[engine_mount()]),
    }
    project.write(services)
    fetch = f"{EXEC} proxy wget -qO- --header 'Host: {HOST}' http://127.0.0.1/"

    def is_routed():
        return project.run(fetch, exit_codes=[0, 1]) == "hello"

    with copy_of() as host:
        assert until(is_routed)
        project.run("docker compose rm --stop --force web")
        assert until(lambda: "404" in project.run(fetch, exit_codes=[0, 1]))
        project.run("docker compose up --detach web")
        assert until(is_routed)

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
