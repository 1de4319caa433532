"""Each remedy that a failure of PostgreSQL names turns its drafted test green."""

import pytest
from drafted_suite import Suite, remedies_in
from drafting import COORDINATOR, FAILOVER, KILL, POWER, ROT, WRITE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

NO_CHECKSUMS = ("{POSTGRES_USER", "{POSTGRES_INITDB_ARGS: --no-data-checksums, POSTGRES_USER")
MOUNT_CERTIFICATES = ('["primary:', '["./tls:/tls:ro", "primary:')
WITH_TLS = (
    "      echo 'host replication",
    """\
      for file in server.crt server.key; do install -m 600 /tls/server.pem $$PGDATA/$$file; done
      echo 'ssl = on' >>$$PGDATA/postgresql.conf
      echo 'host replication""",
)
"""The server wants a key that only it can read. The standby copies these files."""
ONLY_TLS = ("echo 'ssl", "sed -i 's/^host all/hostssl all/' $$PGDATA/pg_hba.conf; echo 'ssl")
"""Like Spilo, it then takes plain connections only from its loopback."""


def test_postgres_needs_checksums_synchronous_commits_and_tls(project):
    """test_live.py has the changed write without TLS."""
    suite = Suite(project, "postgres", NO_CHECKSUMS)
    project.edit("synchronous_commit: default", "synchronous_commit: off")
    output = suite.expect(
        {
            ROT: "failed",
            POWER: "failed .* acknowledged writes? (is|are) missing on",
        }
    )
    assert "--data-checksums" in remedies_in(output)
    assert "`data_checksums` is off" in output
    assert "leave `synchronous_commit` on" in remedies_in(output)

    suite.change(("--no-data-checksums", "--data-checksums"), MOUNT_CERTIFICATES, WITH_TLS)
    project.edit("synchronous_commit: off", "synchronous_commit: default")
    suite.expect({ROT: "passed DETECTED", POWER: "passed", WRITE: "passed"})


def test_init_prefers_tls_to_the_loopback(project):
    """No fault would hit a connection over the loopback."""
    Suite(project, "postgres", MOUNT_CERTIFICATES, WITH_TLS, ONLY_TLS)

    description = project.description.read_text()
    assert "host: localhost" not in description
    assert "tls: true" in description


def test_patroni_needs_a_synchronous_standby(project):
    """test_live.py has the failover without one. Its etcd gets one test, after those of the data."""
    suite = Suite(project, "patroni", ("synchronous_mode: false", "synchronous_mode: true"))
    assert project.tests.read_text().count('Kill("etcd")') == 1
    # After the kill, Patroni takes some seconds to choose a synchronous standby again.
    suite.expect({KILL: "passed", FAILOVER: "passed", COORDINATOR: "passed"})
