"""A copy reaches nothing outside, and nothing that is meant for it reaches the original."""

import json
import os
import re
import socket
import subprocess

import pytest
from outside import WHO, docker, host_address, leftovers, mock_host

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.targets.compose.copying.mounts import MountPlan

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

REDIS = {"image": "straybit-store:redis", "volumes": ["data:/data"]}
WEB = {"image": "python:3.12-slim", "command": "python -m http.server 80", "init": True}
EXEC = "docker compose exec -T"
PYTEST = "pytest -p no:cacheprovider --straybit-target=compose.yaml"


def write(project, services, **description):
    keys = {"x-straybit": {"copy": True, **description}}
    project.write(services, volumes={"data": {}}, **keys)


def calling(address, port):
    """Return a Redis that first calls a host by its name and by its address."""
    calls = [f"redis-cli -t 1 -h {host} -p {port} ping {WHO}" for host in ("mail.example", address)]
    return REDIS | {
        "command": ["sh", "-c", "; ".join([*calls, "exec redis-server --protected-mode no"])],
        "extra_hosts": [f"mail.example:{address}"],
        "environment": {"MAIL_HOST": "198.51.100.7"},
    }


def test_only_an_allowed_host_is_reached(project, copy_of, caplog):
    """The original reaches it in both ways. The blocked calls are named."""
    write(project, {"db": REDIS})
    project.run("docker compose create")
    address = host_address(project)
    with mock_host(address) as (port, calls):
        write(project, {"db": calling(address, port)})
        project.run("docker compose up --detach")
        project.run(f"{EXEC} db sh -c 'until redis-cli ping; do sleep 0.1; done'")
        original = docker("inspect", f"{project.name}-db-1")
        own_address = re.search(r'"IPAddress": "([\d.]+)"', original)[1]
        with copy_of() as host:
            ping = f"{EXEC} db redis-cli -t 1 -h {own_address} ping"
            assert "PONG" not in project.run(ping, exit_codes=[1])
            gaps = "\n".join(host.describe_gaps())
        assert ["own" in call for call in calls] == [True, True]
        assert "db called mail.example, which the copy cannot reach" in gaps
        assert "MAIL_HOST of db names 198.51.100.7, which the copy cannot reach" in gaps

        write(project, {"db": calling(address, port)}, may_call=[f"mail.example:{port}"])
        with copy_of():
            assert sum("copy" in call for call in calls) == 1
        assert "with your real credentials" in caplog.text


def test_it_has_no_port_and_no_label_and_its_host_no_address(project, copy_of):
    """A balancer or an updater would find it by those."""
    write(
        project, {"web": WEB | {"ports": ["127.0.0.1::80"], "labels": {"traefik.enable": "true"}}}
    )
    with copy_of():
        (container,) = json.loads(docker("inspect", project.run("docker compose ps -q").strip()))
        assert container["Config"]["Labels"]["traefik.enable"] == "false"
        assert not container["HostConfig"]["PortBindings"]
        (network,) = container["NetworkSettings"]["Networks"].values()
        assert "inet " not in project.run(f"ip address show br-{network['NetworkID'][:12]}")


def test_a_service_with_a_way_out_is_left_out(project, copy_of):
    """If a test needs it, the message shows how to work in place."""
    path = project.folder / "engine.sock"
    services = {
        "db": REDIS | {"depends_on": ["proxy"]},
        "proxy": WEB | {"volumes": [f"{path}:/engine.sock:ro"]},
        "guest": WEB | {"network_mode": "service:proxy", "dns": []},
        "agent": WEB | {"pid": "host"},
    }
    with socket.socket(socket.AF_UNIX) as engine:
        engine.bind(str(path))
        write(project, services)
        with copy_of() as host:
            assert host.names() == ["db"]
            gaps = "\n".join(host.describe_gaps())
        assert f"proxy is left out of the copy: it mounts {path}" in gaps
        assert "guest is left out of the copy: it needs the container of proxy" in gaps
        assert "agent is left out of the copy: it has `pid: host`" in gaps

        write(project, services, healthy={"proxy": "true"})
        with pytest.raises(TargetError, match=r"cannot have proxy: .*--in-place"), copy_of():
            pass


