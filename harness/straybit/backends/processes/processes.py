"""The processes of one system, as children of the fork server."""

from __future__ import annotations

import contextlib
import shutil
import signal
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from straybit.backends import BackendError, StillRunningError, clean_up_on_error
from straybit.backends.exit_tracker import ExitTracker
from straybit.backends.folders import cluster_folder, data_folder
from straybit.backends.processes.fork_server import ForkServer, ForkServerError
from straybit.backends.services import PROXY

HOST = "127.0.0.1"
GRACE_S = 2.0
"""Grace period between SIGTERM and SIGKILL."""
KILL_TIMEOUT_S = 5.0
"""How long to wait for a process to exit after SIGKILL. Only a hung disk delays the exit."""


class _Program(NamedTuple):
    """How to start a service again: the arguments of `Processes.fork`."""

    target: str
    args: tuple[object, ...]
    wait_until_ready: Callable[[], None]


class Processes(ExitTracker):
    """Controls the services of one system, as `Services` describes. Thread-safe.

    `home` is the folder of the system, by default a temporary one, with its logs in `logs`.
    `data` is the folder for the services' data, and `ports` lists the reserved ports.
    If `keep` is true, the folders are kept even if the harness dies. Raises BackendError.
    To stop a service, send SIGTERM, then SIGKILL after `grace_s` seconds.
    The service must then exit within `gone_s` seconds.
    """

    def __init__(
        self,
        fork_server: ForkServer,
        folder: Path | None,
        *,
        ports: int = 0,
        keep: bool = False,
        grace_s: float = GRACE_S,
        gone_s: float = KILL_TIMEOUT_S,
    ) -> None:
        super().__init__(harness=[PROXY])
        self._fork_server = fork_server
        self._keep = keep
        self._grace_s = grace_s
        self._gone_s = gone_s
        self._pids: dict[str, int] = {}
        self._services: dict[int, str] = {}  # by process id, including exited processes
        self._stop_signals: dict[str, signal.Signals] = {}
        self._programs: dict[str, _Program] = {}
        self._temporary: list[Path] = []
        self.ports: list[int] = []
        with clean_up_on_error(lambda: self.clean(keep=False)):
            self.home = cluster_folder(folder, self._register_cleanup)
            self.logs = self.home / "logs"
            self.data = data_folder(self.home, self._register_cleanup, keep=keep)
            self.ports = fork_server.reserve(ports)

    def fork(
        self, name: str, target: str, *args: object, ready: Callable[[], None] = lambda: None
    ) -> None:
        """Start `target` (`module:function`) as the service `name`, without waiting for it.

        `ready` is called after each restart, and must return when the service works.
        """
        self._programs[name] = _Program(target, args, ready)
        self._fork(name)

    def last_output(self, name: str) -> str:
        """Return the last lines of a service's streams and log, for an error message."""
        lines = [*_tail(self.logs / f"{name}.err", 3), *_tail(self.logs / f"{name}.ndjson", 3)]
        return "\n".join(f"  {line}" for line in lines) or "  (it wrote nothing)"

    def kill(self, *names: str) -> None:
        """See Services.kill."""
        for name in names:
            self.expect_exit(name)
        for name in names:
            self._signal(name, signal.SIGKILL)
        for name in names:
            if not self.wait([name], self._gone_s):
                raise StillRunningError(f"{name} did not exit within {self._gone_s:g} s of SIGKILL")

    def pause(self, *names: str) -> None:
        """See Services.pause."""
        for name in names:
            self.set_paused(name, True)
            self._signal(name, signal.SIGSTOP)

    def unpause(self, name: str) -> None:
        """See Services.unpause."""
        self._signal(name, signal.SIGCONT)
        self.set_paused(name, False)

    def terminate(self, name: str) -> None:
        """See Services.terminate."""
        self._request_stop(name)
        if not self.wait([name], self._grace_s):
            self.kill(name)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services.start."""
        if self.ended(name) is None:
            raise BackendError(f"{name} is still running; stop it first")
        self._fork(name)
        self._programs[name].wait_until_ready()

    def pid(self, name: str) -> int:
        """See Services.pid."""
        return self._pids[name]

    def end(self) -> None:
        """See Services.end."""
        names = [name for name in self._pids if self.ended(name) is None]
        errors: list[BackendError] = []
        for name in names:
            self._request_stop(name)
        self.wait(names, self._grace_s)
        for name in names:
            try:
                self.kill(name)
            except BackendError as error:  # stop the others as well
                errors.append(error)
        if errors:
            raise BackendError("; ".join(map(str, errors)))

    def clean(self, keep: bool) -> None:
        """See Services.clean."""
        try:
            if not keep:
                for folder in self._temporary:
                    shutil.rmtree(folder, ignore_errors=True)
        finally:
            # A fork server that has exited holds no folders or ports.
            with contextlib.suppress(ForkServerError):
                self._fork_server.release(self.ports, self._temporary)
                self.ports = []

    def _register_cleanup(self, folder: Path) -> None:
        self._temporary.append(folder)
        if not self._keep:
            self._fork_server.register_cleanup(folder)

    def _fork(self, name: str) -> None:
        program = self._programs[name]
        self.starting(name)
        try:
            self._pids[name] = self._fork_server.fork(
                program.target,
                *program.args,
                errors=self.logs / f"{name}.err",
                on_exit=lambda exit: self.died(name, exit.status, exit.at),
            )
        except ForkServerError as error:
            self.expect_exit(name)
            self.died(name, 1, time.monotonic())
            raise BackendError(f"{name} could not be started: {error}") from None
        self._services[self._pids[name]] = name

    def _request_stop(self, name: str) -> None:
        self.expect_exit(name)
        self._signal(name, self._stop_signals.get(name, signal.SIGTERM))
        self._signal(name, signal.SIGCONT)

    def _signal(self, name: str, number: signal.Signals) -> None:
        """Send a signal, unless the process or the fork server has exited."""
        if self.ended(name) is None:
            with contextlib.suppress(ForkServerError):
                self._fork_server.signal(self._pids[name], number)


def _tail(path: Path, count: int) -> list[str]:
    try:
        return path.read_text(errors="replace").splitlines()[-count:]
    except OSError:
        return []
