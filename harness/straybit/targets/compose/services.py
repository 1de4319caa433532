"""The running services of a compose application: their health, logged errors and data."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import Containers, service_of
from straybit.backends.containers.engine import EngineError
from straybit.quoting import gate
from straybit.quoting.complaints import MAX_BRIEF_LENGTH, SERVICE_LOGS, Complaint
from straybit.state.lines import BaselineLines
from straybit.target import Exit
from straybit.targets.compose.group import READY_S, ContainerGroup, Summary, container_name
from straybit.targets.compose.hints import Hints
from straybit.targets.compose.proxies import ApplicationProxies

MAX_LINES_AFTER_EXIT = 200
"""How many lines to read from the end of a log to find the last line before an exit."""


class ComposeServices(Containers):
    """The containers of an application that is behind proxies. Methods raise BackendError.

    `names` lists the containers under test. It excludes finished jobs.
    `say` announces restarts that the user has not asked for.
    """

    def __init__(
        self,
        application: ContainerGroup,
        hints: Hints,
        proxies: ApplicationProxies,
        say: Callable[[str], None],
    ) -> None:
        super().__init__(application.engine, application.label)
        self.application = application
        self.hints = hints
        self.proxies = proxies
        self.baseline_states: dict[str, BaselineLines] = {}
        """The output of each service's `state` command after a baseline run."""
        self._say = say
        self._signalled: set[str] = set()
        self.find()
        self.watch()
        self.names = list(self._containers)
        for name in self.names:
            self._learn_secrets(name)
        self.forget_finished()
        self.forget_past()

    def _list(self) -> Mapping[str, Summary]:
        summaries = self.application.by_name()
        self._engine_names = {name: container_name(summary) for name, summary in summaries.items()}
        return summaries

    def forget_past(self) -> None:
        """Ignore all exits and log lines so far."""
        self.forget_exits()
        self._read_until = {name: self._time_of_last_line(name) for name in self.names}

    def _learn_secrets(self, name: str) -> None:
        """Register the secrets in a container's environment, including those set by its image."""
        for assignment in self.inspect(name)["Config"]["Env"] or ():
            variable, _, value = assignment.partition("=")
            gate.learn(variable, value)

    # -- exits -------------------------------------------------------------------------------------

    def _handle_event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "kill":
            self._signalled.add(name)
        elif kind == "start":
            self._signalled.discard(name)
        super()._handle_event(kind, name, attributes, t)

    def cause(self, name: str, status: int) -> str:
        """See ExitTracker.

        A failing service may exit with status 0, so any exit counts as a failure
        unless the Docker engine reported that the container was sent a signal.
        """
        if name in self._signalled:
            return "another program stopped it"
        return super().cause(name, status or 1)

    def forget_finished(self) -> None:
        """Ignore the containers that have exited before the first fault, such as a migration."""
        self.names = [name for name in self.names if self.ended(name) is None]

    def complaint_for(self, exit: Exit) -> Complaint:
        """Return an exit as a complaint. Raises EngineError if the machine caused it."""
        if exit.host:
            raise EngineError(f"{exit.service}: {exit.host}. Try again.")
        line = self.last_line(exit)
        words = f"exited: {line}" if line else "exited"
        return Complaint(service_of(exit.service), words, is_exit=True)

    def last_line(self, exit: Exit) -> str:
        """Return the last line that a container wrote before an exit, with secrets masked."""
        if exit.service not in self.names:
            return ""
        with suppress(EngineError):
            lines = self.log(exit.service, tail=MAX_LINES_AFTER_EXIT)
            # Skip lines logged after a restart. Logs use wall-clock time, so convert the exit time.
            exited_at = time.time() - (time.monotonic() - exit.t)
            for logged_at, line in reversed(lines):
                if line.strip() and logged_at <= exited_at:
                    return gate.mask(line.strip())[:MAX_BRIEF_LENGTH]
        return ""

    # -- restarts ----------------------------------------------------------------------------------

    def revive(self, restart: Collection[str] = ()) -> None:
        """Start the containers that have exited, and restart the services in `restart`."""
        self._restart([name for name in self.names if not self.running(name)])
        self.restart_services(restart, "the test keeps failing")

    def kill_service(self, service: str) -> None:
        """Kill the running containers of a service. `revive` starts them again."""
        for name in self._containers_of(service):
            if self.running(name):
                self.kill(name)

    def restart(self, names: Collection[str]) -> None:
        """Stop containers, start them again, and wait until they are healthy and have proxies."""
        self._restart(names)
        self.close_gaps()

    def restart_services(self, services: Collection[str], reason: str) -> None:
        """Restart those of the services that may be restarted, and say so first."""
        self._restart_permitted(services, reason)
        self.close_gaps()

    def close_gaps(self) -> bool:
        """Make sure that no connection bypasses the proxies. Return whether any had to end."""
        if not self.proxies.close_gaps():
            return False
        reason = "the kernel cannot close its connections"
        self._restart_permitted(self.proxies.bypassing_callers(), reason)
        return True

    def may_restart(self, service: str) -> bool:
        """Return whether a restart keeps a service's files, or the user has allowed their loss."""
        if service in self.hints.may_restart:
            return True
        details = map(self.inspect, self._containers_of(service))
        return not any(map(self.application.has_tmpfs, details))

    def restartable(self, services: Collection[str]) -> list[str]:
        """Return the containers of the services that may be restarted, callers after callees."""
        callers = [service for service in self.proxies.callers() if service in services]
        others = sorted(set(services).difference(callers))
        permitted = filter(self.may_restart, [*others, *callers])
        return [name for service in permitted for name in self._containers_of(service)]

    def engine_names(self, names: Iterable[str]) -> tuple[str, ...]:
        """Return the names that the engine has for these containers."""
        return tuple(self._engine_names[name] for name in names)

    def _containers_of(self, service: str) -> list[str]:
        return [name for name in self.names if service_of(name) == service]

    def _restart_permitted(self, services: Collection[str], reason: str) -> None:
        for name in self.restartable(services):
            self._say(f"Restarting {name}: {reason}.")
            self._restart([name])

    def _restart(self, names: Collection[str]) -> None:
        for name in names:
            self.terminate(name)
            self.start(name)

        def are_healthy() -> bool:
            return not any(self.trouble(name) for name in names if self.running(name))

        LIVE.wait_until(are_healthy, READY_S)

    # -- logs --------------------------------------------------------------------------------------

    def complaints(self) -> Iterator[Complaint]:
        """Yield the errors logged since the last call, using each service's `notices` pattern."""
        for name in self.names:
            service = service_of(name)
            detector = SERVICE_LOGS.with_pattern(self.hints.notices.get(service) or None)
            for at, line in self.log(name, after=self._read_until[name]):
                self._read_until[name] = max(at, self._read_until[name])
                complaint = detector.detect(line, service, at=at)
                if complaint is not None:
                    yield complaint

    def _time_of_last_line(self, name: str) -> float:
        return max((at for at, _ in self.log(name, tail=1)), default=0.0)

    # -- data --------------------------------------------------------------------------------------

    def reset(self) -> None:
        """Run the commands that prepare a run of the test."""
        for service, command in self.hints.reset.items():
            self.shell(service, command)

    def print_state(self) -> dict[str, str]:
        """Return the output of each `state` command."""
        commands = self.hints.state
        return {service: self.shell(service, command) for service, command in commands.items()}

    def learn_state(self, before: Mapping[str, str], after: Mapping[str, str]) -> None:
        """Set `baseline_states` from the output after two runs without a fault.

        Raises TargetError if the two outputs are inconsistent.
        """
        is_reset = bool(self.hints.reset)
        self.baseline_states = {
            name: BaselineLines(before[name], after[name], is_reset=is_reset) for name in after
        }

    def read_state(self, service: str) -> Counter[str]:
        """Run a service's `state` command, and count its lines in the same way as the baseline."""
        output = self.shell(service, self.hints.state[service])
        return self.baseline_states[service].count(output)

    def shell(self, service: str, command: str) -> str:
        """Run a command in a service and return its output."""
        try:
            return self.execute(service, ["sh", "-c", command])
        except EngineError as error:
            raise EngineError(gate.mask(str(error))) from None