def test_a_service_that_needs_a_blocked_host_is_no_reason_to_refuse(project, copy_of):
    """The others run without it."""
    unhealthy = {"test": "getent hosts api.example", "interval": "1s", "retries": 1}
    write(project, {"db": REDIS, "sync": WEB | {"healthcheck": unhealthy}})
    with copy_of() as host:
        assert host.names() == ["db"]
        reason = "it failed after a blocked call to api.example"
        assert f"sync is left out of the copy: {reason}." in host.describe_gaps()


def test_a_mistake_in_the_plan_starts_nothing(project, copy_of, monkeypatch):
    """This planted defect leaves the user's folder in the copy."""
    (project.folder / "files").mkdir()
    write(project, {"app": WEB | {"command": "touch /files/new", "volumes": ["./files:/files"]}})
    monkeypatch.setattr(MountPlan, "_is_copied", lambda *_: False)
    monkeypatch.setattr("straybit.targets.compose.copying.mounts._as_shared", dict)
    with pytest.raises(EngineError, match=r"does not start .* can write to .*files"), copy_of():
        pass
    assert not list((project.folder / "files").iterdir())


TESTS = """
import os, socket, subprocess


def redis(command):
    return subprocess.check_output(f"docker compose exec -T db redis-cli {command}", shell=True)


def test_destroys(cluster):
    assert redis("get mine") == b"1\\n"
    cluster.exec("db", "redis-cli set mine 2")
    with socket.create_connection(cluster.address("db", 6379)) as connection:
        connection.sendall(b"incr mine\\r\\n")
        assert connection.recv(100) == b":3\\r\\n"
    assert redis("get mine") == b"nothing"


def test_has_it_again(cluster):
    assert redis("get mine") == b"1\\n"
"""


def test_tests_reach_the_copy_and_can_keep_it(project):
    """The test after a failed one has the data again. `straybit sweep` removes what was kept."""
    write(project, {"db": REDIS | {"command": "--appendonly yes --appendfsync always"}})
    project.run("docker compose up --detach")
    project.run(f"{EXEC} db sh -c 'until redis-cli -e set mine 1; do sleep 0.1; done'")
    (project.folder / "test_it.py").write_text(TESTS)

    output = project.run(f"{PYTEST} --straybit-keep-copy", exit_codes=[1])

    assert "1 failed, 1 passed" in output
    assert project.run(f"{EXEC} db redis-cli get mine") == "1\n"
    kept = re.search(r"`(docker compose -p \S+) ps`", output)[1]
    assert project.run(f"{kept} exec -T db redis-cli get mine") == "3\n"
    project.run("straybit sweep")
    assert not leftovers(project)


def test_traffic_must_use_the_addresses_of_the_copy(project, copy_of):
    """Its request shows in the log of the copy, and not in that of the original."""
    services = {"web": WEB | {"ports": ["127.0.0.1::80"]}}
    write(project, services, traffic="curl -fsS localhost:8000")
    project.run("docker compose up --detach")
    with pytest.raises(TargetError, match=r"your own containers.*\$\$STRAYBIT_WEB_80"), copy_of():
        pass

    write(project, services, traffic="curl -fsS -o /dev/null --noproxy '*' $$STRAYBIT_WEB_80/etc/")
    with copy_of():
        assert "GET /etc/" in project.run("docker compose logs")
    assert "GET /etc/" not in project.run("docker compose logs")
    assert os.environ["COMPOSE_PROJECT_NAME"] == project.name
    assert "STRAYBIT_WEB_80" not in os.environ


def test_init_says_where_to_open_the_copy(project):
    """The address works while it runs."""
    project.write({"db": REDIS, "web": WEB | {"ports": ["127.0.0.1::80"]}}, volumes={"data": {}})
    command = ["straybit", "init", "--file=compose.yaml"]
    with subprocess.Popen(command, cwd=project.folder, stderr=subprocess.PIPE, text=True) as init:
        line = next(line for line in init.stderr if "the copy of web:80 is at" in line)
        page = project.run(
            f"curl -fsS --noproxy '*' --retry 5 --retry-all-errors {line.split()[-1]}"
        )
        init.communicate()
    assert "Directory listing" in page
    assert init.returncode == 0
