"""The two commands on NATS."""

from drafting import DOWN, KILL, POWER, draft_suite

from .._live.run import LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_three_servers(project):
    """By default, a server syncs only every two minutes."""
    witness = Witness(read, ["nats-1", "nats-2", "nats-3"])
    draft_suite(project, "nats", is_running=False)
    slow_down(project)

    output = run_live(project, "nats", witness, {KILL: PASSES, DOWN: PASSES, POWER: LOSES_WRITES})

    assert "sync_interval: always" in output
