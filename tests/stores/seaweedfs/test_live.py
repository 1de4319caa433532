"""The two commands on SeaweedFS."""

import re

from drafting import DOWN, KILL, POWER, draft_suite

from .._live.run import AS_WITNESSED, LIVE, PASSES, run_live
from .._live.s3 import read_objects
from .._live.witness import Witness

pytestmark = LIVE


def read(node):
    """Without logins, S3 lists no bucket, since none has an owner."""
    listing = node.run("sh", "-c", "echo fs.ls /buckets | weed shell -master=master:9333")
    buckets = re.findall(r"straybit-\w+", listing.decode())
    return read_objects(node, 8333, key="any", secret="any", buckets=buckets)


def test_two_copies(project):
    """By default, it does not sync. The witness says whether objects are gone or unreadable."""
    draft_suite(project, "seaweedfs", is_running=False)

    run_live(
        project,
        "seaweedfs",
        Witness(read, ["s3"]),
        {KILL: PASSES, DOWN: PASSES, POWER: AS_WITNESSED},
    )
