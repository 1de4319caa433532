"""The fork server's own process, which forks every service and exits with the harness.

Theory of operation.
A new interpreter imports the programs once, so that each fork takes only milliseconds.
After that, it only answers calls from its end of a socket pair, with one JSON document per line.
It has no threads and no event loop, so a fork never copies a lock that is held.
File descriptors are kept as plain integers, not as file objects:
in a child, an inherited file object could close a descriptor that has been reused.

The fork server handles these events:

- The harness dies, even by SIGKILL. The socket then closes, or the parent's id changes.
  Every child gets SIGTERM and, after a grace period, SIGKILL. Temporary folders are removed.
- The fork server itself gets SIGKILL.
  On Linux, the kernel then kills the children (PR_SET_PDEATHSIG).
- Ctrl-C in the terminal. The fork server runs in a session of its own.
- A service starts other processes.
  Each service is a process group, which is killed when the service exits.
"""

from __future__ import annotations

import contextlib
import ctypes
import gc
import importlib
import os
import pkgutil
import select
import shutil
import signal
import sys
import time
import traceback
from pathlib import Path
from typing import Any, NoReturn

import msgspec

from straybit.backends.reserved_ports import ReservedPorts
from straybit_faults.descriptors import raise_descriptor_limit

GRACE_S = 1.0
"""Grace period between SIGTERM and SIGKILL when the harness has died."""
PARENT_CHECK_INTERVAL_S = 1.0
"""How often to check the parent's id, in case a fork of the harness keeps the socket open."""

READY_ID = 0
"""The id of the first reply, which reports whether the fork server has started."""

_PR_SET_PDEATHSIG = 1  # see prctl(2)


class Call(msgspec.Struct, frozen=True):
    """A request to call a method of `ForkLoop`, with arguments that JSON can represent.

    `id` identifies its reply, and the exit of a fork.
    """

    id: int
    method: str
    args: list[Any]


class ForkReply(msgspec.Struct, frozen=True, tag=True):
    """The result of a call, or why it failed.

    The first reply has the id `READY_ID`, and reports whether the fork server has started.
    """

    id: int
    result: Any = None
    error: str = ""


class Exited(msgspec.Struct, frozen=True, tag=True):
    """The exit of the child that the call `id` forked, at the monotonic time `at`.

    `status` is its exit code, or minus the number of the signal that killed it.
    """

    id: int
    status: int
    at: float


_CALL_DECODER = msgspec.json.Decoder(Call)


