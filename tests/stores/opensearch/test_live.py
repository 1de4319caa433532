"""The two commands on OpenSearch."""

from drafting import DOWN, KILL, WRITE, draft_suite

from .._live.run import LIVE, PASSES, STORES_WRONG_DATA, run_live, slow_down
from .._live.witness import Witness
from ..elasticsearch.witness import reader

pytestmark = LIVE


def test_three_nodes(project):
    """Nothing checks a write between two nodes."""
    witness = Witness(reader(), ["search-1", "search-2", "search-3"])
    draft_suite(project, "opensearch", is_running=False)
    slow_down(project)

    run_live(project, "opensearch", witness, {KILL: PASSES, DOWN: PASSES, WRITE: STORES_WRONG_DATA})
