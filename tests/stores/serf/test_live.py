"""The two commands on Serf, which stores nothing but its members."""

import json

from drafting import KILL, draft_suite

from .._live.run import AS_WITNESSED, LIVE, PASSES, run_live
from .._live.witness import Witness

pytestmark = LIVE

AGENTS = ["agent-1", "agent-2", "agent-3"]
STATE = "test_a_changed_state_is_rejected"
STATE_TEST = """

def test_a_changed_state_is_rejected(cluster):
    from straybit import Provoke, Toxic

    flip = Toxic("bitflip", "serf:serf..7946", message="push_pull", path="compressed/agent-2.name")
    with cluster.trial(flip, Provoke("restart", "agent-2")) as trial:
        trial.watch(3)
"""


def read(node):
    members = json.loads(node.run("serf", "members", "-format=json"))["members"]
    return {"members": " ".join(sorted(member["name"] for member in members)).encode()}


def test_three_agents(project):
    """The exchange of the whole state has no CRC, so a flip can add a member that does not exist.

    It is compressed, so the flip may also turn the name into that of another member.
    """
    witness = Witness(read, AGENTS, state={"members": " ".join(AGENTS).encode()})
    draft_suite(project, "serf", is_running=False)
    project.tests.write_text(project.tests.read_text() + STATE_TEST)

    run_live(project, "serf", witness, {KILL: PASSES, STATE: AS_WITNESSED})
