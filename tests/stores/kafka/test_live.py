"""The two commands on Kafka."""

from drafting import DOWN, KILL, POWER, draft_suite

from .._live.run import LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_three_brokers(project):
    """By default, no broker syncs a message."""
    witness = Witness(read, ["a", "b", "c"])
    draft_suite(project, "kafka", is_running=False)
    slow_down(project)

    output = run_live(project, "kafka", witness, {KILL: PASSES, DOWN: PASSES, POWER: LOSES_WRITES})

    assert "flush.messages=1" in output
    assert "warnings summary" not in output  # of its client library
