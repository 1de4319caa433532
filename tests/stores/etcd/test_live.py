"""The two commands on etcd."""

from drafting import DOWN, KILL, WRITE, draft_suite

from .._live.run import LIVE, PASSES, STORES_WRONG_DATA, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_three_members(project):
    """Nothing checks a write between two members."""
    witness = Witness(read, ["a", "b", "c"])
    draft_suite(project, "etcd", is_running=True)
    slow_down(project)

    run_live(project, "etcd", witness, {KILL: PASSES, DOWN: PASSES, WRITE: STORES_WRONG_DATA})
