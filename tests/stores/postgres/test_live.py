"""The two commands on PostgreSQL."""

from drafting import DOWN, FAILOVER, KILL, WRITE, draft_suite

from .._live.run import AS_WITNESSED, LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import reader

pytestmark = LIVE


def test_standby(project):
    """A standby rejects a changed write only after it has stored it, and then stops following."""
    witness = Witness(reader("shop"), ["primary", "standby"])
    draft_suite(project, "postgres", is_running=False)
    slow_down(project)

    run_live(
        project, "postgres/standby", witness, {KILL: PASSES, DOWN: PASSES, WRITE: LOSES_WRITES}
    )


def test_patroni(project):
    """A failover loses writes. So does a kill, if a standby takes over."""
    witness = Witness(reader("postgres"), ["pg-1", "pg-2", "pg-3"], store="postgres")
    draft_suite(project, "patroni", is_running=False)
    slow_down(project)

    expected = {DOWN: AS_WITNESSED, KILL: AS_WITNESSED, FAILOVER: LOSES_WRITES}
    output = run_live(project, "postgres/patroni", witness, expected)

    assert "synchronous_mode" in output
