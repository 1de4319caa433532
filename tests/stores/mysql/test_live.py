"""The two commands on MariaDB."""

from drafting import FAILOVER, KILL, WRITE, draft_suite

from .._live.run import LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_replica(project):
    """A replica rejects a changed write, and stops following."""
    witness = Witness(read, ["source", "replica"])
    draft_suite(project, "mariadb", is_running=False)
    slow_down(project)

    run_live(project, "mysql/replica", witness, {KILL: PASSES, WRITE: LOSES_WRITES})


def test_galera(project):
    """A node that is cut off acknowledges no write, so a failover loses none."""
    witness = Witness(read, ["galera-1", "galera-2", "galera-3"])
    draft_suite(project, "galera", is_running=False)
    slow_down(project)

    run_live(project, "mysql/galera", witness, {KILL: PASSES, FAILOVER: PASSES})
