"""straybit does not wait for what cannot happen."""

import json

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

BUDGET_S = 60
SERVER = "redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0"
FOLLOWER = f"{SERVER} --replicaof one 6379"
KILL = """
from straybit import Kill


def test_kill(cluster):
    with cluster.trial(Kill("two")) as trial:
        trial.watch(1)
    trial.expect_recovered()
"""


def run(project, script, tests, *, budget_s=BUDGET_S, **settings):
    """The script is the command of a replica. Return the output, and the first history."""
    server = {"image": "redis:7-alpine", "init": True}
    services = {
        "one": {**server, "command": SERVER},
        "two": {**server, "command": ["sh", "-c", script], **settings},
    }
    store = {"kind": "redis", "nodes": ["one", "two"], "rate": 50}
    project.write(services, **{"x-straybit": {"copy": False, "stores": {"cache": store}}})
    (project.folder / "test_it.py").write_text(tests)
    options = f"--straybit-budgets=recovered={budget_s}s --straybit-report=report"
    output = project.run(f"pytest --straybit-target=compose.yaml {options}", exit_codes=[0, 1])
    with (project.folder / "report/histories.ndjson").open() as file:
        return output, json.loads(file.readline())


def test_a_dead_node_ends_the_wait_and_is_quoted(project):
    """The data on the other node is still checked."""
    script = f"mkdir /tmp/lock && exec {FOLLOWER}; echo stale lock file; echo giving up; exit 3"
    output, history = run(project, script, KILL)

    assert "After the kill of two, two crashed" in output
    assert "stale lock file\n  giving up" in output
    assert "two has exited, and nothing restarts it" in output
    assert "are missing" not in output
    assert history["ended"] - history["reverted"] < BUDGET_S / 2


def test_a_restart_policy_gets_its_time(project):
    """The node exits four times, so that the engine pauses longer and longer between the starts."""
    starts = "echo >>/tmp/starts; starts=$$(wc -l </tmp/starts)"
    script = f"{starts}; [ $$starts = 1 ] || [ $$starts = 6 ] && exec {FOLLOWER}; exit 3"
    output, history = run(project, script, KILL, restart="on-failure")

    assert "two crashed" in output
    assert "nothing restarts it" not in output
    assert not any(result["failures"] for result in history["probes"][-1]["results"])


def test_a_broken_cluster_of_straybit_is_created_again(project):
    """No repair is tried, since the trial has already waited in vain."""
    script = f"mkdir /tmp/copy && exec {FOLLOWER}; exec sleep 1000"
    tests = f"{KILL}\n\ndef test_next(cluster):\n    assert cluster.follower() == 'two'\n"
    output, _ = run(project, script, tests, budget_s=2)

    assert "1 failed, 1 passed" in output
    assert "Creating the cluster again" in output
    assert "Waiting for the application" not in output
    assert "Restarting" not in output
