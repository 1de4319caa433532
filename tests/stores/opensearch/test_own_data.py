"""The drafted suite follows the user's own indices, and checks them."""

import pytest
from drafted_suite import expect_verdicts
from drafting import KILL, ROLL, prepare

from straybit.chaos.history.file import HISTORIES, read_histories

from .rest import put

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_only_a_roll_does_without_replicas(project):
    """The kill needs a failover."""
    project.start(prepare(project, "opensearch"))
    put(project, "opensearch", "orders", {"settings": {"number_of_replicas": 0}}, "search-1")
    put(project, "opensearch", "orders/_doc/1?refresh", {"amount": 100}, "search-1")
    project.init()

    output = expect_verdicts(project, {KILL: "passed", ROLL: "passed"})

    assert "compared 1 document of your index orders" in output
    histories = read_histories(project.folder / "report" / HISTORIES)
    settings = [history.surveys[0].nodes["search-1"].settings for history in histories]
    assert [one["index.number_of_replicas"] for one in settings] == ["2", "0"]
