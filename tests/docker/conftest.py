"""What tests of containers share: the backend, one small cluster, and the engine itself."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from tenacity import retry, retry_if_result, stop_after_delay, wait_fixed

from straybit.backends.containers.engine import find_engine
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.targets.reference.on_containers import DockerBackend

ROOT = Path(__file__).parents[2]
SOON_S = 15.0


@pytest.fixture(scope="session")
def backend(docker_engine):
    with DockerBackend() as backend:
        yield backend


@pytest.fixture
def engine(docker_engine):
    """The engine, through the SDK."""
    found = find_engine()
    yield found
    found.close()


@pytest.fixture
def things(engine):
    """Names of all containers, networks and volumes with a label of ours, or of one run.

    `own` leaves out those of other processes, such as another worker.
    """

    def named(run="", *, own=False):
        labels = [f"{RUN}={run}" if run else RUN]
        if own:
            labels.append(f"{OWNER}={this_owner()}")
        filters = {"label": labels}
        api = engine.api
        volumes = api.volumes(filters=filters)["Volumes"] or []
        found = [*(c["Names"][0] for c in api.containers(all=True, filters=filters))]
        return sorted(
            [
                *found,
                *(n["Name"] for n in api.networks(filters=filters)),
                *(v["Name"] for v in volumes),
            ]
        )

    return named


@pytest.fixture
def straybit():
    """Runs the command line in a process of its own."""

    def run(*words, env=None, timeout=120):
        return subprocess.run(
            [sys.executable, "-c", "from straybit.cli import main; main()", *map(str, words)],
            env={**os.environ, **(env or {})},
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )

    return run


@pytest.fixture
def until():
    """Waits until a check answers with something true, and hands it back."""

    def wait(check, timeout_s=SOON_S):
        retrying = retry(
            retry=retry_if_result(lambda seen: not seen),
            stop=stop_after_delay(timeout_s),
            wait=wait_fixed(0.05),
        )
        return retrying(check)()

    return wait


@pytest.fixture(scope="module")
def shop(docker_engine):
    """The folder of examples/shop, which runs on a free port; the environment names it."""
    folder = ROOT / "examples" / "shop"
    with pytest.MonkeyPatch.context() as patch:
        with socket.create_server(("127.0.0.1", 0)) as free:
            patch.setenv("PORT", str(free.getsockname()[1]))
        patch.setenv("COMPOSE_PROJECT_NAME", "straybit-shop")
        patch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
        try:
            subprocess.run(["docker", "compose", "up", "--wait", "--build"], cwd=folder, check=True)
            yield folder
        finally:
            subprocess.run(
                ["docker", "compose", "down", "--volumes", "--timeout", "0"], cwd=folder, check=True
            )
