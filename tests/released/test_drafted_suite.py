"""The three files that `straybit init --file compose.yaml` of 0.7 wrote in `stored/0.7/redis`."""

import os
import shutil
import sys
from unittest.mock import Mock

import pytest
from programs import STORED

from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.session import read_hints

TESTS = [
    "test_a_killed_node_comes_back",
    "test_a_partition_heals",
    "test_overwrites_and_deletes_survive",
    "test_bit_rot_reaches_no_client",
    "test_a_power_failure_loses_nothing",
    "test_a_storm_does_no_harm",
    "test_a_changed_write_is_not_stored",
]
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
    print(json.dumps({"name": "redis", **YAML(typ="safe").load(Path(file))}))
"""
"""`docker compose config` for one file without variables. Like compose, it leaves `$$` as it is."""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A copy of the compose file and its suite, as the current folder."""
    folder = shutil.copytree(STORED / "0.7/redis", tmp_path / "redis")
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
def test_the_suite_is_collected(project, warm_pytest):
    """pytest knows the settings in pytest.ini, and finds the description from there."""
    result = warm_pytest.run(project, "chaos-tests", "--collect-only", "--strict-config")
    assert result.ret == 0
    result.stdout.fnmatch_lines([f"*<Function {name}>" for name in TESTS])
    result.stdout.fnmatch_lines(["straybit*straybit.yaml*"])


@pytest.mark.parametrize(
    "compose", ["fake_compose", pytest.param("docker_engine", marks=pytest.mark.docker)]
)
def test_the_description_is_read(compose, project, request):
    """It leads to the compose file, and each node gets each command, without a warning."""
    request.getfixturevalue(compose)
    idle_engine = Mock(**{"containers.return_value": []})
    application = Application(idle_engine, ["chaos-tests/straybit.yaml"])
    warnings = []
    hints = read_hints(application, Hints(), warnings.append)
    assert application.files == [project.resolve() / "compose.yaml"]
    assert warnings == []
    assert hints.groups == {"redis": ("primary", "replica")}
    assert hints.checks == {"rdb-crc": "Wrong RDB checksum"}
    for key, command in COMMANDS.items():
        assert getattr(hints, key) == {"primary": command, "replica": command}
