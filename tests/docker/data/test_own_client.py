"""The manual's recipe for a broker without a driver."""

import re

import pytest
from store_clusters import copy_example
from user_project import project  # noqa: F401 - a fixture

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


@pytest.mark.parametrize(
    ("appendonly", "exit_code", "line"),
    [
        ("yes", 0, "reached a consumer, and are in the replica on broker"),
        ("no", 1, r"\d+ of [\d,]+ acknowledged messages are missing in the replica on broker"),
    ],
    ids=["persistent", "in-memory"],
)
def test_the_recipe_tells_the_truth(project, appendonly, exit_code, line):  # noqa: F811 - a fixture
    """Redis keeps a stream only with an append-only file."""
    copy_example(project, "brokers/streams")

    output = project.run(f"env APPENDONLY={appendonly} pytest", exit_codes=[exit_code])

    assert re.search(line, output), output
