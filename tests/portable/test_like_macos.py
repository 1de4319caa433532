"""The code that only macOS runs, with Linux's facilities hidden from straybit."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
pytestmark = [pytest.mark.slow, pytest.mark.timeout(330)]


def run_python(*arguments):
    """Return the output of a Python that may open 256 files, as in a terminal of macOS."""
    done = subprocess.run(
        ["sh", "-c", 'ulimit -S -n 256 && exec "$@"', "sh", sys.executable, *arguments],
        env={**os.environ, "PYTHONPATH": str(Path(__file__).with_name("like_macos"))},
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def run_pytest(folder, *arguments):
    options = ["-q", "-p", "no:cacheprovider", f"--basetemp={folder / 'temporary'}"]
    return run_python("-m", "pytest", *options, *arguments)


def test_straybit_sees_neither_epoll_nor_proc():
    """Otherwise the tests below would only repeat the paths for Linux."""
    script = (
        "from straybit.backends.processor_time import measure_time\n"
        "from straybit_faults.proxy.poller import make_poller\n"
        "spent = measure_time()\n"
        "print(type(make_poller()).__name__, spent.waited_s, any(spent.ours.values()))"
    )
    assert run_python("-c", script) == "SelectorPoller {} True\n"


@pytest.mark.alone
def test_a_chaos_test_passes_on_processes(tmp_path):
    """The nodes get their ports, and the flip has a receipt."""
    output = run_pytest(
        tmp_path,
        "examples/chaos/test_gossip.py::test_the_crc_rejects_a_flipped_bit",
        "--straybit-backend=process",
        "--straybit-slow-motion=auto",
        f"--straybit-report={tmp_path / 'report'}",
        f"--straybit-replay-file={tmp_path / 'replay.txt'}",
    )
    assert "1 passed" in output


def test_the_evidence_that_linux_takes_from_proc_is_found(tmp_path):
    """A receipt names its caller, a lost datagram is not delivered, and no child is left."""
    output = run_pytest(
        tmp_path,
        "tests/integration/backends/test_host.py"
        "::test_one_message_is_flipped_and_its_receipt_names_the_caller",
        "tests/integration/faults/test_datagrams.py::test_a_datagram_to_a_closed_port_is_not_delivered",
        "tests/integration/engine/experiment/test_process_guard.py",
    )
    assert "skipped" not in output


def test_a_suite_is_checked(tmp_path):
    """`--straybit-check` finds the server, forks its test processes, and gets its receipts."""
    test = "tests/plugin/test_check.py::test_a_suite_on_redis_is_checked_without_configuration"
    assert "1 passed" in run_pytest(tmp_path, test)
