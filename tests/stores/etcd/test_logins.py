"""The driver finds the certificate that etcd asks of its clients."""

import pytest
from drafted_suite import Suite
from drafting import COPY, KILL

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_the_draft_uses_the_certificate_of_etcdctl(project):
    """Only the container's variables name it. With its default log, etcd gets no full copy."""
    suite = Suite(project, "etcd-tls")
    assert "$$ETCDCTL_CERT" in project.description.read_text()
    assert "--snapshot-count 1000" in suite.output_of_init
    assert COPY not in project.tests.read_text()

    suite.expect({KILL: "passed MASKED"})
