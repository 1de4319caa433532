"""The running services of a compose application: their logged errors and their data."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cache

from typing_extensions import override

from straybit.backends.containers.command_run import COMMAND_TIMEOUT_S
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.files import read_file
from straybit.backends.containers.route import PortRoute
from straybit.chaos.checkers.validity import describe_missing_logs
from straybit.chaos.history.visitor import VISITOR, names_visitor
from straybit.chaos.workload.values import without_workload
from straybit.engine.state.lines import BaselineLines
from straybit.quoting import gate
from straybit.quoting.complaints import MAX_BRIEF_LENGTH, SERVICE_LOGS, Complaint, cause_of_exit
from straybit.stores.facts import KnownStore
from straybit.stores.references import LoginSource
from straybit.stores.roles import store_in
from straybit.target import Exit
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.heartbeats import Heartbeats
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.programs import command_lines
from straybit.targets.compose.containers.proxies import ApplicationProxies
from straybit.targets.compose.containers.restarts import Restarts
from straybit.targets.compose.containers.routes import NodeRoutes
from straybit.targets.compose.containers.shells import ContainerShells, UserCommand
from straybit.targets.compose.containers.visitor import Visitor
from straybit.targets.compose.description.description import Description
from straybit_faults.flip import FlipIdError

MAX_LINES_AFTER_EXIT = 200
"""How many lines to read from the end of a log to find the last line before an exit."""
RESET_TIMEOUT_S = 300.0
"""The time limit of `reset`, which may build a whole database."""
START_TIMEOUT_S = 60.0


class ComposeServices(ComposeContainers):
    """Runs the user's commands in an application's running services, and reads their logs.

    It also has the application's description, and straybit's proxies on its links. For the
    arguments, see the base class. With `covers_replicas`, the `state` and `reset` commands run in
    every container of a service. Methods raise BackendError.
    """

    def __init__(
        self,
        application: ContainerGroup,
        description: Description,
        proxies: ApplicationProxies,
        say: Callable[[str], None],
        route: PortRoute,
        *,
        is_attached: bool = True,
        covers_replicas: bool = False,
    ) -> None:
        self.copy = application if isinstance(application, ApplicationCopy) else None
        """The application if it is a copy, and otherwise None.

        straybit may stop or damage anything in a copy without the user's permission.
        """
        super().__init__(
            application,
            route,
            clock=proxies.server.clock,
            say=say,
            may_restart=self.copy.model_with_profiles()["services"]
            if self.copy
            else description.may_restart,
            is_attached=is_attached,
        )
        self.description = description
        self._covers_replicas = covers_replicas
        self.proxies = proxies
        self.baseline_states: dict[str, BaselineLines] = {}
        """The output of each container's `state` command after a baseline run."""
        self.processes: dict[str, list[str]] = {}
        """The command lines in each container."""
        self.fragile: set[str] = set()
        """The callers of stores that need a restart after a closed connection."""
        self.stalled: set[str] = set()
        """The containers that have not worked since the last fault of their store."""
        self.shells = ContainerShells(application.engine, self, self.limits)
        self.heartbeats = Heartbeats()
        self.visitor: Visitor | None = None
        """The visitor's container. Only a copy has one, and only if no service has its name."""
        if self.copy and VISITOR not in application.model["services"]:
            self.visitor = Visitor(application.engine, self.copy.gate)
        self.variables: dict[str, str] = {}
        """The variables that `prepare` passes on to later commands."""
        self.restarts = Restarts(self, proxies, say)
        self.routes = NodeRoutes(
            self,
            lambda: proxy_image(application.engine, lambda _: None),
            gate=self.copy.gate if self.copy else "",
        )

    def close(self) -> None:
        """Close straybit's shells in the containers and its tunnels to them; stop watching them."""
        self.routes.close()
        self.shells.close()
        if self.visitor is not None:
            self.visitor.close()
        super().close()

    @override
    def published(self, service: str, port: int) -> tuple[str, int]:
        """Return the address on this machine of a container's TCP port.

        A sealed copy publishes nothing, so this process forwards the port.
        """
        if self.copy is None or service not in self.names:
            return super().published(service, port)
        return self.routes.lasting(service, port)

    def list_processes(self) -> None:
        """Read the command lines of each container's processes into `processes`.

        A node that is still starting may not show its server yet.
        """
        engine = self.application.engine
        self.processes = {name: command_lines(engine, self.details[name]) for name in self.names}

    def runs(self, service: str, program: str) -> bool:
        """Return whether any process of a service runs a program whose name matches a pattern."""
        names = (name for name in self.processes if service_of(name) == service)
        lines = (line for name in names for line in self.processes[name])
        return any(re.search(rf"\b(?:{program})\b", line) for line in lines)

    def known_store(self, name: str) -> KnownStore | None:
        """Return which known store, such as PostgreSQL, runs in a container, or None."""
        return store_in(self.processes.get(name, ()))

    @property
    def start_timeout_s(self) -> float:
        """The timeout in seconds for the application's services to become ready after a start."""
        stores = filter(None, map(self.known_store, self.names))
        return max([START_TIMEOUT_S, *(store.recovery_budget_s for store in stores)])

    def inspect_any(self, name: str) -> ContainerDetails:
        """Inspect a container by its name, even one that an update has only just added."""
        if name in self.names:
            return self.inspect(name)
        summary = self.application.by_name().get(name)
        if summary is None or (details := self.application.inspect(summary.id)) is None:
            raise EngineError(f"{name} is gone")
        return details

    def login_source(self, name: str) -> LoginSource:
        """Return a container's environment, command and files, to search for a store's login."""
        return self.login_source_in(self.details[name])

    def login_source_in(self, details: ContainerDetails) -> LoginSource:
        """Return a container's environment, command and files, to search for a store's login."""

        @cache
        def read_text(path: str) -> str:
            try:
                _, content = read_file(self.application.engine, details, path)
            except OSError:  # such as a folder
                return ""
            return content.decode(errors="replace")

        return LoginSource(details.config.environment, details.config.command, read_text)

    def revive(self, restart: Collection[str] = (), *, within_s: float = math.inf) -> None:
        """Unpause or start the containers that do not run, and restart the services in `restart`.

        `within_s` can shorten the wait for the health checks of the containers that it starts.
        """
        for name in self.names:
            if self.is_down_on_purpose(name) and self.ended(name) is None:
                self.unpause(name)
        exited = [name for name in self.names if self.ended(name) is not None]
        try:
            self.restarts.stop_and_start(exited, within_s=within_s)
        except FlipIdError as error:
            raise EngineError(
                f"After the exit of {', '.join(exited)}, "
                f"the containers in the same namespaces need a restart. {error}"
            ) from None
        self.restarts.restart_services(restart, "the test keeps failing")

    def restart_fragile(self, service: str) -> None:
        """Restart a service that has not reconnected to its store, if a restart is allowed.

        The service is also marked for another restart at the end of the run, when detaching the
        proxy closes its connections again.
        """
        self.fragile.add(service)
        self.restarts.restart_services([service], "it has not recovered from a closed connection")

    def kill_service(self, service: str) -> None:
        """Kill all running containers of a service. `revive` starts them again."""
        for name in self.replicas_of(service):
            if self.running(name):
                self.kill(name)

    # -- complaints --------------------------------------------------------------------------------

    def complaint_for(self, exit: Exit) -> Complaint:
        """Return a complaint that reports a container's exit, with its last log line.

        Raises EngineError if the exit was caused from outside, and not by the service itself.
        """
        if exit.host:
            raise EngineError(f"{exit.service}: {exit.host}. Try again.")
        line = self.last_line(exit)
        words = f"exited: {line}" if line else "exited"
        return Complaint(service_of(exit.service), words, is_exit=True)

    def last_line(self, exit: Exit) -> str:
        """Return the line of a container's log that explains its exit, with secrets masked."""
        if exit.service not in self.names:
            return ""
        with suppress(EngineError):
            lines = self.log(exit.service, tail=MAX_LINES_AFTER_EXIT)
            before_restart = [
                (at, line) for at, line in lines if self.clock.from_unix(at) <= exit.t
            ]
            return gate.mask(cause_of_exit(before_restart))[:MAX_BRIEF_LENGTH]
        return ""

    def require_logs(self, services: Collection[str], user: str) -> None:
        """Raise EngineError if Docker keeps no log for one of the given services.

        `user` names the feature that needs the logs, for the error message.
        """
        if missing := [name for name in self.without_log() if service_of(name) in services]:
            raise EngineError(describe_missing_logs(user, missing))

    def complaints(self) -> Iterator[Complaint]:
        """Yield the errors that the services have logged since the last call.

        The description's `notices` may give a service its own pattern for such lines.
        """
        for service, at, line in self.unread_logs.take(self.names):
            detector = SERVICE_LOGS.with_pattern(self.description.notices.get(service) or None)
            if complaint := detector.detect(line, service, at=at):
                yield complaint

    # -- data --------------------------------------------------------------------------------------

    def reset(self) -> None:
        """Run the user's `reset` commands, which prepare the services for each run of a test."""
        for name, command in self.by_container(self.description.reset).items():
            self.shell(name, command, key="reset")

    def print_state(self) -> dict[str, str]:
        """Run the user's `state` commands, and return the data that they print, by container."""
        return {name: self._print_state(name) for name in self.by_container(self.description.state)}

    def _print_state(self, name: str) -> str:
        return without_workload(self.shell(name, self.description.state[service_of(name)]))

    def by_container(self, commands: Mapping[str, str]) -> dict[str, str]:
        """Turn a mapping of services to the user's commands into one of containers to commands.

        A service's first container has the name of the service.
        """
        by_container: dict[str, str] = {}
        for service, command in commands.items():
            replicas = self.replicas_of(service) if self._covers_replicas else []
            by_container |= dict.fromkeys(replicas or [service], command)
        retired = self.leaving.difference(self.names)
        return {name: command for name, command in by_container.items() if name not in retired}

    def learn_state(self, before: Mapping[str, str], after: Mapping[str, str]) -> None:
        """Learn what the user's `state` commands normally print, from two runs without a fault.

        The result is stored in `baseline_states`, for comparison after a fault. Raises TargetError
        if the two outputs are inconsistent.
        """
        is_reset = bool(self.description.reset)
        self.baseline_states = {
            name: BaselineLines(before[name], after[name], is_reset=is_reset) for name in after
        }

    def read_state(self, name: str) -> Counter[str]:
        """Run the user's `state` command in a container, and count each distinct output line.

        The counts can be compared with those of the baseline runs.
        """
        return self.baseline_states[name].count(self._print_state(name))

    def shell(self, name: str, command: str, *, key: str = "state") -> str:
        """Run one of the description's commands in a container, and return its output.

        `key` names the command in the description, such as `state`.
        """
        timeout_s = RESET_TIMEOUT_S if key == "reset" else COMMAND_TIMEOUT_S
        return self.run(name, UserCommand(key, command, timeout_s))

    def is_visitor(self, name: str) -> bool:
        """Return whether a service name in the description refers to the visitor's container."""
        return names_visitor(name) and self.visitor is not None

    def in_services(self, commands: Mapping[str, str]) -> dict[str, str]:
        """Return the user's commands that run in a service's container, and not in the visitor."""
        return {name: text for name, text in commands.items() if not self.is_visitor(name)}

    def run(self, name: str, command: UserCommand) -> str:
        """Run a user's command in a container or as the visitor; see `ContainerShells.run`."""
        command = replace(command, variables={**self.variables, **command.variables})
        if self.visitor is not None and names_visitor(name):
            return self.visitor.run(command)
        return self.shells.run(name, command)
