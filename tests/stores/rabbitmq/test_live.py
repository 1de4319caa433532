"""The two commands on RabbitMQ."""

from drafting import KILL, WRITE, draft_suite

from .._live.run import LIVE, PASSES, Expected, run_live, slow_down
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_quorum_queue(project):
    """Nothing checks a message between two nodes. A restarted node forgets the consumed ones."""
    witness = Witness(read, ["rabbit-1", "rabbit-2", "rabbit-3"], copies=2)
    draft_suite(project, "rabbitmq", is_running=False)
    slow_down(project)

    expected = {KILL: PASSES, WRITE: Expected("failed", ".* that nobody sent")}
    run_live(project, "rabbitmq", witness, expected)
