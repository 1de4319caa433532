"""The two commands on Serf, which stores nothing but its members."""

import json

from drafting import KILL, draft_suite

from .._live.run import LIVE, PASSES, Expected, run_live
from .._live.witness import Witness

pytestmark = LIVE

AGENTS = ["north", "south", "west"]
STATE = "test_a_changed_state_is_rejected"
STATE_TEST = """

def test_a_changed_state_is_rejected(cluster):
    from straybit import Provoke, Toxic

    flip = Toxic("bitflip", "south:north..7946", message="push_pull", path="compressed/south.name")
    with cluster.trial(flip, Provoke("restart", "south")) as trial:
        trial.watch(3)
"""


def read(node):
    members = json.loads(node.run("serf", "members", "-format=json"))["members"]
    return {"members": " ".join(sorted(member["name"] for member in members)).encode()}


def test_three_agents(project):
    """The exchange of the whole state has no CRC, so a flip adds a member that does not exist."""
    witness = Witness(read, AGENTS, state={"members": " ".join(AGENTS).encode()})
    draft_suite(project, "serf", is_running=False)
    project.tests.write_text(project.tests.read_text() + STATE_TEST)

    run_live(project, "serf", witness, {KILL: PASSES, STATE: Expected("failed", ".* holds ")})
