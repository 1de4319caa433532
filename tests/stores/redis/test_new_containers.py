"""The drafted test of `down` and `up` agrees with compose itself, and its remedy works."""

import pytest
from drafted_suite import expect_verdicts
from drafting import DOWN, POWER
from following_advice import add_lines

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

REDIS = {"image": "straybit-store:redis"}
QUICK = "--straybit-budgets=recovered=8s"
ASK = "docker compose exec cache redis-cli"
UP = "docker compose up --wait"
HEALTHCHECK = {"healthcheck": {"test": "redis-cli -e get price", "interval": "1s"}}
LOST = "failed SILENT .* acknowledged writes are missing"


@pytest.mark.parametrize(
    ("volumes", "cause"),
    [
        pytest.param(["kept:/data"], "", id="named"),
        pytest.param(["/data"], "in /data, in an anonymous volume", id="anonymous"),
        pytest.param([], "in /data, which is in no volume", id="none"),
    ],
)
def test_compose_agrees(project, volumes, cause):
    """The user has started this Redis, and the test leaves its container and its data alone."""
    project.write({"cache": REDIS | HEALTHCHECK | {"volumes": volumes}}, volumes={"kept": {}})
    project.run(UP)
    project.run(f"{ASK} set price 19.99")
    containers = project.run("docker compose ps --all --quiet")
    project.init()

    output = expect_verdicts(project, {DOWN: LOST if cause else "passed MASKED"}, QUICK)

    assert cause in output
    assert project.run("docker compose ps --all --quiet") == containers
    assert "19.99" in project.run(f"{ASK} get price")
    project.run("docker compose down")
    project.run(UP)
    assert ("19.99" in project.run(f"{ASK} get price")) == (not cause)


def test_a_redis_without_a_volume_gets_one_from_the_remedy(project):
    """Until then, its disk cannot be tested."""
    project.write({"cache": REDIS})
    assert "cache keeps its data in /data, which is in no volume" in project.init()
    assert POWER not in project.tests.read_text()

    output = expect_verdicts(project, {DOWN: LOST}, QUICK)

    assert "Likely cause: cache keeps its data in /data, which is in no volume." in output
    assert 'cluster.accept_risk("lost writes", "lost old data")' in output
    add_lines(project, output)
    expect_verdicts(project, {DOWN: "passed MASKED"})


def test_a_volume_beside_the_data_is_named(project):
    """The copy of a running Redis loses its data as the original would."""
    command = "--appendonly yes --appendfsync always --dir /tmp"
    service = REDIS | {"command": command, "volumes": ["kept:/data"]}
    project.write({"cache": service}, volumes={"kept": {}})
    project.run(UP)
    project.init()

    output = expect_verdicts(project, {DOWN: LOST}, QUICK)

    assert "Its volume at /data has none of that data." in output
