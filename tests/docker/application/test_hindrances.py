"""What the engine and the gate show about a new container that does not come up."""

import pytest
from small_applications import HELLO, POLICY, WEB, python

from straybit import DownAndUp, InvalidTrial, TrialFailed
from straybit.chaos.history.hindrances import Hindrance, HindranceKind

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

SOURCE = """
import contextlib, os, signal, socket
def call(host):
    with contextlib.suppress(OSError):
        return socket.gethostbyname(host)
call("telemetry.test")
if os.path.exists("/data/ran"):
    {second_start}
open("/data/ran", "w").close()
"""


def trial_of(start, second_start):
    """Return `down` and `up` of a service whose telemetry is blocked from its first start on."""
    source = SOURCE.format(second_start=second_start) + HELLO
    services = {"web": python(source, volumes=["data:/data"], **POLICY)}
    cluster = start(services, {"callers": {"web": WEB}}, volumes=["data"], budget_s=4)
    return cluster.trial(DownAndUp())


def test_a_blocked_download_leaves_no_verdict(start):
    """The service keeps a processor busy between its attempts, which shows as work."""
    trial = trial_of(start, "while not call('packages.test'): sum(range(10**7))")

    with pytest.raises(InvalidTrial, match=r"calls of web to packages\.test\. .*`may_call`"):
        trial.play(watch_s=0.5)

    assert trial.history.hindrances == (
        Hindrance("web", HindranceKind.NEW_BLOCKED_CALL, "web", ("packages.test",)),
        Hindrance("web", HindranceKind.STARTING),
    )


def test_a_service_that_hangs_fails_in_spite_of_its_blocked_telemetry(start):
    """It has worked without that host before, and it is not at work on its start."""
    trial = trial_of(start, "signal.pause()")

    with pytest.raises(TrialFailed, match="web does not listen"):
        trial.play(watch_s=0.5)

    assert trial.history.hindrances == (
        Hindrance("web", HindranceKind.OLD_BLOCKED_CALL, "web", ("telemetry.test",)),
    )
