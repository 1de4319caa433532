"""Say why the clean stop of a container has ended in a kill. This module does no I/O."""

from __future__ import annotations

import signal
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.records import Diagnosis
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.first_process import FirstProcess
from straybit.targets.compose.containers.succession import signal_number


@dataclass(frozen=True, kw_only=True)
class Stop:
    """A node that got the signal `sent`, and exited with a `status` as in `Exit`."""

    node: str
    sent: str
    grace_s: int
    status: int
    first: FirstProcess | None

    @classmethod
    def of(cls, containers: ComposeContainers, name: str, node: str) -> Stop:
        """Return that of a container which has just stopped."""
        exit = containers.ended(name)
        return cls(
            node=node,
            sent=str(containers.details[name].config.stop_signal or "SIGTERM"),
            grace_s=containers.grace_of(name),
            status=exit.status if exit else 0,
            first=containers.first_processes.get(name),
        )

    @property
    def _has_timed_out(self) -> bool:
        return self.status == -signal.SIGKILL and signal_number(self.sent) != signal.SIGKILL

    def describe(self) -> str:
        """Return a line if its server was killed, or else an empty string."""
        diagnosis = self.diagnose()
        advice = "Check its `stop_signal` and `stop_grace_period`"
        if diagnosis is not None:
            advice = f"{diagnosis.cause} To prevent it, {diagnosis.remedy.rstrip('.')}"
        if not self._has_timed_out:
            return advice if diagnosis else ""
        return (
            f"{self.node} had to be killed: it was still running {self.grace_s} s after "
            f"{self.sent}. {advice}"
        )

    def diagnose(self) -> Diagnosis | None:
        """Return why the server has never got the signal, if that is so."""
        first, node, number = self.first, self.node, signal_number(self.sent)
        if first is None or number is None:
            return None
        about = (service_of(node),)
        has_died_at_once = self.status == -number and not first.handles(number)
        if (server := first.server_of_shell) and (self._has_timed_out or has_died_at_once):
            role = "the main process" if first.is_behind_init else "PID 1"
            return Diagnosis(
                f"In {node}, the shell `{first.program}` is {role}, and does not pass {self.sent} "
                f"on to `{server}`, so every stop kills that.",
                f"start `{server}` with `exec` in that script or command.",
                about,
            )
        if self._has_timed_out and not (first.is_behind_init or first.handles(number)):
            return Diagnosis(
                f"In {node}, `{first.program}` is PID 1 and has no handler for {self.sent}, "
                "so it never gets that signal.",
                f"let it handle {self.sent}, or give {service_of(node)} `init: true`.",
                about,
            )
        return None
