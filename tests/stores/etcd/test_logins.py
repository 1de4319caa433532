"""The driver finds the certificate that etcd asks of its clients."""

import pytest
from drafted_suite import Suite
from drafting import KILL

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_the_draft_uses_the_certificate_of_etcdctl(project):
    """Only the container's variables name it."""
    suite = Suite(project, "etcd-tls")
    assert "$$ETCDCTL_CERT" in project.description.read_text()

    suite.expect({KILL: "passed MASKED"})
