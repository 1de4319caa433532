"""A process from which test processes are forked.

pytest's process is copied before it loads the first conftest.py, and the copy waits. Each test
process is forked from the copy, loads the tests again, and repeats them. So it has its own
connections, threads and event loops, and affects neither pytest's process nor the next test
process.

Like `os.fork`, `start` returns more than once: in pytest's process, and in each test process.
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
"""The fork server's answer to each request."""

_FORK = b"+"
_WAIT = b"-"


class PytestForkServer:
    """Client of the fork server, used by pytest's own process. Runs one test process at a time."""

    def __init__(self, control: socket.socket, pid: int) -> None:
        self._control = control
        self._pid = pid

    def fork(self) -> tuple[Connection, int]:
        """Start a test process; return the connection to it, and its pid.

        Raises OSError if the fork server has exited.
        """
        ours, theirs = pipe()
        with theirs:  # macOS may discard a descriptor that is closed before it has been received
            socket.send_fds(self._control, [_FORK], [theirs.fileno()])
            return ours, self._receive_pid()

    def wait(self) -> None:
        """Wait until the test process has exited. Until then, its pid cannot be reused."""
        self._control.sendall(_WAIT)
        self._receive_pid()

    def _receive_pid(self) -> int:
        answer = self._control.recv(_PID.size, socket.MSG_WAITALL)
        if len(answer) < _PID.size:
            raise ConnectionResetError("the process that starts test processes has exited")
        pid: int = _PID.unpack(answer)[0]
        return pid

    def close(self) -> None:
        """Stop the fork server. Its test process must have exited."""
        with suppress(OSError):
            # `close` is not enough if a test left processes behind that inherited the socket.
            self._control.shutdown(socket.SHUT_RDWR)
        self._control.close()
        with suppress(ChildProcessError):
            os.waitpid(self._pid, 0)


def pipe() -> tuple[Connection, Connection]:
    """Return both ends of a connection between processes.

    Unlike `multiprocessing.Pipe`, this also works under gevent.
    """
    ends = socket.socketpair()
    for end in ends:
        os.set_blocking(end.fileno(), True)
    first, second = (Connection(end.detach()) for end in ends)
    return first, second


def fork() -> int:
    """Call `os.fork` without its warning about threads, which xdist's workers have."""
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        return os.fork()


def start(enter: Callable[[], None]) -> PytestForkServer | Connection:
    """Fork the server, and call `enter` in the server's process.

    In the calling process, return the server.
    In each test process, return a connection to the calling process.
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
    """Fork a test process for each request, and return only in that test process.

    Exit together with pytest's own process.
    """
    with suppress(OSError):
        while True:
            request, descriptors, _, _ = socket.recv_fds(control, len(_FORK), maxfds=1)
            if not request:
                break
            pid = os.fork()
            if not pid:
                control.close()
                os.setsid()
                return Connection(descriptors[0])
            os.close(descriptors[0])
            control.sendall(_PID.pack(pid))
            if not control.recv(len(_WAIT)):
                # pytest's own process was killed, and the test might wait forever.
                os.killpg(pid, signal.SIGKILL)
                break
            os.waitpid(pid, 0)
            control.sendall(_PID.pack(pid))
    os._exit(0)
