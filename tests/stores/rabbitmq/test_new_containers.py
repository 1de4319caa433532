"""RabbitMQ names its data folder after its host, so a volume alone does not keep its queues."""

import subprocess

import pytest
from drafted_suite import expect_verdicts
from drafting import DOWN, ROLL
from new_containers import LOST, apply_remedy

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


def survivals_under_compose(project):
    """Return whether a virtual host survives `down` and `up`, and whether it survives an upgrade."""
    up, ask = "docker compose up --wait", "docker compose exec rabbit rabbitmqctl"
    steps = {"orders": ["docker compose down", up], "invoices": [f"env IMAGE={NEXT_IMAGE} {up}"]}
    project.run(up)
    survivals = []
    for name, commands in steps.items():
        for command in (f"{ask} add_vhost {name}", *commands):
            project.run(command)
        survivals.append(name in project.run(f"{ask} list_vhosts"))
    project.run("docker compose down --volumes --timeout=0")
    return survivals


def test_it_needs_a_host_name(project):
    """Compose itself agrees, with and without the remedy."""
    project.write({"rabbit": SERVICE}, volumes={"kept": {}})
    recipe = f"FROM {IMAGE}\nENV BUILD=2"
    subprocess.run(["docker", "build", "-qt", NEXT_IMAGE, "-"], input=recipe, text=True, check=True)
    project.init()
    upgrade = f'RollingRestart("rabbit", image="{NEXT_IMAGE}")'
    project.tests.write_text(project.tests.read_text().replace('RollingRestart("rabbit")', upgrade))

    output = expect_verdicts(project, {ROLL: LOST, DOWN: LOST}, "--straybit-budgets=recovered=30s")
    assert output.count("cause: rabbit has named /var/lib/rabbitmq/mnesia/rabbit@") == 2
    assert survivals_under_compose(project) == [False, False]

    apply_remedy(project, output)
    expect_verdicts(project, {ROLL: "passed", DOWN: "passed"})
    assert survivals_under_compose(project) == [True, True]