class ForkLoop:
    """The state of the fork server.

    `control` is its end of the socket pair, `parent` the harness's process id.
    """

    def __init__(self, control: int, parent: int) -> None:
        self.control = control
        self.parent = parent
        self.ports = ReservedPorts()
        self.children: dict[int, int] = {}  # the id of the call that forked each process
        self.folders: set[str] = set()
        self.buffer = b""
        # SIGCHLD writes to this pipe, which interrupts the wait in `run`.
        self.wakeup_read, wakeup_write = os.pipe()
        os.set_blocking(self.wakeup_read, False)
        os.set_blocking(wakeup_write, False)
        signal.set_wakeup_fd(wakeup_write, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)

    def run(self) -> None:
        """Answer calls until the harness has exited."""
        poll = select.poll()
        poll.register(self.control, select.POLLIN)
        poll.register(self.wakeup_read, select.POLLIN)
        while os.getppid() == self.parent:
            ready = {fd for fd, _ in poll.poll(PARENT_CHECK_INTERVAL_S * 1000)}
            if self.wakeup_read in ready:
                self._reap()
            if self.control in ready and not self._handle_calls():
                return

    def end(self, grace_s: float) -> None:
        """Stop every child and remove the temporary folders.

        SIGKILL follows `grace_s` seconds after SIGTERM.
        """
        for number in (signal.SIGCONT, signal.SIGTERM):
            for pid in self.children:
                os.kill(pid, number)
        deadline = time.monotonic() + grace_s
        while self.children and time.monotonic() < deadline:
            select.select([self.wakeup_read], [], [], max(0.0, deadline - time.monotonic()))
            self._reap()
        for pid in self.children:
            with contextlib.suppress(OSError):  # macOS refuses if the child has just exited
                os.killpg(pid, signal.SIGKILL)
        for pid in self.children:
            os.waitpid(pid, 0)
        for folder in self.folders:
            shutil.rmtree(folder, ignore_errors=True)

    # -- calls, by name ----------------------------------------------------------------------------

    def reserve(self, count: int) -> list[int]:
        """Reserve free ports of 127.0.0.1 until they are released, and return them."""
        return self.ports.reserve(count)

    def release(self, ports: list[int], folders: list[str]) -> None:
        """Release reserved ports, and undo `register_cleanup` for these folders."""
        self.folders.difference_update(folders)
        for port in ports:
            self.ports.release(port)

    def fork(self, id: int, target: str, args: list[Any], log: str) -> int:
        """Run `target` (`module:function`) with `args` in a child that writes to the file `log`.

        Return its pid.
        """
        log_fd = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        parent = os.getpid()
        try:
            pid = os.fork()
            if pid == 0:
                _run_child(target, args, log_fd, parent)
        finally:
            os.close(log_fd)
        # Parent and child both set the process group, because either may run first.
        with contextlib.suppress(OSError):
            os.setpgid(pid, pid)
        self.children[pid] = id
        return pid

    def signal(self, pid: int, number: int) -> None:
        """Send SIGTERM to a child, or any other signal to its whole process group."""
        if pid not in self.children:
            raise ProcessLookupError(f"process {pid} is gone")
        if number == signal.SIGTERM:
            os.kill(pid, number)
        else:
            os.killpg(pid, number)

    def register_cleanup(self, folder: str) -> None:
        """Remove `folder` if the harness dies without cleaning up."""
        self.folders.add(folder)

    # -- the loop ----------------------------------------------------------------------------------

    def _handle_calls(self) -> bool:
        """Carry out the calls that have arrived. Return False at the end of the stream."""
        try:
            data = os.read(self.control, 1 << 20)
        except ConnectionError:
            return False
        *lines, self.buffer = (self.buffer + data).split(b"\n")
        for line in lines:
            call = _CALL_DECODER.decode(line)
            try:
                method = getattr(self, call.method)
                reply = ForkReply(call.id, method(*call.args))
            except (OSError, ValueError) as error:
                reply = ForkReply(call.id, error=str(error))
            self.send(reply)
        return bool(data)

    def _reap(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.read(self.wakeup_read, 4096)
        for pid in list(self.children):
            exited_pid, wait_status = os.waitpid(pid, os.WNOHANG)
            if not exited_pid:
                continue
            with contextlib.suppress(OSError):  # kill processes that the service left behind
                os.killpg(pid, signal.SIGKILL)
            status = os.waitstatus_to_exitcode(wait_status)
            self.send(Exited(self.children.pop(pid), status, time.monotonic()))

    def send(self, message: ForkReply | Exited) -> None:
        """Send a message to the harness."""
        line = memoryview(msgspec.json.encode(message) + b"\n")
        # If the harness has exited, `run` notices that at the end of the stream.
        with contextlib.suppress(ConnectionError):
            while line:
                written = os.write(self.control, line)
                line = line[written:]


def _run_child(target: str, args: list[Any], log_fd: int, parent: int) -> NoReturn:
    """Run the service in this child process, and exit without returning to the fork server."""
    status = 1
    try:
        _leave_fork_server(log_fd, parent)
        entry_point = pkgutil.resolve_name(target)
        entry_point(*args)
        status = 0
    except SystemExit as request:
        if isinstance(request.code, int):
            status = request.code
        elif request.code is None:
            status = 0
    except BaseException:  # the child must never unwind into the fork server's loop
        traceback.print_exc()
    finally:
        with contextlib.suppress(OSError, ValueError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(status)


def _leave_fork_server(log_fd: int, parent: int) -> None:
    os.setpgid(0, 0)
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGCHLD, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_DFL)
    os.dup2(log_fd, 1)
    os.dup2(log_fd, 2)
    _close_inherited_fds()
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    if os.getppid() != parent:  # the parent died before the line above
        os._exit(1)


def _close_inherited_fds() -> None:
    folder = Path("/dev/fd")
    if not folder.is_dir():
        os.closerange(3, os.sysconf("SC_OPEN_MAX"))
        return
    for name in os.listdir(folder):  # noqa: PTH208 - the listing's own descriptor must be closed before the loop
        if int(name) > 2:
            with contextlib.suppress(OSError):
                os.close(int(name))


def main(control: int, parent: int, grace_s: float, programs: list[str]) -> None:
    """Import `programs`, then serve the harness at the other end of `control`."""
    raise_descriptor_limit()
    loop = ForkLoop(control, parent)
    try:
        for name in programs:
            importlib.import_module(name)
    except Exception as error:  # report any import error to the harness in one line
        loop.send(ForkReply(READY_ID, error=f"cannot import {name}: {error!r}"))
        return
    gc.collect()
    # Without this, a garbage collection in a child would copy the shared memory pages.
    gc.freeze()
    loop.send(ForkReply(READY_ID))
    try:
        loop.run()
    finally:
        loop.end(grace_s)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3]), sys.argv[4:])
