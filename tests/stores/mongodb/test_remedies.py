"""The remedy that a failure of MongoDB names turns its drafted test green."""

import pytest
from drafted_suite import Suite, remedies_in
from drafting import POWER

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_a_single_server_needs_a_majority(project):
    """Even alone, a majority waits for the journal."""
    suite = Suite(project, "mongodb-alone")
    output = suite.expect({POWER: "failed .* acknowledged (write is|writes are) missing on"})
    assert "w: majority" in remedies_in(output)

    project.edit("w: default", "w: majority")
    suite.expect({POWER: "passed"})
