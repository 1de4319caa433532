"""`straybit follow`, without settings, on real applications."""

import json
import os
import socket
import subprocess
import sys
import tomllib
from contextlib import contextmanager
from pathlib import Path

import pytest

from straybit_faults.identity import matches

pytestmark = [pytest.mark.docker, pytest.mark.timeout(3600)]

HERE = Path(__file__).parent
STRAYBIT = str(Path(sys.executable).with_name("straybit"))

COLUMNS = ("sender", "receiver", "message", "field", "verdict")

RECIPES = sorted(path.parent.name for path in HERE.glob("*/route.toml"))
CHOSEN = os.environ.get("STRAYBIT_APPLICATIONS", "").replace(",", " ").split() or RECIPES


def run(command, folder, environment):
    """Return the output of a command that must succeed."""
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@contextmanager
def running(folder):
    """Build and start an application. Yield the environment that names it."""
    project = f"straybit-{folder.name}-{os.getpid()}"
    environment = {**os.environ, "COMPOSE_PROJECT_NAME": project, "PORT": str(free_port())}
    run([HERE / "build", folder.name], folder, environment)
    try:
        run(["docker", "compose", "up", "--wait"], folder, environment)
        yield environment
    finally:
        run(["docker", "compose", "down", "--volumes", "--timeout", "1"], folder, environment)


def end_to_end_test(folder):
    return ["node", "e2e.mjs"] if (folder / "e2e.mjs").exists() else [sys.executable, "e2e.py"]


def as_rows(hops):
    """Return the hops sorted, since the order of concurrent ones differs from run to run."""
    return sorted(tuple(hop[column] for column in COLUMNS) for hop in hops)


@pytest.mark.parametrize("name", CHOSEN)
def test_the_first_command_gives_the_true_route(name, tmp_path):
    """Every hop in the recipe's route.toml is found, with its verdict, and no other."""
    assert name in RECIPES, f"There is no application {name}. Choose from {', '.join(RECIPES)}."
    folder = HERE / name
    expected = tomllib.loads((folder / "route.toml").read_text())
    options = ["--in-place", "--json", "--out", tmp_path]
    follow = [STRAYBIT, "follow", *options, "--", *end_to_end_test(folder)]

    with running(folder) as environment:
        answer = json.loads(run(follow, folder, environment))

    assert answer["finished"]
    patterns = [hop["message"] for hop in expected["hops"]]
    for hop in answer["hops"]:
        matching = (pattern for pattern in patterns if matches(pattern, hop["message"]))
        if hop["message"] not in patterns:
            hop["message"] = next(matching, hop["message"])
    assert as_rows(answer["hops"]) == as_rows(expected["hops"]), f"see {tmp_path}/report.html"
