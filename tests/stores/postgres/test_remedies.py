"""Each remedy that a failure of PostgreSQL names turns its drafted test green."""

import pytest
from drafted_suite import MOUNT_CERTIFICATES, Suite, remedies_in
from drafting import COORDINATOR, FAILOVER, KILL, POWER, ROT, WRITE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


START_WITH_TLS = (
    "install -m 600 /tls/server.pem /tmp && exec postgres -c ssl=on "
    "-c ssl_cert_file=/tmp/server.pem -c ssl_key_file=/tmp/server.pem"
)
"""The server wants a key that only it can read."""


def test_postgres_needs_checksums_synchronous_commits_and_tls(project):
    """test_live.py has the changed write without TLS."""
    suite = Suite(project, "postgres", (" --data-checksums", ""))
    project.edit("synchronous_commit: default", "synchronous_commit: off")
    output = suite.expect(
        {
            ROT: "failed",
            POWER: "failed .* acknowledged writes? (is|are) missing on",
        }
    )
    assert "--data-checksums" in remedies_in(output)
    assert "leave `synchronous_commit` on" in remedies_in(output)

    suite.change(
        ("initdb", "initdb --data-checksums"), MOUNT_CERTIFICATES, ("exec postgres", START_WITH_TLS)
    )
    project.edit("synchronous_commit: off", "synchronous_commit: default")
    suite.expect({ROT: "passed DETECTED", POWER: "passed", WRITE: "passed"})


def test_patroni_needs_a_synchronous_standby(project):
    """test_live.py has the failover without one. Its etcd gets one test, after those of the data."""
    suite = Suite(project, "patroni", ("synchronous_mode: false", "synchronous_mode: true"))
    assert project.tests.read_text().count('"etcd"') == 1
    # After the kill, Patroni takes some seconds to choose a synchronous standby again.
    suite.expect({KILL: "passed", FAILOVER: "passed", COORDINATOR: "passed"})
