"""`outrun_log` forces a full copy in Consul."""

import pytest
from drafted_suite import COPIED, Suite, outrun_tests
from drafting import COPY

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_messages_in_flight_do_not_save_a_server(project):
    """The log is as short as straybit advises."""
    short_log = "-server -hcl raft_trailing_logs=1000 -hcl raft_snapshot_threshold=1000"
    suite = Suite(project, "consul", ("-server", short_log))
    assert COPY in project.tests.read_text()
    project.tests.write_text(outrun_tests("Pause", "Isolate"))

    suite.expect({"test_Pause": COPIED, "test_Isolate": COPIED})
