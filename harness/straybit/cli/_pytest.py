"""Run pytest as a child process that does not outlive the command."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress

STOP_TIMEOUT_S = 15.0
"""How long an interrupted pytest may take to clean up before it is killed."""
_STDERR_FD = 2


def run_pytest(arguments: Sequence[str], *, to_stderr: bool) -> None:
    """Run pytest with the current interpreter, and wait for it to exit.

    If `to_stderr` is true, pytest's output goes to standard error.
    """
    # Start a new session, or Ctrl-C would reach pytest twice: from the terminal and from us.
    with subprocess.Popen(
        [sys.executable, "-m", "pytest", *arguments],
        stdin=subprocess.DEVNULL,
        stdout=_STDERR_FD if to_stderr else None,
        start_new_session=True,
    ) as process:
        try:
            process.wait()
        except BaseException:
            _stop(process)
            raise


def _stop(process: subprocess.Popen[bytes]) -> None:
    """Interrupt the process group as Ctrl-C would, and kill it after the grace period."""
    try:
        with suppress(ProcessLookupError, PermissionError, subprocess.TimeoutExpired):
            os.killpg(process.pid, signal.SIGINT)
            process.wait(STOP_TIMEOUT_S)
    finally:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
