"""Attached proxies see every link, wherever its address stands, and change nothing else."""

import json
import socket
from contextlib import closing
from itertools import pairwise

import pytest

from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import behind_proxies, command_as_test

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

LINKS = ["test -> web:8000", "web -> store:6379"]


def attached(app, engine):
    application = Application(engine, [str(app.file)])
    run_test = command_as_test(app.order)
    return behind_proxies(application, Description(), run_test, say=print, show_progress=print)


def test_every_hop_behind_nginx_and_numeric_addresses_is_found(app):
    """nginx has its upstream only in a mounted file, and web calls an IPv6 address."""
    site = "server { listen 80; location / { proxy_pass http://10.231.41.200:8000; } }"
    (app.folder / "site.conf").write_text(site)
    app.services["door"] = {
        "image": "nginx:alpine",
        "volumes": ["./site.conf:/etc/nginx/conf.d/default.conf:ro"],
        "ports": [f"127.0.0.1:{app.port}:80"],
    }
    del app.web["ports"]
    app.web["networks"] = {"default": {"ipv4_address": "10.231.41.200"}}
    app.web["environment"]["STORE"] = "fd00:41::200"
    app.services["store"] |= {
        "networks": {"default": {"ipv6_address": "fd00:41::200"}},
        "tmpfs": ["/scratch"],
    }
    subnets = [{"subnet": "10.231.41.0/24"}, {"subnet": "fd00:41::/64"}]
    app.rest["networks"] = {"default": {"enable_ipv6": True, "ipam": {"config": subnets}}}
    app.up()
    app.shell("store", "echo kept | tee /scratch/file /file")
    before = app.starts()

    route = ["test", "door", "web", "store", "web", "door", "test"]
    expected = [(*ends, "unnoticed") for ends in pairwise(route)]
    assert app.hops() == expected
    assert app.starts() == before
    assert app.shell("store", "cat /scratch/file /file").split() == ["kept", "kept"]
    assert app.rules("web") == []
    assert app.answers()


def test_the_application_notices_nothing_but_the_proxy(app, engine):
    """Services see their real callers, closed ports stay closed, UDP passes,
    a port that opens later is a link, and no container can reach the proxy's API.
    """
    app.up()
    call = "python3 -c 'import socket; %s'"
    with attached(app, engine) as session:
        peer = 'import urllib.request as r; print(r.urlopen("http://web:8000").read().decode())'
        assert app.shell("store", call % peer) == app.shell("store", "hostname -i")
        closed = 'print(socket.socket().connect_ex(("store", 7000)))'
        assert app.shell("web", call % closed) == "111"

        echo = (
            's = socket.socket(type=socket.SOCK_DGRAM); s.bind(("", 7001)); '
            't = socket.create_server(("", 7000)); t.accept(); s.sendto(*s.recvfrom(9))'
        )
        app.docker("exec", "--detach", app.container("store"), "sh", "-c", call % echo)
        app.shell("web", "until bash -c '</dev/tcp/store/7000' 2>/dev/null; do :; done")
        ask = 's = socket.socket(type=socket.SOCK_DGRAM); s.sendto(b"hi", ("store", 7001)); print(s.recv(9))'
        assert app.shell("web", call % ask) == "b'hi'"
        assert sorted(session.proxies.server.proxies()) == [
            "store:web",
            "test:web",
            "web:store",
            "web:store..7000",
        ]

        details = json.loads(app.docker("inspect", *app.proxies()))
        assert not any(one["HostConfig"]["PortBindings"] for one in details)
        (hub,) = (one for one in details if one["HostConfig"]["NetworkMode"] == "none")
        assert hub["HostConfig"]["LogConfig"]["Type"] == "none"
        # The sidecar's own port is the only new one, and it closes connections that aim at it.
        (relay,) = app.shell("web", "ss -Hltn 'sport != 8000 and not src 127.0.0.11'").splitlines()
        relay_port = int(relay.split()[3].rpartition(":")[2])
        address = app.shell("web", "hostname -i")
        with closing(socket.create_connection((address, relay_port), timeout=5)) as probe:
            assert probe.recv(9) == b""


