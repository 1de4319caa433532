"""The containers of the reference cluster, with their logs and control ports."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from pathlib import Path
from shutil import rmtree

from straybit.backends import BackendError
from straybit.backends.containers.containers import GRACE_S, KILL_TIMEOUT_S, Containers
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.followers import LogFollower
from straybit.backends.containers.guardian import ComposeCall, Guardian, Removal
from straybit.backends.containers.owner import RUN, this_owner
from straybit.backends.threads import Workers
from straybit.target import Exit
from straybit.targets.reference.control import Control, ControlError
from straybit.targets.reference.readiness import resume_restarted
from straybit_nodes.contained import BACK, FRONT, POD

LOG_FLUSH_TIMEOUT_S = 3.0
"""How long to wait for the last lines of all logs."""
RESTART_TIMEOUT_S = 20.0
"""Time limit for a restarted node to answer on its control port."""
MAX_CONCURRENT_STOPS = 8
PROXIES = (FRONT, BACK)


class ClusterContainers(Containers):
    """The containers of a new run, which `guardian` starts and removes.

    Thread-safe.
    `home` is the folder for compose.yaml and the logs;
    if `is_temporary` is true, the folder is removed with the containers.
    A container whose log has ended must exit within `gone_s`.
    """

    def __init__(
        self,
        engine: Engine,
        home: Path,
        guardian: Guardian,
        *,
        is_temporary: bool = False,
        gone_s: float = KILL_TIMEOUT_S,
    ) -> None:
        self.run = f"straybit-{secrets.token_hex(4)}"
        super().__init__(engine, f"{RUN}={self.run}", harness=(*PROXIES, POD))
        self.home = home
        self.controls: dict[str, Control] = {}
        """The control ports of the nodes."""
        self._guardian = guardian
        self._is_temporary = is_temporary
        self._gone_s = gone_s
        self._followers: dict[str, LogFollower] = {}

    def up(self, text: str, variables: Mapping[str, str]) -> None:
        """Start the services of a compose file with this text. Raises EngineError and OSError."""
        file = self.home / "compose.yaml"
        file.write_text(text)
        env = {**variables, "STRAYBIT_RUN": self.run, "STRAYBIT_OWNER": this_owner()}
        options = ("-p", self.run, f"--file={file}")
        up = ComposeCall(("up", "--detach", "--no-build"), env, options=options)
        self._guardian.do(up, undo=[Removal(self.run)])
        self.find()

    def port(self, name: str, inner: int) -> int:
        """See Containers.port. One container publishes the ports of all, also during restarts."""
        return super().port(POD, inner)

    def follow(self, on_exit: Callable[[Exit], None]) -> None:
        """Write every container's output to the log folder, and follow the engine's events."""
        self.on_exit = on_exit
        self.watch()
        for name, container_id in self._containers.items():
            if name == POD:  # it has no output
                continue
            self._followers[name] = LogFollower(self._engine, container_id, *self._log_files(name))
            self._follow_log(name)

    def _log_files(self, name: str) -> tuple[Path, Path]:
        """Return the files for a container's structured log, and for its other output."""
        logs = self.home / "logs"
        if name in PROXIES:
            return logs / f"{name}.log", logs / f"{name}.log"
        return logs / f"{name}.ndjson", logs / f"{name}.err"

    def _follow_log(self, name: str) -> None:
        """Follow a node's log, which is the only record of the messages that the node rejected.

        If the log ends while the node is still running, trials can no longer be judged.
        """
        start_count = self.starts(name)

        def on_log_end(reason: str) -> None:
            if not self.wait_past(name, start_count, self._gone_s):
                self.lose(name, f"its log cannot be followed any more: {reason}")

        self._followers[name].follow(on_log_end)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services.start."""
        self._start_container(name)
        resume_restarted(self.controls[name], self, budget_s=RESTART_TIMEOUT_S)

    def _start_container(self, name: str) -> None:
        super().start(name)
        self._follow_log(name)

    def end(self) -> None:
        """See Services.end.

        Stops all traffic, then the containers, a few at a time, and waits for their logs.
        """
        self.closing()
        self._stop_traffic()
        names = [name for name in self._containers if self.ended(name) is None]
        errors: list[str] = []

        def stop(name: str) -> None:
            try:
                self._signal(name, "SIGTERM")
                if not self.wait([name], GRACE_S):
                    self.kill(name)
            except BackendError as error:
                errors.append(str(error))

        if self._events is not None and not self.lost:  # otherwise, `clean` stops the containers
            with closing(Workers(MAX_CONCURRENT_STOPS, "straybit-containers")) as workers:
                workers.each(stop, names)
        self._close_logs()
        if errors:
            raise BackendError("; ".join(errors[:3]))

    def _close_logs(self) -> None:
        deadline = time.monotonic() + LOG_FLUSH_TIMEOUT_S
        for follower in self._followers.values():
            follower.close(max(0.0, deadline - time.monotonic()))

    def _stop_traffic(self) -> bool:
        """Tell all nodes to stop at once, and return whether they have.

        Otherwise, the remaining nodes waste CPU time calling nodes that have already stopped.
        """

        def stop(control: Control) -> bool:
            with suppress(ControlError):
                control.stop()
                return True
            return False

        running = [control for name, control in self.controls.items() if self.running(name)]
        with closing(Workers(len(running) or 1, "straybit-containers")) as workers:
            return all(workers.each(stop, running))

    def clean(self, keep: bool) -> None:
        """See Services.clean.

        The data is always removed, because nobody can use the volume afterwards.
        """
        self.close()
        try:
            self._guardian.close()
        except EngineError as error:
            failure = BackendError(
                f"{error}; what is left of this run carries the label {RUN}={self.run}: "
                "`straybit sweep` removes it once the engine answers"
            )
            failure.left = f"containers of the run {self.run}"
            raise failure from None
        finally:
            self._release_home(keep)

    def _release_home(self, keep: bool) -> None:
        if self._is_temporary and not keep:
            rmtree(self.home, ignore_errors=True)
        self._is_temporary = False
