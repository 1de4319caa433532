"""Each remedy that a failure of MySQL or MariaDB names turns its drafted test green."""

import re

import pytest
from drafted_suite import Suite, remedies_in
from drafting import POWER, WRITE

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_mysql_needs_tls_between_its_nodes(project):
    """The server must accept the first option that the remedy names."""
    suite = Suite(project, "mysql", ("SOURCE_HOST", "SOURCE_SSL=0, SOURCE_HOST"))
    output = expect_failures(
        project,
        "mysql/no-tls",
        {WRITE: "failed .* acknowledged writes? (is|are) missing on replica"},
    )

    option = re.search(r"`(\w+=1)`", remedies_in(output))[1]
    suite.change(("SOURCE_SSL=0", option))
    suite.expect({WRITE: "passed"})


def test_mariadb_needs_to_sync_its_binary_log(project):
    """test_live.py has the power failure without that. Its replica has `MASTER_SSL=1` by default."""
    suite = Suite(project, "mariadb", ("--log-bin", "--log-bin --sync-binlog=1"))
    suite.expect({POWER: "passed", WRITE: "passed"})
