"""Commands in a container whose image has no shell."""

import subprocess

import pytest

from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.shells import ContainerShells

pytestmark = pytest.mark.docker

LABEL = "straybit-test=no-shell"


def test_a_plain_command_runs_without_sh(engine):
    """Its failure is still a failure, and a pipe is refused."""
    labels = [f"--label={label}" for label in (LABEL, f"{ONE_OFF}=False", f"{SERVICE}=db")]
    run = ["docker", "run", "--detach", "--network=none", *labels, "--env=PATH=/nowhere"]
    id = subprocess.check_output([*run, "python:3.12-slim", "/bin/sleep", "100"], text=True).strip()
    try:
        containers = Containers(engine, LABEL)
        containers.find()
        shells = ContainerShells(containers)
        assert shells.run("db", "/bin/echo 'a  b'") == "a  b\n"
        with pytest.raises(EngineError, match="'/bin/false now' failed in db"):
            shells.run("db", "/bin/false now")
        with pytest.raises(EngineError, match="db has no `sh`"):
            shells.run("db", "/bin/echo a | /bin/false")
    finally:
        engine.api.remove_container(id, force=True)
