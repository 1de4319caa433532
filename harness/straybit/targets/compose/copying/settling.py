"""Wait until each container of a copy either works or has failed."""

from __future__ import annotations

from collections.abc import Collection

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.containers.group import READY_S
from straybit.targets.compose.copying.project import CopyProject
from straybit.targets.compose.description.links import ports_of

STEADY_S = 1.5
"""How long a container without a `healthcheck` must run to count as working."""
PID_CHECK_S = 10.0
"""How long a container with a pid file may take to check that file, unless it listens before."""
CRASH_LOOP_S = 20.0
"""How long a container may keep exiting while all the others work."""
POLL_S = 0.2


class Settling:
    """Starts a copy, and waits until each of its containers works or has failed.

    Only an exit of a service that `must_run` is a failure. Methods raise EngineError.
    """

    def __init__(
        self, project: CopyProject, *, must_run: Collection[str], with_pid_files: Collection[str]
    ) -> None:
        self._project = project
        self._must_run = must_run
        self._with_pid_files = with_pid_files
        self._first_seen: dict[tuple[str, str], float] = {}
        self._containers: dict[str, ContainerDetails] = {}
        self._others_ready_at = 0.0
        self.error = ""
        """Why `docker compose up` has failed, if it has."""

    def start(self) -> dict[str, ContainerDetails]:
        """Start the copy, and return the containers that have failed.

        A container that exits is started once more. Copied files look to a store like those after a
        crash, and it may have been recovering from that.
        """
        failed = self._start(self._project.wanted)
        exited = {service_of(name) for name, one in failed.items() if not one.state.running}
        if exited and self._project.has_data and not self.error:
            failed = self._start(exited)
        return failed

    def _start(self, services: Collection[str]) -> dict[str, ContainerDetails]:
        try:
            self._project.start(services)
        except EngineError as error:
            self.error = error.reason or str(error)
            self._containers = self._project.containers()
            return {name: one for name, one in self._containers.items() if _has_failed(one)}
        self._others_ready_at = LIVE.now()
        LIVE.wait_until(self._is_decided, READY_S, every_s=POLL_S)
        return {name: one for name, one in self._containers.items() if not self._works(name, one)}

    def _is_decided(self) -> bool:
        self._containers = self._project.containers()
        undecided = [
            one
            for name, one in self._containers.items()
            if one.state.running and not (self._works(name, one) or _is_unhealthy(one))
        ]
        if not all(one.restart_count for one in undecided):
            self._others_ready_at = LIVE.now()
        return not undecided or LIVE.now() > self._others_ready_at + CRASH_LOOP_S

    def _works(self, name: str, container: ContainerDetails) -> bool:
        state, service = container.state, service_of(name)
        if not state.running or state.restarting:
            return service not in self._must_run
        if state.health.status or service not in self._must_run:
            return state.health.status in ("", "healthy")
        age_s = LIVE.now() - self._first_seen.setdefault((name, state.started_at), LIVE.now())
        if service in self._with_pid_files and age_s < PID_CHECK_S:
            return self._is_listening(service, container)
        return age_s >= STEADY_S

    def _is_listening(self, service: str, container: ContainerDetails) -> bool:
        gate = self._project.gate
        exposed = [one.removesuffix("/tcp") for one in container.config.exposed_ports]
        settings = self._project.application.model["services"][service]
        ports = ports_of(settings, [int(port) for port in exposed if port.isdigit()])
        return any(gate and gate.is_listening(address, ports) for address in container.addresses)


def _is_unhealthy(container: ContainerDetails) -> bool:
    state = container.state
    return not state.restarting and state.health.status == "unhealthy"


def _has_failed(container: ContainerDetails) -> bool:
    state = container.state
    return bool(state.exit_code or state.restarting) or _is_unhealthy(container)
