"""What the engine and the gate show about a new container that does not come up."""

import pytest
from small_applications import HELLO, POLICY, WEB, python

from straybit import DownAndUp, InvalidTrial
from straybit.chaos.history.hindrances import Hindrance, HindranceKind

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

INSTALLS = f"""
import contextlib, os, socket
def call(host):
    with contextlib.suppress(OSError):
        return socket.gethostbyname(host)
call("telemetry.test")
if os.path.exists("/data/ran"):
    while not call("packages.test"):
        sum(range(10**7))
open("/data/ran", "w").close()
{HELLO}"""
"""Its second container needs a download, and keeps a processor busy between the attempts."""


def test_a_blocked_download_leaves_no_verdict(start):
    """The first container has worked in spite of its blocked telemetry, so that is no excuse."""
    services = {"web": python(INSTALLS, volumes=["data:/data"], **POLICY)}
    cluster = start(services, {"callers": {"web": WEB}}, volumes=["data"], budget_s=4)
    trial = cluster.trial(DownAndUp())

    with pytest.raises(InvalidTrial, match=r"calls of web to packages\.test\. .*`may_call`"):
        trial.play(watch_s=0.5)

    assert trial.history.hindrances == (
        Hindrance("web", HindranceKind.NEW_BLOCKED_CALL, "web", ("packages.test",)),
        Hindrance("web", HindranceKind.STARTING),
    )
