"""The drafted suite checks the user's own keys."""

import pytest
import redis
from drafted_suite import expect_verdicts
from drafting import PASSWORD, ROLL, draft_suite

from .._live.busy import expect_no_alarm
from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_a_value_that_changes_on_disk_is_found(project):
    """The defect is planted in the server's start. A description of 0.8 is only told of the check."""
    rot = "sed -i s/amount-100/amount-900/ appendonlydir/*.aof; exec redis-server --appendonly yes"
    server = {"image": "redis:7-alpine", "command": ["sh", "-c", f"{rot} --protected-mode no"]}
    project.write({"db": {**server, "volumes": ["/data"]}})
    project.run("docker compose up --detach")
    project.init(in_place=True)
    store = "docker compose exec db redis-cli -n 2 set account amount-100"

    project.run(store)
    expect_verdicts(
        project,
        {ROLL: "failed SILENT your database db2 has other values in 1 key"},
        "--straybit-budgets=recovered=8s",
    )

    project.run(store)
    project.edit("check_own_data: true", "")
    assert "add `check_own_data: true` to stores.db" in expect_verdicts(project, {ROLL: "passed"})


def test_a_busy_application_raises_no_alarm(project):
    """Its keys expire, change their types, and are consumed."""
    draft_suite(project, "redis", is_running=True, in_place=True)
    host = Container(project.name, "primary").address()

    def step(number):
        with redis.Redis(host, password=PASSWORD, socket_timeout=1) as client:
            client.incr("visits")
            client.set(f"session:{number}", number, px=1500)
            client.hset(f"order:{number}", "state", "new")
            client.delete(f"order:{number - 300}", "shape")
            client.expire(f"order:{number - 200}", 1)
            (client.rpush if number % 2 else client.sadd)("shape", number)
            client.rpush("jobs", number, number)
            client.lpop("jobs")

    faults = ['Restart("primary")', 'Kill("replica-1")', 'Restart("replica-2")']
    assert "cannot tell whether that is harm" not in expect_no_alarm(project, step, faults)
