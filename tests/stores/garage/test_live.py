"""The two commands on Garage. Its compose file is that of examples/garage."""

import re
from functools import partial

from drafting import KILL, REBOOT, WHOLE_DOWN, draft_suite

from .._live.run import AS_WITNESSED, LIVE, PASSES, run_live
from .._live.s3 import read_objects
from .._live.witness import Witness

pytestmark = LIVE


def test_three_replicas(project):
    """By default, it does not sync. The witness says whether objects are gone or unreadable.

    Its service `admin` is a caller, so the draft has the tests of a whole application.
    """
    draft_suite(project, "garage", is_running=False)
    project.edit("copy: true", "copy: true\n  up_at_boot: true")
    text = project.compose_file.read_text()
    key, secret = (re.search(rf"&{name} (\w+)", text)[1] for name in ("key", "secret"))
    read = partial(read_objects, port=80, key=key, secret=secret, region="garage")

    expected = {KILL: PASSES, WHOLE_DOWN: PASSES, REBOOT: AS_WITNESSED}
    run_live(project, "garage", Witness(read, ["lb"]), expected)
