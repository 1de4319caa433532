"""Nothing of ours is left, however a run ends:
no process, no socket, no temporary file, no data in memory.
"""

import json
import os
import signal
import subprocess
import sys

import psutil
import pytest
from ports import all_listening, listening

from straybit.backends.folders import DATA_VARIABLE

pytestmark = pytest.mark.slow

HARNESS = """
import json, sys, threading
from straybit.targets.reference.on_processes import ProcessBackend
from straybit.targets.reference.probe import wait_steady
from straybit_nodes.topology import Topology

with ProcessBackend() as backend, backend.start(Topology.sized((3, 1), (3, 1))) as cluster:
    wait_steady(cluster, budget_s=20, probes=1)
    names = [*(s.name for s in cluster.topology.services()), "proxy"]
    print(json.dumps({name: cluster.pid(name) for name in names}), flush=True)
    ending = sys.stdin.readline().strip()
    if ending == "fail":
        raise RuntimeError("a run that fails")
    while ending == "wait":  # Python would miss a signal that comes just before an endless wait
        threading.Event().wait(0.1)
"""


def run(tmp_path, ending, act=lambda harness: None):
    """Run a harness with a cluster, end it in the given way,
    and return its processes, listening sockets and errors.
    """
    folders = {"TMPDIR": tmp_path / "tmp", DATA_VARIABLE: tmp_path / "data"}
    for folder in folders.values():
        folder.mkdir()
    environment = {**os.environ, **{name: str(folder) for name, folder in folders.items()}}
    with subprocess.Popen(
        [sys.executable, "-c", HARNESS],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environment,
        start_new_session=True,
    ) as harness:
        said = harness.stdout.readline()
        assert said, harness.stderr.read()
        pids = json.loads(said)
        fork_server = psutil.Process(pids["proxy"]).parent()
        processes = [fork_server, *(psutil.Process(pid) for pid in pids.values())]
        sockets = listening(process.pid for process in processes)
        assert len(sockets) > 20
        assert all(any(folder.iterdir()) for folder in folders.values())
        harness.stdin.write(ending + "\n")
        harness.stdin.flush()
        act(harness)
        harness.wait(20)
        return processes, sockets, harness.stderr.read()


def left(processes):
    _, alive = psutil.wait_procs(processes, timeout=5)
    return alive


@pytest.mark.parametrize(
    ("ending", "act", "said"),
    [
        pytest.param("end", lambda harness: None, "", marks=pytest.mark.proof),
        pytest.param("fail", lambda harness: None, "a run that fails", marks=pytest.mark.proof),
        ("wait", lambda harness: os.killpg(harness.pid, signal.SIGINT), "KeyboardInterrupt"),
        ("wait", lambda harness: harness.kill(), ""),
    ],
    ids=["green", "failed", "ctrl-c", "sigkill"],
)
def test_nothing_is_left(tmp_path, until, ending, act, said):
    """After a green run, a failed one, Ctrl-C and SIGKILL no process,
    port, temporary file or data is left.
    """
    processes, sockets, errors = run(tmp_path, ending, act)
    assert len(processes) == 16
    assert left(processes) == []
    assert said in errors
    assert sockets & all_listening() == set()
    for folder in ("tmp", "data"):
        assert until(lambda folder=folder: not any((tmp_path / folder).iterdir()))
