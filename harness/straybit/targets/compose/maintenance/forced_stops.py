"""Say why the clean stop of a container has ended in a kill. This module does no I/O."""

from __future__ import annotations

import signal
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.causes import stops
from straybit.causes.records import Cause
from straybit.chaos.examiner import Examiner
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.first_process import FirstProcess
from straybit.targets.compose.containers.succession import signal_number


@dataclass(frozen=True, kw_only=True)
class Stop(Examiner):
    """A record of a node's graceful stop: it got the signal `sent`, and exited with `status`."""

    node: str
    sent: str
    grace_s: int
    status: int
    first: FirstProcess | None

    @classmethod
    def of(cls, containers: ComposeContainers, name: str, node: str) -> Stop:
        """Return a record of how a container that was just asked to stop has exited."""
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
        """Return advice for the user if a server was killed during its graceful stop, or ""."""
        diagnosis = self.diagnose()
        advice = "Check its `stop_signal` and `stop_grace_period`"
        if diagnosis and diagnosis.remedy:
            advice = f"{diagnosis.evidence} To prevent it, {diagnosis.remedy.text.rstrip('.')}"
        if not self._has_timed_out:
            return advice if diagnosis else ""
        return (
            f"{self.node} had to be killed: it was still running {self.grace_s} s after "
            f"{self.sent}. {advice}"
        )

    def diagnose(self) -> Cause | None:
        """Return why a container's stop signal never reached its server, or None if it did."""
        first, node, number = self.first, self.node, signal_number(self.sent)
        if first is None or number is None:
            return None
        service = service_of(node)
        has_died_at_once = self.status == -number and not first.handles(number)
        if (server := first.server_of_shell) and (self._has_timed_out or has_died_at_once):
            return stops.signal_not_passed_on(
                service,
                node,
                signal=self.sent,
                shell=first.program,
                server=server,
                is_behind_init=first.is_behind_init,
            )
        if self._has_timed_out and not (first.is_behind_init or first.handles(number)):
            return stops.signal_not_handled(service, node, signal=self.sent, program=first.program)
        return None
