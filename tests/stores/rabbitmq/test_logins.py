"""The draft finds RabbitMQ's listener and login."""

import pytest
from drafted_suite import expect_verdicts
from drafting import KILL, draft_suite, write_certificates

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_tls_and_a_login_in_its_file(project):
    """The draft finds the port, the user and the virtual host."""
    write_certificates(project.folder / "tls")
    draft_suite(project, "rabbitmq-tls", is_running=False)
    assert "tls: true" in project.description.read_text()
    expect_verdicts(project, {KILL: "passed"})
