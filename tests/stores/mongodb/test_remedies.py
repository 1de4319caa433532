"""The remedy that a failure of MongoDB names turns its drafted test green."""

import pytest
from drafted_suite import Suite, remedies_in
from drafting import POWER

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_a_single_server_needs_its_journal(project):
    """A majority would be no remedy: it loses a write in only some runs."""
    suite = Suite(project, "mongodb-alone")
    output = expect_failures(
        project,
        "mongodb/no-journal",
        {POWER: "failed .* acknowledged (write is|writes are) missing on"},
    )
    assert "`journal: true` to a single server" in remedies_in(output)

    project.edit("journal: default", "journal: true")
    suite.expect({POWER: "passed"})
