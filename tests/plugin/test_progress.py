"""What a running test shows, in a terminal and in a log."""

import os
import pty
import subprocess
import sys
from contextlib import suppress

import pytest

SUITE = """
import pytest
from straybit import Kill
from straybit.pytest_plugin import ticker
from straybit.waiting import waiting_for
from straybit_nodes.topology import Topology

ticker.PLAIN_INTERVAL_S = 0

@pytest.mark.parametrize("straybit_target", [Topology.gossip_only(2)])
def test_slow(cluster):
    with cluster.trial(Kill("gossip-1")), waiting_for("Zq81xw77Kp", 900), open("seen") as fifo:
        if fifo.read() == "interrupt":
            raise KeyboardInterrupt
"""
ERASE = "\x1b[J"


def run_in_terminal(folder, *options, ci="", answer=""):
    """The test waits until its status was seen."""
    (folder / "test_a.py").write_text(SUITE)
    os.mkfifo(folder / "seen")
    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "pytest", "--straybit-backend=sim", "--color=no", *options]
    env = {**os.environ, "CI": ci, "TERM": "xterm", "DB_PASSWORD": "Zq81xw77Kp"}
    env["PYTEST_ADDOPTS"] = ""
    shown = b""
    with subprocess.Popen(command, cwd=folder, env=env, stdout=theirs, stderr=theirs):
        os.close(theirs)
        while b"of at most 900 s" not in shown:
            shown += os.read(ours, 4096)
        (folder / "seen").write_text(answer)
        with suppress(OSError):  # how Linux reports the end
            while data := os.read(ours, 4096):
                shown += data
    os.close(ours)
    return shown.decode()


@pytest.mark.parametrize(
    ("option", "ci", "is_live"),
    [("-q", "", True), ("-v", "true", False), ("-s", "", False), ("-n1", "", False)],
)
def test_a_wait_is_shown_with_its_fault_and_limit(tmp_path, option, ci, is_live):
    """Secrets are masked. Only a terminal that has no other output gets a live line."""
    shown = run_in_terminal(tmp_path, option, ci=ci)
    assert "(kill of gossip-1)" in shown
    assert "Zq81xw77Kp" not in shown
    assert (ERASE in shown) == is_live
    assert "1 passed" in shown


def test_an_interrupt_erases_the_status(tmp_path):
    """That happens after the cursor has last gone back."""
    shown = run_in_terminal(tmp_path, answer="interrupt")
    assert shown.rpartition("\x1b8")[2].startswith(ERASE)
