"""The harness's side of the fork server:
reserve ports, fork services, send signals, receive exits.
"""

from __future__ import annotations

import contextlib
import itertools
import logging
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any

import msgspec

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.processes.fork_loop import GRACE_S, Call, Exited, ForkReply

START_BUDGET_S = 60.0
"""Time limit for a new interpreter to import everything from a cold disk."""
ANSWER_BUDGET_S = 10.0
END_BUDGET_S = 5.0
"""Time limit for the fork server to stop its children,
which it kills after a grace period, and to exit.
"""

_LOG = logging.getLogger(__name__)
_MESSAGES = msgspec.json.Decoder(ForkReply | Exited)
_GONE = ForkReply(-1, error="the fork server has ended")
"""The last reply. Each thread that receives it puts it back for the next one."""


class ForkServerError(BackendError):
    """The fork server has ended or refused a call; the message says why."""


class ForkServer:
    """A process that imports the modules `programs` once and then forks others from them.

    Usable from any thread.
    When it ends, its children get `grace_s` from SIGTERM to SIGKILL.
    """

    def __init__(self, programs: Sequence[str] = (), *, grace_s: float = GRACE_S) -> None:
        self._ids = itertools.count(1)
        self._calling = threading.Lock()
        self._replies: SimpleQueue[ForkReply] = SimpleQueue()
        self._listeners: dict[int, Callable[[Exited], None]] = {}
        self._socket, theirs = socket.socketpair()
        with theirs:
            arguments = [str(theirs.fileno()), str(os.getpid()), str(grace_s), *programs]
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", "straybit.backends.processes.fork_loop", *arguments],
                pass_fds=[theirs.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                start_new_session=True,
            )
        self.pid = self._process.pid
        self._reader = threading.Thread(target=self._read, name="straybit-fork-server", daemon=True)
        self._reader.start()
        with clean_up_on_error(self.close):
            try:
                self._wait(0, START_BUDGET_S)
            except ForkServerError as error:
                raise ForkServerError(f"the fork server did not start: {error}") from None

    @property
    def alive(self) -> bool:
        """Whether the fork server is running. When it ends, so does every child."""
        return self._reader.is_alive() and self._process.poll() is None

    def reserve(self, count: int) -> list[int]:
        """Reserve `count` free ports of 127.0.0.1 for services that bind with SO_REUSEADDR.

        Raises ForkServerError.
        """
        return list(self._call("reserve", count))

    def release(self, ports: Sequence[int], folders: Sequence[Path] = ()) -> None:
        """Release reserved ports, and undo `tidy` for folders
        that the harness has removed or wants to keep.
        """
        self._call("release", ports, [str(folder) for folder in folders])

    def fork(
        self,
        target: str,
        *args: object,
        errors: Path,
        on_exit: Callable[[Exited], None] = lambda _: None,
    ) -> int:
        """Run `target` (`module:function`) with `args` (plain data) in a child,
        and return its process id.

        Its standard output and error go to the file `errors`.
        `on_exit` is called with its exit on a separate thread,
        which can happen before this method returns. Raises ForkServerError.
        """
        id = next(self._ids)
        self._listeners[id] = on_exit
        return int(self._call("fork", id, target, msgspec.to_builtins(args), str(errors)))

    def signal(self, pid: int, number: signal.Signals) -> None:
        """Send a signal to a child. Raises ForkServerError if the child has ended."""
        self._call("signal", pid, number)

    def tidy(self, folder: Path) -> None:
        """Remove `folder` if the harness dies without cleaning up."""
        self._call("tidy", str(folder))

    def close(self) -> None:
        """Stop the fork server and every child; safe to call twice."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)
        try:
            self._process.wait(END_BUDGET_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._reader.join(END_BUDGET_S)
        self._socket.close()

    def _call(self, method: str, *args: object) -> Any:  # noqa: ANN401 - the plain data that the method returns
        with self._calling:
            call = Call(next(self._ids), method, list(args))
            try:
                self._socket.sendall(msgspec.json.encode(call) + b"\n")
            except OSError as error:
                raise ForkServerError(f"the fork server is gone: {error}") from None
            return self._wait(call.id, ANSWER_BUDGET_S)

    def _wait(self, id: int, budget_s: float) -> Any:  # noqa: ANN401 - as above
        """Return the result of a call.

        Skip replies to earlier calls, which an interrupt or a timeout has ended.
        """
        try:
            while (reply := self._replies.get(timeout=budget_s)).id not in (id, _GONE.id):
                pass
        except Empty:
            raise ForkServerError(f"the fork server did not answer within {budget_s:g} s") from None
        if reply is _GONE:
            self._replies.put(reply)
        if reply.error:
            raise ForkServerError(reply.error)
        return reply.result

    def _read(self) -> None:
        with (
            contextlib.suppress(OSError, msgspec.DecodeError),
            self._socket.makefile("rb") as lines,
        ):
            for line in lines:
                message = _MESSAGES.decode(line)
                if isinstance(message, ForkReply):
                    self._replies.put(message)
                else:
                    self._report_exit(message)
        self._replies.put(_GONE)
        for id in list(
            self._listeners
        ):  # children end with the fork server, which cannot report that any more
            self._report_exit(Exited(id, -signal.SIGKILL, time.monotonic()))

    def _report_exit(self, exit: Exited) -> None:
        try:
            self._listeners.pop(exit.id)(exit)
        except (
            Exception
        ):  # an error in a listener must not end this thread, which receives every reply
            _LOG.exception("a listener failed to handle the exit of a process")


class LazyForkServer:
    """A fork server for `programs` that starts on first use, and again if it has ended.

    Usable from any thread.
    """

    def __init__(self, programs: Sequence[str]) -> None:
        self._programs = programs
        self._lock = threading.RLock()
        self._running: ForkServer | None = None

    def get(self) -> ForkServer:
        """Return the running fork server. Raises ForkServerError if it does not start."""
        with self._lock:
            if self._running is None or not self._running.alive:
                self.close()
                self._running = ForkServer(self._programs)
            return self._running

    def close(self) -> None:
        """Stop the fork server and every child, if it was started."""
        with self._lock:
            if self._running is not None:
                self._running.close()
                self._running = None
