"""A process from which test processes are forked.

Each of them starts pytest anew, and then repeats tests.
Theory of operation.
Pytest's process is copied before it loads the first conftest.py, and the copy waits.
Each test process is forked from the copy, and loads the tests again.
So it has its own connections, threads and event
loops: what it does to them affects neither pytest's own process nor the next test process.

`start` returns in several processes, like `os.fork`:
in pytest's own process, and again in each test process.
"""

from __future__ import annotations

import gc
import os
import signal
import socket
import struct
import warnings
from collections.abc import Callable
from contextlib import suppress
from multiprocessing.connection import Connection

_PID = struct.Struct("q")


class PytestForkServer:
    """The waiting copy, as seen by pytest's own process. It has one test process at a time."""

    def __init__(self, control: socket.socket, pid: int) -> None:
        self._control = control
        self._pid = pid

    def fork(self) -> tuple[Connection, int]:
        """Start a test process; return the connection to it, and its pid.

        Raises OSError if the copy has ended.
        """
        ours, theirs = pipe()
        socket.send_fds(self._control, [b"+"], [theirs.fileno()])
        theirs.close()
        return ours, self._answer()

    def wait(self) -> None:
        """Wait until the test process has ended. Until then, no other process gets its pid."""
        self._control.sendall(b"-")
        self._answer()

    def _answer(self) -> int:
        answer = self._control.recv(_PID.size, socket.MSG_WAITALL)
        if len(answer) < _PID.size:
            raise ConnectionResetError("the copy of pytest's process has ended")
        pid: int = _PID.unpack(answer)[0]
        return pid

    def close(self) -> None:
        """End the copy. Its test process has to be gone."""
        with suppress(OSError):
            self._control.shutdown(
                socket.SHUT_RDWR
            )  # `close` is not enough if a test left processes behind
        self._control.close()
        with suppress(ChildProcessError):
            os.waitpid(self._pid, 0)


def pipe() -> tuple[Connection, Connection]:
    """Return both ends of a connection between processes.

    Unlike that of `multiprocessing`, it also works in gevent.
    """
    ends = socket.socketpair()
    for end in ends:
        os.set_blocking(end.fileno(), True)
    one, other = (Connection(end.detach()) for end in ends)
    return one, other


def fork() -> int:
    """Call `os.fork` without its warning about threads,
    which xdist's workers and some tests have.
    """
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        return os.fork()


def start(enter: Callable[[], None]) -> PytestForkServer | Connection:
    """Copy this process, and call `enter` in the copy.

    Return the server here, and in each test process a connection to this one.
    """
    ours, theirs = socket.socketpair()
    pid = fork()
    if pid:
        theirs.close()
        return PytestForkServer(ours, pid)
    ours.close()
    os.setsid()  # Ctrl-C is for pytest's own process
    enter()
    gc.freeze()  # otherwise each test process would scan, and so copy, all objects that it inherits
    return _serve(theirs)


def _serve(control: socket.socket) -> Connection:
    """Fork a test process for each request, and return only there.

    Exit together with pytest's own process.
    """
    with suppress(OSError):
        while True:
            data, descriptors, _, _ = socket.recv_fds(control, 1, 1)
            if not data:
                break
            pid = os.fork()
            if not pid:
                control.close()
                os.setsid()
                return Connection(descriptors[0])
            os.close(descriptors[0])
            control.sendall(_PID.pack(pid))
            if not control.recv(1):
                os.killpg(
                    pid, signal.SIGKILL
                )  # pytest's own process was killed, and a test may wait for ever
                break
            os.waitpid(pid, 0)
            control.sendall(_PID.pack(pid))
    os._exit(0)