def test_a_one_off_container_is_the_test(app):
    """`docker compose run` needs no published port, and creates no service again."""
    post = "import urllib.request as r; r.urlopen('http://web:8000', b'19.99')"
    app.up()
    before = app.starts()
    e2e = {"image": "python:3.12-slim", "profiles": ["e2e"], "command": ["python3", "-c", post]}
    app.services["e2e"] = {**e2e, "depends_on": ["web"]}
    app.write()
    del app.services["e2e"]
    assert app.links(test=["docker", "compose", "run", "--rm", "e2e"])[0] == LINKS
    assert app.starts() == before


def test_the_running_application_is_found_whatever_it_was_started_with(app):
    """It has another project name, a profile, and a required variable that is no longer set."""
    del app.rest["name"]
    app.services["store"]["profiles"] = ["data"]
    app.web["environment"]["TOKEN"] = "${TOKEN:?}"
    app.description["reset"] = {"store": "touch /was-reset"}
    app.up(f"--project-name={app.name}", "--profile=data", env={"TOKEN": "abc"})
    before = app.starts()
    assert app.links()[0] == LINKS
    assert app.shell("store", "ls /was-reset")
    assert app.starts() == before


def test_a_slow_start_is_waited_for(app):
    """A service without a health check listens only after three seconds."""
    app.web["environment"]["START_S"] = "3"
    app.write()
    assert app.links()[0] == LINKS
    assert app.compose("ps", "--all", "--quiet") == ""


def test_only_servers_that_are_really_called_need_permission(app):
    """A connection that is closed at once counts, and a host that only a setting names does not."""
    other = f"{app.name}-other"
    app.web["environment"] |= {"MAIL_HOST": "mail.invalid", "PUBLIC_URL": "https://shop.invalid"}
    app.up()
    app.docker(
        "run", "--detach", f"--name={other}", f"--network={app.name}_default", "redis:7-alpine"
    )
    app.web["environment"]["OUTSIDE"] = other
    app.up()
    _, errors = app.straybit("follow", "--", *app.order, code=2)
    assert errors.count("--may-damage") == 1
    assert f"web connects to {other}, where wrong values could damage data" in errors
    assert ("web", "store", "unnoticed") in app.hops(f"--may-damage={other}")


def test_containers_without_compose(app):
    """One container is chosen by its name, the other by its label."""
    network, store, web = app.name, f"{app.name}-store", f"{app.name}-web"
    app.docker("network", "create", network)
    run = ["run", "--detach", "--init", f"--network={network}"]
    app.docker(*run, f"--name={store}", f"--label=team={app.name}", "redis:7-alpine")
    options = [f"--env=STORE={store}", "-v", *app.web["volumes"], "-p", *app.web["ports"]]
    app.docker(*run, f"--name={web}", *options, "python:3.12-slim", "python3", "/web.py")
    app.await_order()
    links, _ = app.links(f"--container={web}", f"--label=team={app.name}")
    assert links == [f"{web} -> {store}:6379", f"test -> {web}:8000"]
    _, errors = app.straybit("links", f"--container={web}x", "--", "true", code=2)
    assert f"No container '{web}x' is running" in errors


@pytest.mark.alone  # it would see the containers of another test's doctor
def test_the_doctor_attaches(app, altered_image):
    """It names what is missing, and removes its container."""
    output, _ = app.straybit("doctor")
    assert "ok      compose: your own application" in output
    assert "ok      docker: a small cluster" in output
    without_nftables = altered_image("rm /usr/lib/*/libnftables*")
    output, _ = app.straybit("doctor", env=without_nftables | {"STRAYBIT_IMAGE": "absent"})
    assert "untried docker: a small cluster: it needs the image absent" in output
    assert "cannot attach: the proxy's image has no nftables" in output
    assert "straybit-doctor" not in app.docker("ps", "--all") + app.docker("network", "ls")
