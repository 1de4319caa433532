"""RabbitMQ names its data folder after its host, so a volume alone does not keep its queues."""

import subprocess

import pytest
from drafted_suite import expect_verdicts
from drafting import DOWN, ROLL

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

IMAGE = "straybit-store:rabbitmq"
NEXT_IMAGE = "straybit-upgrade:rabbitmq"
SERVICE = {
    "image": f"${{IMAGE:-{IMAGE}}}",
    "volumes": ["kept:/var/lib/rabbitmq"],
    "healthcheck": {
        "test": "bash -c ': </dev/tcp/127.0.0.1/5672'",
        "interval": "1s",
        "retries": 200,
    },
}
LOST = "failed SILENT .* acknowledged messages reached no consumer"
WITH_NAME = {"hostname": "rabbit"}


def write(project, settings):
    project.write({"rabbit": SERVICE | settings}, volumes={"kept": {}})
    recipe = f"FROM {IMAGE}\nENV BUILD=2"
    subprocess.run(["docker", "build", "-qt", NEXT_IMAGE, "-"], input=recipe, text=True, check=True)


def draft_with_upgrade(project, settings):
    write(project, settings)
    project.init()
    upgrade = f'RollingRestart("rabbit", image="{NEXT_IMAGE}")'
    project.tests.write_text(project.tests.read_text().replace('RollingRestart("rabbit")', upgrade))


def test_without_a_host_name_both_tests_fail(project):
    """The remedy is that one line."""
    draft_with_upgrade(project, {})
    output = expect_verdicts(project, {ROLL: LOST, DOWN: LOST}, "--straybit-budgets=recovered=30s")
    assert "cause: rabbit has named /var/lib/rabbitmq/mnesia/rabbit@" in output
    assert 'rabbit:\n        hostname: "rabbit"\nA cache' in output


def test_with_a_host_name_both_pass(project):
    """The new containers find the old folder."""
    draft_with_upgrade(project, WITH_NAME)
    expect_verdicts(project, {ROLL: "passed", DOWN: "passed"})


@pytest.mark.parametrize("settings", [{}, WITH_NAME], ids=["generated", "hostname"])
def test_compose_agrees(project, settings):
    """Without straybit, a virtual host survives `down` and an upgrade only with the name."""
    write(project, settings)
    up, ask = "docker compose up --wait", "docker compose exec rabbit rabbitmqctl"
    steps = {"orders": ["docker compose down", up], "invoices": [f"env IMAGE={NEXT_IMAGE} {up}"]}
    project.run(up)
    for name, commands in steps.items():
        for command in (f"{ask} add_vhost {name}", *commands):
            project.run(command)
        assert (name in project.run(f"{ask} list_vhosts")) == bool(settings)
