"""What a copy lacks keeps its tests from passing."""

import json

import pytest
from small_applications import HELLO, POLICY, REDIS, WEB, python

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

TESTS = """
from straybit import Reboot

def test_nothing(cluster):
    pass

def test_broken(cluster):
    assert False

def test_reboot(cluster):
    with cluster.trial(Reboot()) as trial:
        trial.watch(0.5)
    trial.expect_recovered()
"""
HEALTHY = {"test": "bash -c '</dev/tcp/127.0.0.1/8000'", "interval": "0.5s", "retries": 100}
ONLY_ONCE = f"open('/data/index', 'x').write('1')\n{HELLO}"


def run(project, services, tests, **keys):
    """Return the output, and the status of each of these tests."""
    described = {"x-straybit": {"callers": {"web": WEB}, **keys}}
    project.write(services, volumes={"data": {}}, **described)
    (project.folder / "test_it.py").write_text(TESTS)
    options = f"-n0 --straybit-target=compose.yaml --straybit-report=out -k '{tests}'"
    output = project.run(f"pytest {options}", exit_codes=[0, 1])
    result = json.loads((project.folder / "out" / "result.json").read_text())
    return output, [test["status"] for test in result["tests"]]


def test_a_missing_service_is_no_verdict_until_it_is_accepted(project):
    """A test that fails anyway still fails."""
    services = {"web": python(HELLO), "agent": python(HELLO, pid="host")}
    output, statuses = run(project, services, "nothing or broken")
    assert statuses == ["error", "failed"], output
    assert "`accept_gaps: [service:agent]`" in output

    output, statuses = run(project, services, "nothing", accept_gaps=["service:agent"])
    assert statuses == ["passed"], output
    assert "agent is left out of the copy" in output


def test_a_service_that_does_not_start_on_its_data_fails(project):
    """The original works, and so does an empty copy."""
    services = {"web": python(ONLY_ONCE, volumes=["data:/data"], healthcheck=HEALTHY)}
    project.write(services, volumes={"data": {}})
    project.run("docker compose up --wait")

    output, statuses = run(project, services, "nothing")

    assert statuses == ["failed"], output
    assert "1. web does not start on its own data" in output
    assert "FileExistsError" in output


def test_a_reboot_fails_if_nothing_would_come_back(project):
    """A key says that something else runs `up`."""
    services = {"web": python(HELLO)}
    output, statuses = run(project, services, "reboot")
    assert statuses == ["failed"], output
    assert "give web `restart: unless-stopped`" in output

    output, statuses = run(project, services, "reboot", up_at_boot=True)
    assert statuses == ["passed"], output


def test_init_accepts_only_a_service_that_nothing_can_miss(project):
    """The others have data, a port, or a caller."""
    lacking = python("import time; time.sleep(600)", pid="host", init=False)
    project.write(
        {
            "web": python(HELLO, depends_on=["called"], **POLICY),
            "idle": lacking,
            "called": lacking,
            "published": lacking | {"ports": ["127.0.0.1::8000"]},
            "storing": lacking | {"volumes": ["data:/data"]},
        },
        volumes={"data": {}},
    )
    project.init()
    assert "\n  accept_gaps: [service:idle]\n" in project.description.read_text()


def test_a_replica_that_was_promoted_by_hand_is_named(project):
    """Its next start makes it a replica again. `init` does not draft a way around that."""
    command = f"{REDIS['command']} --replicaof localhost 1"
    project.write({"db": REDIS | {"command": command}}, volumes={"data": {}})
    project.run("docker compose up --wait")
    project.run("docker compose exec -T db redis-cli replicaof no one")

    cause = "After a start, db takes no writes"
    assert cause in project.init()
    assert cause in project.run("pytest chaos-tests -n0 -x", exit_codes=[1])


def test_a_password_that_was_set_by_hand_is_named(project):
    """The description has the right one."""
    description = {"callers": {}, "stores": {"db": {"kind": "redis", "password": "new-password"}}}
    services = {"db": REDIS | {"command": f"{REDIS['command']} --requirepass old-password"}}
    project.write(services, volumes={"data": {}})
    project.run("docker compose up --wait")
    change = "redis-cli -a old-password config set requirepass new-password"
    project.run(f"docker compose exec -T db {change}")

    output, statuses = run(project, services, "nothing", **description)

    assert statuses == ["error"], output
    assert "After a start, db rejects the login" in output
