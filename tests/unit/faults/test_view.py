"""The view of a copy, as Docker's own client sees it."""

import json
import socket
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import docker
import pytest

from straybit_faults.view import agent, protocol
from straybit_faults.view.agent import ViewAgent

NETWORK = {"Id": "n1", "Name": "shop_front", "Labels": {}, "Driver": "bridge", "Scope": "local"}


def show(view, name, action="start", *, labels=(), health=""):
    """Show an event of a container, whose id is its name twice."""
    is_running = action != "die"
    state = {"Status": "running" if is_running else "exited", "Running": is_running}
    container = {
        "Id": name * 2,
        "Name": f"/{name}",
        "Created": "2026-01-02T03:04:05.123456789Z",
        "Image": "sha256:1",
        "State": state | ({"Health": {"Status": health}} if health else {}),
        "Config": {"Image": "shop", "Labels": dict(labels)},
        "HostConfig": {},
        "Mounts": [],
        "NetworkSettings": {
            "Ports": {"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}], "53/udp": None},
            "Networks": {"shop_front": {"NetworkID": "n1"}},
        },
    }
    actor = {"ID": name * 2, "Attributes": {"name": name, **dict(labels)}}
    event = {"Type": "container", "Action": action, "Actor": actor, "scope": "local"}
    view.perform(protocol.ShowChange(event, None if action == "destroy" else container))


@pytest.fixture
def folder():
    with TemporaryDirectory(dir="/tmp") as short_path:
        yield Path(short_path)


@pytest.fixture
def view(folder):
    with closing(ViewAgent(folder)) as view:
        sockets = {"proxy": "0.sock", "other": "1.sock"}
        version = {"ApiVersion": "1.44"}
        view.perform(
            protocol.OpenView(sockets=sockets, version=version, info={}, networks=[NETWORK])
        )
        yield view


@pytest.fixture
def api(view, folder):
    with docker.APIClient(f"unix://{folder}/0.sock", version="auto", timeout=10) as api:
        yield api


def names(containers):
    return sorted(one["Names"][0] for one in containers)


def test_it_answers_what_a_proxy_asks(view, api):
    """A container that it lacks is no refusal: it may just have been removed."""
    show(view, "web")
    assert api.ping()
    assert api.info()["ContainersRunning"] == 1
    assert api.networks() == [api.inspect_network("shop_front")] == [NETWORK]
    assert api.inspect_container("web") == api.inspect_container("webweb")
    assert api.containers()[0]["Ports"] == [
        {"PrivatePort": 80, "Type": "tcp", "IP": "127.0.0.1", "PublicPort": 8080},
        {"PrivatePort": 53, "Type": "udp"},
    ]
    show(view, "web", "destroy")
    with pytest.raises(docker.errors.NotFound):
        api.inspect_container("web")
    assert view.perform(protocol.ListRefusals()) == []


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, ["/db", "/web"]),
        ({"all": True}, ["/db", "/job", "/web"]),
        ({"filters": {"status": "exited"}}, ["/job"]),
        ({"filters": {"label": ["a", "b=2"]}}, ["/web"]),
        ({"filters": {"label": "b=3"}}, []),
        ({"filters": {"name": ["^web$", "^/db$"]}}, ["/db", "/web"]),
        ({"filters": {"health": "unhealthy"}}, ["/db"]),
        ({"filters": {"network": "back"}}, []),
    ],
)
def test_a_list_is_filtered(view, api, options, expected):
    """All labels must match, and any value of another filter."""
    show(view, "web", labels={"a": "1", "b": "2"})
    show(view, "db", labels={"a": "1"}, health="unhealthy")
    show(view, "job", "die")
    assert names(api.containers(**options)) == expected


@pytest.mark.parametrize(
    ("call", "request_line"),
    [
        (lambda api: api.create_container("shop"), "POST /containers/create"),
        (lambda api: api.start("web"), "POST /containers/web/start"),
        (lambda api: api.exec_create("web", "true"), "POST /containers/web/exec"),
        (lambda api: api.remove_network("shop_front"), "DELETE /networks/shop_front"),
        (lambda api: api.put_archive("web", "/", bytes(10**7)), "PUT /containers/web/archive"),
        (lambda api: api.get_archive("web", "/"), "GET /containers/web/archive"),
        (lambda api: api.images(), "GET /images/json"),
        (lambda api: api.containers(filters={"volume": "data"}), "GET /containers/json"),
    ],
)
def test_any_other_request_is_refused_and_recorded(view, api, call, request_line):
    """The record names the service whose socket it was."""
    show(view, "web")
    with pytest.raises(docker.errors.APIError, match=r"403.*read-only view"):
        call(api)
    assert view.perform(protocol.ListRefusals()) == [protocol.Refusal("proxy", request_line)]


def test_a_subscriber_gets_the_latest_events_and_each_new_one(view, api, monkeypatch):
    """A filter for health matches each status."""
    monkeypatch.setattr(agent, "REPLAY_S", 600)
    show(view, "web")
    with closing(api.events(decode=True, filters={"event": ["start", "health_status"]})) as events:
        assert next(events)["Action"] == "start"
        show(view, "web", "die")
        show(view, "web", "health_status: healthy")
        assert next(events)["Action"] == "health_status: healthy"


def test_old_events_are_not_repeated(view, folder, monkeypatch):
    """The stream does not announce its end, which docker-gen's client takes for an error."""
    monkeypatch.setattr(agent, "REPLAY_S", 0)
    show(view, "web")
    with socket.socket(socket.AF_UNIX) as client, client.makefile("rb") as reply:
        client.settimeout(10)
        client.connect(f"{folder}/1.sock")
        client.sendall(b"GET /events HTTP/1.1\r\n\r\n")
        assert b"Connection: close\r\n" not in list(iter(reply.readline, b"\r\n"))
        show(view, "web", "die")
        size = int(reply.readline(), 16)
        assert json.loads(reply.read(size))["Action"] == "die"
