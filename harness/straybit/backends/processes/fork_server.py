"""The fork server's client, which reserves ports, and starts, signals and monitors services."""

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
from straybit.backends.processes.fork_loop import GRACE_S, READY_ID, Call, Exited, ForkReply

START_TIMEOUT_S = 60.0
"""Time limit for a new interpreter to import everything from a cold disk."""
CALL_TIMEOUT_S = 10.0
EXIT_TIMEOUT_S = 5.0
"""Time limit for the fork server to stop its children and exit."""

_LOG = logging.getLogger(__name__)
_MESSAGE_DECODER = msgspec.json.Decoder(ForkReply | Exited)
_SERVER_EXITED = ForkReply(-1, error="the fork server has exited")
"""Sentinel queued when the server exits. It is requeued so that later calls fail too."""


class ForkServerError(BackendError):
    """The fork server has exited or refused a call; the message says why."""


class ForkServer:
    """A process that preloads the modules in `programs`, then forks child processes on request.

    Thread-safe.
    On shutdown, the server sends its children SIGTERM, then SIGKILL after `grace_s` seconds.
    """

    def __init__(self, programs: Sequence[str] = (), *, grace_s: float = GRACE_S) -> None:
        self._ids = itertools.count(1)
        self._call_lock = threading.Lock()
        self._replies: SimpleQueue[ForkReply] = SimpleQueue()
        self._exit_callbacks: dict[int, Callable[[Exited], None]] = {}
        self._socket, server_socket = socket.socketpair()
        with server_socket:
            arguments = [str(server_socket.fileno()), str(os.getpid()), str(grace_s), *programs]
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", "straybit.backends.processes.fork_loop", *arguments],
                pass_fds=[server_socket.fileno()],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                start_new_session=True,
            )
        self.pid = self._process.pid
        self._reader = threading.Thread(
            target=self._read_messages, name="straybit-fork-server", daemon=True
        )
        self._reader.start()
        with clean_up_on_error(self.close):
            try:
                self._wait_for_reply(READY_ID, START_TIMEOUT_S)
            except ForkServerError as error:
                raise ForkServerError(f"the fork server did not start: {error}") from None

    @property
    def alive(self) -> bool:
        """Whether the fork server is running. When it exits, so does every child."""
        return self._reader.is_alive() and self._process.poll() is None

    def reserve(self, count: int) -> list[int]:
        """Reserve `count` free ports of 127.0.0.1 for services that bind with SO_REUSEADDR.

        Raises ForkServerError.
        """
        return list(self._call("reserve", count))

    def release(self, ports: Sequence[int], folders: Sequence[Path] = ()) -> None:
        """Release reserved ports, and undo `register_cleanup` for these folders."""
        self._call("release", ports, [str(folder) for folder in folders])

    def fork(
        self,
        target: str,
        *args: object,
        errors: Path,
        on_exit: Callable[[Exited], None] = lambda _: None,
    ) -> int:
        """Run `target` (`module:function`) in a child, and return its process id.

        `args` must be representable in JSON.
        The child's standard output and error go to the file `errors`.
        `on_exit` is called on another thread, possibly before this method returns.
        Raises ForkServerError.
        """
        id = next(self._ids)
        self._exit_callbacks[id] = on_exit
        return int(self._call("fork", id, target, msgspec.to_builtins(args), str(errors)))

    def signal(self, pid: int, number: signal.Signals) -> None:
        """Send a signal to a child. Raises ForkServerError if the child has exited."""
        self._call("signal", pid, number)

    def register_cleanup(self, folder: Path) -> None:
        """Remove `folder` if the harness dies without cleaning up."""
        self._call("register_cleanup", str(folder))

    def close(self) -> None:
        """Stop the fork server and every child; safe to call twice."""
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)
        try:
            self._process.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._reader.join(EXIT_TIMEOUT_S)
        self._socket.close()

    def _call(self, method: str, *args: object) -> Any:  # noqa: ANN401 - the plain data that the method returns
        with self._call_lock:
            call = Call(next(self._ids), method, list(args))
            try:
                self._socket.sendall(msgspec.json.encode(call) + b"\n")
            except OSError as error:
                raise ForkServerError(f"the fork server is gone: {error}") from None
            return self._wait_for_reply(call.id, CALL_TIMEOUT_S)

    def _wait_for_reply(self, id: int, timeout_s: float) -> Any:  # noqa: ANN401 - as above
        """Return the result of a call.

        Skip replies to earlier calls, which were interrupted or timed out.
        """
        try:
            reply = self._replies.get(timeout=timeout_s)
            while reply.id not in (id, _SERVER_EXITED.id):
                reply = self._replies.get(timeout=timeout_s)
        except Empty:
            raise ForkServerError(
                f"the fork server did not answer within {timeout_s:g} s"
            ) from None
        if reply is _SERVER_EXITED:
            self._replies.put(reply)
        if reply.error:
            raise ForkServerError(reply.error)
        return reply.result

    def _read_messages(self) -> None:
        with (
            contextlib.suppress(OSError, msgspec.DecodeError),
            self._socket.makefile("rb") as lines,
        ):
            for line in lines:
                message = _MESSAGE_DECODER.decode(line)
                if isinstance(message, ForkReply):
                    self._replies.put(message)
                else:
                    self._report_exit(message)
        self._replies.put(_SERVER_EXITED)
        # The children die with the fork server, which can no longer report their exits.
        for id in list(self._exit_callbacks):
            self._report_exit(Exited(id, -signal.SIGKILL, time.monotonic()))

    def _report_exit(self, exit: Exited) -> None:
        try:
            callback = self._exit_callbacks.pop(exit.id)
            callback(exit)
        except Exception:  # must not stop this thread, which receives every reply
            _LOG.exception("a listener failed to handle the exit of a process")


class LazyForkServer:
    """A fork server for `programs` that starts on first use, and again after it has exited.

    Thread-safe.
    """

    def __init__(self, programs: Sequence[str]) -> None:
        self._programs = programs
        self._lock = threading.RLock()
        self._server: ForkServer | None = None

    def get(self) -> ForkServer:
        """Return the running fork server. Raises ForkServerError if it does not start."""
        with self._lock:
            if self._server is None or not self._server.alive:
                self.close()
                self._server = ForkServer(self._programs)
            return self._server

    def close(self) -> None:
        """Stop the fork server and every child, if it was started."""
        with self._lock:
            if self._server is not None:
                self._server.close()
                self._server = None
