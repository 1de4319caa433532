"""However a run ends, nothing of straybit is left, and the application answers."""

import os
import shlex
import signal
from contextlib import suppress

import psutil
import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

MOMENTS = {"attaching": 0, "first run": 1, "connections closed": 2, "baseline": 7, "flips": 13}
"""The number of the test's run that has just begun."""
IN_CI = {
    ("Ctrl-C", "first run"),
    ("SIGTERM to all", "connections closed"),
    ("kill -9", "attaching"),
    ("kill -9 of the hub", "baseline"),
    ("kill -9 of a sidecar", "flips"),
}


def interrupt(app, process, how):
    match how:
        case "Ctrl-C":
            process.send_signal(signal.SIGINT)
        case "SIGTERM to all":
            for pid in [
                process.pid,
                *(one.pid for one in psutil.Process(process.pid).children(True)),
            ]:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGTERM)
        case "kill -9":
            process.kill()
        case "kill -9 of the hub":
            app.docker("kill", min(app.proxies(), key=len))
        case "kill -9 of a sidecar":
            app.docker("kill", next(name for name in app.proxies() if "-store-" in name))


@pytest.mark.parametrize(
    ("how", "moment"),
    [
        pytest.param(how, moment, marks=() if (how, moment) in IN_CI else pytest.mark.proof)
        for how, _ in sorted(IN_CI)
        for moment in MOMENTS
    ],
)
def test_an_interrupted_run_leaves_the_application_as_it_was(app, until, how, moment):
    """The web service exits when it finds a connection closed, and has no restart policy."""
    app.web["environment"]["ON_CLOSE"] = "exit"
    app.services["store"]["tmpfs"] = ["/scratch"]
    app.up()
    app.shell("store", "echo kept > /scratch/file")
    app.shell("web", "echo kept > /file")
    ids, store = app.compose("ps", "--quiet"), app.starts()["store"]

    # The chosen run of the test waits until the interrupt has been sent.
    number = MOMENTS[moment]
    runs, sent = app.folder / "runs", app.folder / "sent"
    runs.touch()
    wait = f"[ $(wc -l <runs) -lt {number} ] || until [ -e sent ]; do sleep 0.02; done"
    test = f"echo >>runs; {wait}; {shlex.join(app.order)}"
    process = app.start_straybit("follow", "--follow=19.99", "--", "sh", "-c", test)
    running = ["ps", "--filter", f"label=straybit.run=straybit-{app.name}", "--format={{.Names}}"]
    until(lambda: len(runs.read_text()) >= number and "-store-" in app.docker(*running), 100)
    interrupt(app, process, how)
    sent.touch()
    _, errors = process.communicate(timeout=60)  # the guardian writes to the same pipe

    assert process.returncode not in (0, 1), errors
    assert "Traceback" not in errors
    assert (app.proxies(), app.rules("web"), app.rules("store")) == ([], [], [])
    assert until(app.answers, 5)
    assert (app.compose("ps", "--quiet"), app.starts()["store"]) == (ids, store)
    assert (app.shell("store", "cat /scratch/file"), app.shell("web", "cat /file")) == ("kept",) * 2
