"""The two commands on MinIO."""

from drafting import DOWN, KILL, POWER, draft_suite

from .._live.run import AS_WITNESSED, LIVE, PASSES, run_live
from .._live.witness import Witness
from .witness import read

pytestmark = LIVE


def test_four_servers(project):
    """A power failure may undo the last renames."""
    draft_suite(project, "minio", is_running=False)

    run_live(
        project,
        "minio",
        Witness(read, ["nginx"]),
        {KILL: PASSES, DOWN: PASSES, POWER: AS_WITNESSED},
    )
