"""Run a command so that it does not outlive straybit, even if straybit is killed.

The command gets a session of its own. A shell, the guard, waits for EOF on a pipe.
The kernel closes that pipe no matter how straybit exits,
and the guard then runs this file as a script, which kills the command's processes.

To start quickly, the script imports nothing from straybit.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import IO

import psutil

_GUARD = 'read -r leader; [ -z "$leader" ] || exec "$@" "$leader"'
"""Starting Python only when it is needed saves as much time as a short test takes."""


@contextmanager
def guarded_process(
    command: Sequence[str], environment: Mapping[str, str], *, stdout: IO[bytes], stderr: IO[bytes]
) -> Iterator[subprocess.Popen[bytes]]:
    """Start a command, and kill it with its children when the block ends or straybit exits."""
    with subprocess.Popen(
        ["/bin/sh", "-c", _GUARD, "guard", sys.executable, "-P", __file__],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        bufsize=0,
        start_new_session=True,  # signals for straybit's process group must not reach the guard
    ) as guard:
        assert guard.stdin is not None
        process = subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            start_new_session=True,
        )
        try:
            guard.stdin.write(b"%d" % process.pid)
            yield process
        finally:
            kill_session(process.pid)
            guard.kill()
            _reap(process)


def _reap(process: subprocess.Popen[bytes]) -> None:
    """Wait for a killed process.

    Ctrl-C during `Popen.wait(timeout)` can leave Popen's lock held. Another `wait` then hangs.
    """
    if process.returncode is None:
        with suppress(ChildProcessError):  # the interrupted wait has got its status
            _, status = os.waitpid(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)


def kill_session(leader: int) -> None:
    """Kill the process group of a session's leader.

    Also kill the session's other groups, such as one that `timeout` has made,
    and all descendants of its processes.
    """
    members = _session_and_descendants(leader)
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(leader, signal.SIGKILL)
    for pid in members:
        with suppress(ProcessLookupError, PermissionError):
            os.kill(pid, signal.SIGKILL)


def _session_and_descendants(leader: int) -> set[int]:
    members: set[int] = set()
    for pid in psutil.pids():
        with suppress(OSError, psutil.Error):  # the process has just exited
            if pid not in members and os.getsid(pid) == leader:
                members.add(pid)
                members.update(child.pid for child in psutil.Process(pid).children(recursive=True))
    return members


if __name__ == "__main__":
    kill_session(int(sys.argv[1]))
