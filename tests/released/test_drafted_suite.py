"""The three files that `straybit init --file compose.yaml` of 0.7 to 0.10 wrote in `stored/`.

In `0.9/redis-backup/`, the `#` before the drafted backup and its tests is removed.
Its compose file has a BOM, CRLF, and services called `no` and `1.10`.
"""

import json
import os
import re
import shutil
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest
from drafting import with_images
from programs import STORED
from shapes import describe_json
from user_project import Project

from straybit.chaos.history.file import read_histories
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import read_description

TEST_COUNTS = {
    "0.7/redis": 7,
    "0.8/redis": 9,
    "0.8/nats": 7,
    "0.9/redis-backup": 7,
    "0.9/redis-caller": 5,
    "0.9/redis-proxy": 5,
    "0.9/shop": 7,
    "0.10/uploads": 7,
    "0.10/uploads-writes": 8,
}
COMPOSES = ["fake_compose", pytest.param("docker_engine", marks=pytest.mark.docker)]
CLIENT = 'REDISCLI_AUTH="$REDIS_PASSWORD" redis-cli -e -p 6379'
COMMANDS = {
    "write": f"{CLIENT} sadd straybit:ids $ID",
    "read": f"{CLIENT} smembers straybit:ids",
    "put": f"{CLIENT} set straybit:$KEY $VALUE",
    "get": f"{CLIENT} get straybit:$KEY",
    "delete": f"{CLIENT} del straybit:$KEY",
    "leader": f"{CLIENT} info replication | grep role:master",
    "healthy": (
        f"{CLIENT} info replication | grep -E 'master_link_status:up|state=online' &&\n"
        f"! {CLIENT} info replication | grep -E 'master_link_status:down|lag=([3-9]|[0-9][0-9])'"
    ),
}

FAKE_DOCKER = """
import json
import sys
from pathlib import Path

from ruamel.yaml import YAML

if "version" in sys.argv:
    print("2.24.0")
else:
    assert "config" in sys.argv
    (file,) = (word.removeprefix("--file=") for word in sys.argv if word.startswith("--file="))
    model = YAML(typ="safe").load(Path(file))
    for service in model.get("services", {}).values():
        for index, mount in enumerate(service.get("volumes", ())):
            source, target, *_ = mount.split(":")
            kind = "bind" if source.startswith(".") else "volume"
            service["volumes"][index] = {"type": kind, "source": source, "target": target}
    print(json.dumps({"name": "redis", **model}))
"""
"""`docker compose config` for one file without variables. Like compose, it leaves `$$` as it is."""


@pytest.fixture
def project(draft, tmp_path, monkeypatch):
    """A copy of the compose file and its suite, as the current folder."""
    folder = shutil.copytree(STORED / draft, tmp_path / "project")
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def fake_compose(tmp_path, monkeypatch):
    """A docker client that only parses files, and has no engine."""
    client = tmp_path / "docker"
    client.write_text(f'#!/bin/sh\nexec "{sys.executable}" "$0.py" "$@"\n')
    client.chmod(0o755)
    client.with_suffix(".py").write_text(FAKE_DOCKER)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")


@pytest.mark.usefixtures("fake_compose")
@pytest.mark.parametrize("draft", TEST_COUNTS)
def test_the_suite_is_collected(draft, project, warm_pytest):
    """pytest knows the settings in pytest.ini, and finds the description from there."""
    names = re.findall(r"(?m)^def (test_\w+)", (project / "chaos-tests/test_chaos.py").read_text())
    assert len(names) == TEST_COUNTS[draft]
    result = warm_pytest.run(project, "chaos-tests", "--collect-only", "--strict-config")
    assert result.ret == 0
    result.stdout.fnmatch_lines([f"*<Function {name}[[>]*" for name in names])
    result.stdout.fnmatch_lines(["straybit*straybit.yaml*"])


@pytest.fixture(params=COMPOSES)
def description(project, request):
    """The project's description, which leads to its compose file without a warning."""
    request.getfixturevalue(request.param)
    idle_engine = Mock(**{"containers.return_value": []})
    application = Application(idle_engine, ["chaos-tests/straybit.yaml"])
    assert application.files == list(project.resolve().glob("*compose.y*ml"))
    return read_description(application, Description(), pytest.fail)


@pytest.mark.parametrize("draft", ["0.7/redis"])
def test_a_description_with_commands_is_read(description):
    """Each node gets each command."""
    assert description.groups == {"redis": ("primary", "replica")}
    assert description.checks == {"rdb-crc": "Wrong RDB checksum"}
    for key, command in COMMANDS.items():
        assert getattr(description, key) == {"primary": command, "replica": command}


