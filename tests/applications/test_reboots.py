"""The unedited draft on real products, each with policies and volumes on all its services."""

import pytest
from drafting import run_suite
from products import FOLDERS, start_product
from ruamel.yaml import YAML
from user_project import project  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(3600)]

RUNS = 3


@pytest.mark.parametrize("name", FOLDERS)
def test_it_is_checked_and_comes_back(project, name):  # noqa: F811 - the same fixture
    """Its pages and its use of the database are checked after each of three reboots, three times."""
    start_product(project, name)

    print(project.init())

    caller = YAML(typ="safe").load(project.description)["x-straybit"]["callers"][name]
    assert {"get", "ports", "requests"} <= caller.keys()
    for _ in range(RUNS):
        output, verdicts = run_suite(project, project.folder / "report", "-k", "reboot")
        print(output)
        assert [verdict.split()[0] for verdict in verdicts.values()] == ["passed"]
