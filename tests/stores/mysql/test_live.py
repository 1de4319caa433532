"""The two commands on MySQL and MariaDB."""

import os

from drafting import DOWN, FAILOVER, KILL, POWER, draft_suite

from .._live.run import LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import reader

pytestmark = LIVE


def test_mysql(project, plain_install, monkeypatch):
    """Each start empties its cache of logins. It syncs both of its logs by default."""
    monkeypatch.setenv("PATH", str(plain_install), prepend=os.pathsep)
    witness = Witness(reader("mysql"), ["source", "replica"])
    draft_suite(project, "mysql", is_running=False)
    slow_down(project)

    run_live(project, "mysql/mysql", witness, {KILL: PASSES, DOWN: PASSES, POWER: PASSES})


def test_replica(project):
    """MariaDB does not sync its binary log by default, so a power failure loses writes."""
    witness = Witness(reader("mariadb"), ["source", "replica"])
    draft_suite(project, "mariadb", is_running=False)
    slow_down(project)

    output = run_live(
        project, "mysql/replica", witness, {KILL: PASSES, DOWN: PASSES, POWER: LOSES_WRITES}
    )

    assert "sync_binlog=1" in output


def test_galera(project):
    """A node that is cut off acknowledges no write, so a failover loses none."""
    witness = Witness(reader("mariadb"), ["galera-1", "galera-2", "galera-3"])
    draft_suite(project, "galera", is_running=False)
    slow_down(project)

    run_live(project, "mysql/galera", witness, {KILL: PASSES, DOWN: PASSES, FAILOVER: PASSES})
