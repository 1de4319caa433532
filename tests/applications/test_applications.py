"""`straybit follow`, without options, on the real applications of docs/applications.md."""

import json
import os
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(3600)]

HERE = Path(__file__).parent
STRAYBIT = str(Path(sys.executable).with_name("straybit"))

ROUTES = {
    "gitea": [
        ("test", "gitea", "POST /api/v1/repos/tester/tracker/issues", "body/title", "test"),
        ("gitea", "db", 'INSERT INTO "issue"', "name", "test"),
        # The activity feed has a copy of the title, which the test does not read.
        ("gitea", "db", 'INSERT INTO "action"', "content", "unnoticed"),
        # The issue is read for the reply to POST, for GET, and by the indexer.
        ("db", "gitea", 'SELECT ... FROM "issue"', "name", "unnoticed"),
        ("db", "gitea", 'SELECT ... FROM "issue"', "name", "test"),
        ("db", "gitea", 'SELECT ... FROM "issue"', "name", "unseen"),
        # The test takes only the number from this reply.
        ("gitea", "test", "POST /api/v1/repos/tester/tracker/issues", "body/title", "unnoticed"),
        ("gitea", "test", "GET /api/v1/repos/tester/tracker/issues/*", "body/title", "test"),
    ],
    "parse-server": [
        ("test", "parse", "POST /parse/classes/Expense", "body/amount", "test"),
        ("parse", "db", "insert shop.Expense", "amount", "test"),
        ("db", "parse", "find shop.Expense", "amount", "test"),
        ("parse", "test", "GET /parse/classes/Expense", "body/results.amount", "test"),
    ],
}
"""Sender, receiver, message, field and verdict of each hop."""

CHOSEN = os.environ.get("STRAYBIT_APPLICATIONS", "").replace(",", " ").split() or list(ROUTES)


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


@pytest.mark.parametrize("name", CHOSEN)
def test_the_first_command_gives_the_true_route(name, tmp_path):
    """Every hop is found, with its verdict."""
    assert name in ROUTES, f"There is no application {name}. Choose from {', '.join(ROUTES)}."
    folder = HERE / name
    follow = [STRAYBIT, "follow", "--json", "--out", tmp_path, "--", *end_to_end_test(folder)]

    with running(folder) as environment:
        answer = json.loads(run(follow, folder, environment))

    columns = ("sender", "receiver", "message", "field", "verdict")
    hops = [tuple(hop[column] for column in columns) for hop in answer["hops"]]
    assert answer["finished"]
    # The order of concurrent hops differs from run to run.
    assert sorted(hops) == sorted(ROUTES[name]), f"see {tmp_path}/report.html"
