"""A copy on engines that CI does not have. A script in front of the docker client imitates each."""

import os
import shutil
import sys

import pytest

from straybit.backends.containers.engine import EngineError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

APP = {"image": "python:3.12-slim", "command": "sleep 600", "init": True}
COPY = {"x-straybit": {"copy": True}}
DROPS_UNKNOWN_OPTIONS = """
words = [word for word in words if "inhibit_ipv4" not in word]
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
