"""How straybit stops an application that it has started."""

import os
import signal
import time

import pytest

from straybit.targets.compose.target import Compose, start_compose

pytestmark = pytest.mark.docker

COMPOSE_FILE = """
services:
  store:
    image: python:3.12-slim
    command: [sh, -c, "trap 'sleep 1; exit 0' TERM; sleep infinity & wait"]
    volumes: ["SOURCE:/data"]
volumes: {data: {}}
networks: {default: {internal: true}}
x-straybit: {copy: false}
"""


@pytest.mark.parametrize(("source", "exit_code"), [("data", 128 + signal.SIGKILL), ("./", 0)])
def test_only_data_that_stays_is_worth_a_wait(engine, tmp_path, monkeypatch, source, exit_code):
    """A service that writes to the user's folder is not temporary, and gets time to shut down."""
    project = f"straybit-shutdown-{os.getpid()}-{exit_code}"
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", project)
    (tmp_path / "compose.yaml").write_text(COMPOSE_FILE.replace("SOURCE", source))
    with start_compose(Compose(tmp_path / "compose.yaml"), seed=0) as system:
        assert system.is_temporary == (source == "data")
        since = time.time()
    filters = {"event": "die", "label": f"com.docker.compose.project={project}"}
    (event,) = engine.api.events(since, time.time(), filters, decode=True)
    assert int(event["Actor"]["Attributes"]["exitCode"]) == exit_code