@pytest.mark.parametrize("draft", ["0.8/redis"])
def test_a_description_with_a_store_is_read(description):
    """Its password still refers to the container."""
    store = description.stores["redis"]
    assert (store.kind, store.nodes) == ("redis", ("primary", "replica"))
    assert (store.password, store.wait_for_replicas) == ("${argument:--requirepass}", 0)


@pytest.mark.parametrize("draft", ["0.8/nats"])
def test_a_description_with_a_broker_is_read(description):
    """It keeps the settings of its stream."""
    broker = description.stores["nats"]
    assert (broker.kind, broker.nodes) == ("nats", ("nats-1", "nats-2", "nats-3"))
    assert (broker.storage, broker.replicas, description.only_checks) == ("file", 3, True)


@pytest.mark.parametrize("draft", ["0.9/redis-caller"])
def test_a_description_with_a_caller_is_read(description):
    """It keeps its requests and its page."""
    caller = description.callers["web"]
    assert caller.requests == {"db": ("read",)}
    assert [(page.port, page.path) for page in caller.pages] == [(8000, "/health")]
    assert description.stores["db"].check_own_data


@pytest.mark.parametrize("draft", ["0.9/shop"])
def test_a_backup_in_the_compose_file_is_read(description):
    """It is merged with the description, and its commands still belong to the job."""
    backup = description.backups["db"]
    assert backup.folders == ["/backups"]
    assert backup.restore == {"job": "psql -v ON_ERROR_STOP=1 -f /backups/shop.sql"}
    assert description.callers["worker"].requests == {"db": ("read", "write")}


@pytest.mark.parametrize("draft", ["0.10/uploads-writes"])
def test_a_description_of_a_copy_is_read(description):
    """It keeps the application's own data, and the commands of its visitor."""
    assert description.copy is True
    assert list(description.own_data) == ["web"]
    assert description.prepare == {"visitor": "curl -fsS -d hello localhost:8000/files"}
    assert description.read == {"visitor": 'curl "localhost:8000$WRITTEN"'}


@pytest.fixture
def run_drafted_test(docker_engine, project, monkeypatch):
    """Run one test of the suite in containers, and return the last history that it stores."""
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-released-{os.getpid()}")
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    (compose_file,) = project.glob("*compose.y*ml")
    with_images(compose_file.read_text())
    user = Project(project)

    def _run(name, *options):
        command = ("pytest", f"chaos-tests/test_chaos.py::{name}", *options)
        assert "1 passed" in user.run(" ".join(command))
        (stored,) = project.rglob("histories.ndjson")
        *_, history = read_histories(stored)
        return history

    yield _run
    user.run("docker compose down --volumes --rmi=local --timeout=0")


@pytest.mark.docker
@pytest.mark.timeout(600)
@pytest.mark.parametrize("draft", ["0.9/redis-proxy"])
def test_a_suite_with_a_proxy_runs_on_a_copy(project, run_drafted_test):
    """Its power failure needs no permission, and some of its writes go through the proxy."""
    user = Project(project)
    user.run("docker compose up --detach")
    ask_start = f"docker inspect --format={{{{.State.StartedAt}}}} {user.name}-db-1"
    first_start = user.run(ask_start)

    history = run_drafted_test("test_a_power_failure_loses_nothing")

    assert user.run(ask_start) == first_start
    assert any("lb" in operation.node for operation in history.log if operation.is_ok)


@pytest.mark.docker
@pytest.mark.timeout(600)
@pytest.mark.parametrize("draft", ["0.9/redis-backup"])
def test_a_suite_with_a_backup_and_a_caller_runs(project, run_drafted_test):
    """The drafted commands restore the data, and the caller is checked."""
    backups = project / "Sicherung für Büro"
    backups.mkdir()
    backups.chmod(0o777)  # Redis runs as another user
    history = run_drafted_test("test_the_backup_restores")
    assert history.dependents == ("1.10",)


@pytest.mark.docker
@pytest.mark.timeout(600)
@pytest.mark.parametrize("draft", ["0.10/uploads-writes"])
def test_a_suite_with_writes_runs_and_is_drafted_again(project, run_drafted_test):
    """The drafted kill writes through the application, and `--data-json` keeps its keys."""
    history = run_drafted_test("test_a_killed_service_loses_no_write", "--straybit-max-writes=150")
    assert any(operation.node == "visitor" for operation in history.log if operation.is_ok)

    (project / "chaos-tests/test_chaos.py").unlink()
    Project(project).run("straybit init --file compose.yaml --data-json now.json")
    then, now = (json.loads((project / name).read_bytes()) for name in ("init.json", "now.json"))
    assert set(describe_json("init", then)) <= set(describe_json("init", now))
