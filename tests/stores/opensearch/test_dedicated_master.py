"""A node that has no copy of the index."""

import pytest
from drafted_suite import expect_verdicts
from drafting import POWER, draft_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_a_power_failure_has_a_verdict(project):
    """The drafted test hits both nodes, and still finds a loss on the other one."""
    draft_suite(project, "opensearch-master", is_running=False)
    expect_verdicts(project, {POWER: "passed MASKED .*search-master wrote nothing to its disk"})

    project.edit("translog_durability: auto", "translog_durability: async")
    expect_verdicts(project, {POWER: "failed SILENT .*missing on search-data"})
