"""The two commands on Consul."""

from drafting import DOWN, KILL, WRITE, draft_suite

from .._live.run import LIVE, PASSES, STORES_WRONG_DATA, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_three_servers(project):
    """Nothing checks a write between two servers."""
    witness = Witness(read, ["server-1", "server-2", "server-3"])
    draft_suite(project, "consul", is_running=False)
    slow_down(project)

    run_live(project, "consul", witness, {KILL: PASSES, DOWN: PASSES, WRITE: STORES_WRONG_DATA})
