"""A copy on engines that CI does not have. A script in front of the docker client imitates each."""

import os
import shutil
import sys

import pytest

from straybit.backends.containers.engine import Engine, EngineError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

APP = {"image": "python:3.12-slim", "command": "sleep 600", "init": True}
COPY = {"x-straybit": {"copy": True}}
DROPS_UNKNOWN_OPTIONS = """
words = [word for word in words if "inhibit_ipv4" not in word]
"""
CREATES_MISSING_FOLDERS = """
for folder in re.findall(r'type=bind,"src=([^"]*)"', " ".join(words)):
    os.makedirs(folder, exist_ok=True)
"""


@pytest.fixture
def imitate(tmp_path_factory, monkeypatch):
    """A function that lets some Python see and change the `words` of each docker command."""

    def imitate(source):
        client = tmp_path_factory.mktemp("client") / "docker"
        real = shutil.which("docker")
        head = f"#!{sys.executable} -IS\nimport os, re, sys\nwords = sys.argv[1:]\n"
        client.write_text(f"{head}{source}\nos.execv({real!r}, ['docker', *words])\n")
        client.chmod(0o755)
        monkeypatch.setenv("PATH", str(client.parent), prepend=os.pathsep)

    return imitate


def test_an_engine_that_cannot_seal_gets_no_copy(project, copy_of, imitate):
    """Podman 4 creates a network without the options that it does not know."""
    project.write({"app": APP}, **COPY)
    imitate(DROPS_UNKNOWN_OPTIONS)
    with pytest.raises(EngineError, match=r"cannot seal a copy: .*inhibit_ipv4"), copy_of():
        pass


def test_docker_desktop_creates_no_folder(project, copy_of, imitate, monkeypatch):
    """On Windows, it would for each missing source of a mount, even one of another profile."""
    (project.folder / "data").mkdir()
    (project.folder / "data" / "file").write_text("mine\n")
    services = {
        "app": {**APP, "volumes": ["./data:/data", "./new:/new"]},
        "tool": {**APP, "volumes": ["./unused:/unused"], "profiles": ["tools"]},
    }
    project.write(services, **COPY)
    imitate(CREATES_MISSING_FOLDERS)
    info = Engine.info
    monkeypatch.setattr(Engine, "info", lambda it: info(it) | {"OperatingSystem": "Docker Desktop"})
    monkeypatch.setenv("WSL_DISTRO_NAME", "Ubuntu")
    with copy_of():
        assert project.run("docker compose exec -T app cat /data/file") == "mine\n"
    assert sorted(path.name for path in project.folder.iterdir()) == ["compose.yaml", "data"]
