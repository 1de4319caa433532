"""The doctor's findings for a suitable engine, and its advice for each kind of unsuitable one."""

import os
from functools import partial
from unittest.mock import Mock

import docker
import pytest
from click.testing import CliRunner

from straybit.backends.containers import engine as engine_module
from straybit.backends.containers.engine import EngineError
from straybit.backends.doctor import examine
from straybit.cli.doctor import command
from straybit.targets.compose.attach import probe

HERE = os.uname().release
ABROAD = "6.10.14-linuxkit"


@pytest.fixture
def engine(tmp_path, monkeypatch):
    """A fake engine with images, on the path and in the SDK.

    Each test sets the information that it reports.
    """
    script = tmp_path / "docker"
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("DOCKER_HOST", "unix:///somewhere.sock")
    monkeypatch.setattr(engine_module, "_check_socket", lambda _: None)
    monkeypatch.setattr("straybit.backends.doctor.image_problems", lambda _: {})

    def make(*, compose="2.40.3", api="1.41", **info):
        script.write_text(f"#!/bin/sh\necho {compose}\n")
        script.chmod(0o755)
        said = {
            "ServerVersion": "20.10.24",
            "KernelVersion": HERE,
            "OperatingSystem": "Debian GNU/Linux 12",
            **info,
        }
        monkeypatch.setattr(docker, "APIClient", lambda **_: Api(said, api))

    return make


class Api:
    """The part of the SDK's client that the doctor uses."""

    def __init__(self, info, api):
        self.info = lambda: info
        self.version = lambda: {"ApiVersion": api, "Components": info.get("Components")}

    def ping(self):
        return True

    def networks(self, **_):
        return []

    def containers(self, **_):
        return []

    def volumes(self, **_):
        return {"Volumes": None}

    def close(self):
        pass


def missing():
    """Return the problems that the doctor finds, each with what it saw and its advice."""
    return {found.what: f"{found.seen}; {found.help}" for found in examine() if not found.ok}


def test_a_suitable_engine_has_no_problems(engine):
    """The doctor finds nothing missing in a suitable engine, and shows its version and address."""
    engine()
    assert missing() == {}
    assert "20.10.24 at unix:///somewhere.sock" in [found.seen for found in examine()]


def test_an_engine_on_another_kernel_is_accepted(engine):
    """Docker Desktop's machine has its own kernel, and that is no obstacle."""
    engine(KernelVersion=ABROAD, OperatingSystem="Docker Desktop")
    assert missing() == {}


@pytest.mark.parametrize("limits", [{"MemoryLimit": True}, {"PidsLimit": True}, {}])
def test_an_engine_without_root_needs_limits(engine, limits):
    """A rootless engine needs the memory and pids controllers,
    without which containers have no limits.
    """
    engine(SecurityOptions=["name=seccomp", "name=rootless"], **limits)
    help_ = "delegate the cgroup controllers memory and pids to your user, or run it as root"
    assert missing() == {"rootless": f"the engine runs without root; {help_}"}


def test_an_engine_without_root_that_has_limits_is_accepted(engine):
    """A rootless engine that supports limits is accepted, and reported as rootless."""
    engine(SecurityOptions=["name=rootless"], MemoryLimit=True, PidsLimit=True)
    assert missing() == {}
    assert ("rootless", "the engine runs without root") in [
        (found.what, found.seen) for found in examine()
    ]


def test_an_old_compose_plugin_is_reported_with_the_minimum_version(engine):
    """The doctor reports an old compose plugin with the same message that refuses a cluster."""
    engine(compose="2.21.0")
    told = missing()["compose plugin"]
    assert told.startswith(
        "the compose plugin is version 2.21.0, and 2.24 is the oldest that is supported; "
    )
    assert told.endswith("; install the compose plugin, version 2.24 or newer")


@pytest.mark.parametrize(
    ("api", "old"), [("1.40", True), ("1.9", True), ("1.41", False), ("2.0", False), ("", False)]
)
def test_an_old_engine_is_reported_with_the_minimum_version(engine, api, old):
    """An engine whose API version is too old is reported with the minimum version."""
    engine(api=api)
    help_ = "API 1.41 is the oldest that is supported: install engine 20.10 or newer"
    told = {"engine": f"20.10.24 at unix:///somewhere.sock has API {api}; {help_}"}
    assert missing() == (told if old else {})


@pytest.mark.parametrize(
    ("error", "begins", "help_"),
    [
        (
            PermissionError(13, "Permission denied"),
            "there is a Docker engine at unix:///somewhere.sock, but this user may not access it",
            "add yourself to the group that owns the socket",
        ),
        (
            FileNotFoundError(2, "No such file or directory"),
            "no Docker engine answers at unix:///somewhere.sock",
            "start it, or name another",
        ),
    ],
    ids=["no permission", "no engine"],
)
def test_an_inaccessible_socket_is_reported_with_advice(engine, monkeypatch, error, begins, help_):
    """A socket that this user may not open gets a different message
    and advice than a missing engine.
    """

    def knock(_):
        raise error

    engine()
    monkeypatch.setattr(engine_module, "_check_socket", knock)
    told = missing()["engine"]
    assert told.startswith(begins)
    assert help_ in told


def test_an_engine_that_stops_answering_is_reported(engine, monkeypatch):
    """An engine that stops answering during the examination is reported."""

    def silent(_):
        raise EngineError("the image straybit cannot be looked at: timed out")

    engine()
    monkeypatch.setattr("straybit.backends.doctor.image_problems", silent)
    assert missing() == {
        "engine": "the image straybit cannot be looked at: timed out; restart the engine"
    }


@pytest.mark.parametrize(
    ("info", "attempt", "words"),
    [
        ({}, [[]], "ports are reached"),
        ({}, [["no UDP", "no partitions"]], "no UDP; no partitions"),
        ({"KernelVersion": "6.0-linuxkit"}, [[]], "ports are reached"),
        ({}, EngineError("no nftables"), "no nftables; with a compose file, straybit falls back"),
        ({"Components": [{"Name": "Podman Engine"}]}, EngineError("no"), "Podman has no `links`"),
    ],
)
def test_the_doctor_says_what_works_with_containers(engine, monkeypatch, info, attempt, words):
    """The advice depends on the engine, and on the attempt to attach, which tests/docker makes."""
    engine(**info)
    monkeypatch.setattr(probe, "_try_attaching", Mock(side_effect=attempt))
    monkeypatch.setattr(probe, "check_reach", lambda *_: "reached")
    monkeypatch.setenv("STRAYBIT_PROXY_IMAGE", "proxy")
    findings = examine(partial(probe.check_attaching, say=print))
    (found,) = (found for found in findings if found.backend == "compose")
    assert words in f"{found.seen}; {found.help}"


def test_the_doctor_starts_processes_and_names_what_it_could_not_try(tmp_path, monkeypatch):
    """Without Docker, containers are neither called ok nor left out."""
    monkeypatch.setenv("PATH", str(tmp_path))
    result = CliRunner().invoke(command)
    assert result.exit_code == 0, result.output
    assert "ok      process: a small cluster: two nodes started" in result.output
    assert "untried docker: a small cluster: it needs the client" in result.output
    assert "untried compose: your own application: it needs the client" in result.output
