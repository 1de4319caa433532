"""Whether the containers of an application are healthy right now.

The engine's own verdict is as old as the interval of the `healthcheck`, by default 30 s, and
takes several failures to change. That is too slow to time a recovery, so the commands run here.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import Config
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.targets.compose.containers.heartbeats import HealthcheckRunner
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand

MAX_COMMANDS_AT_ONCE = 8
"""How many commands run at a time. The Docker SDK keeps ten connections to the engine."""
HEALTH_TIMEOUT_S = 10.0
"""The time limit of `healthy`, and of a `healthcheck` without a `timeout`."""


class ContainerHealth:
    """Checks whether each container of an application is healthy now.

    It uses the description's `healthy` command, the store's driver, or Docker's `healthcheck`. For
    a container with a driver, `driver_probe` returns the function that says what is wrong.
    """

    def __init__(
        self,
        services: ComposeServices,
        driver_probe: Callable[[str], Callable[[], str] | None] = lambda _: None,
    ) -> None:
        self._services = services
        self._driver_probe = driver_probe
        self._first_names = services.names

    @property
    def _names(self) -> list[str]:
        """The names of the containers that are probed when straybit checks the health of all nodes.

        A container with a `healthy` command is included even if it has exited before the first
        test.
        """
        services = self._services
        names = dict.fromkeys([*self._first_names, *services.names, *services.description.healthy])
        return [name for name in names if self._counts(name)]

    def _counts(self, name: str) -> bool:
        """Return whether a container is probed when straybit checks the health of all nodes.

        Callers and the visitor are not. They are probed separately, after the stores.
        """
        services = self._services
        is_dependent = service_of(name) in services.description.callers or services.is_visitor(name)
        return not (is_dependent or name in services.leaving)

    def _driver_of(self, name: str) -> Callable[[], str] | None:
        has_own_command = service_of(name) in self._services.description.healthy
        return None if has_own_command else self._driver_probe(name)

    def absent(self) -> list[Problem]:
        """Return each container that is not running. Raises BackendError."""
        problems = []
        for name in self._services.names:
            status = self._services.status(name)
            if status != "running" and self._counts(name):
                problems.append(Problem.down(name, self._services.describe_status(name, status)))
        return problems

    def failures(self) -> list[Problem]:
        """Run the containers' health checks, and return a problem for each that fails or hangs."""
        calls = [partial(self.failure_of, name) for name in self._names if self.has_command(name)]
        results = LIVE.together(calls, at_once=MAX_COMMANDS_AT_ONCE)
        return [failure for failure in results if failure]

    def has_command(self, name: str) -> bool:
        """Return whether a container has a health check: `healthy`, a driver or a `healthcheck`."""
        return bool(self._driver_of(name) or self._command_of(name))

    def has_healthcheck(self, name: str) -> bool:
        """Return whether a container's health is judged by its Docker `healthcheck`.

        It is not if the description has a `healthy` command for it.
        """
        command = self._command_of(name)
        return command is not None and command.key == "healthcheck"

    def failure_of(self, name: str) -> Problem | None:
        """Run one container's health check, and return the problem if it fails, or else None."""
        services = self._services
        if name not in services.names and service_of(name) not in services.description.healthy:
            return None  # a job that has finished
        ask_driver = self._driver_of(name)
        if ask_driver and services.is_down_on_purpose(name):
            return Problem.down(name, "is not running")  # a paused one would let it time out
        if not (reason := ask_driver() if ask_driver else self._try(name, self._command_of(name))):
            return None
        if services.is_visitor(name):
            return Problem(ProblemKind.UNHEALTHY, reason, output=reason)
        if not services.running(name):
            return Problem.down(name, "is not running")
        output = "" if ask_driver else reason
        return Problem(ProblemKind.UNHEALTHY, f"{name} is unhealthy: {reason}", name, output=output)

    def own_failure_of(self, name: str) -> Problem | None:
        """Run a container's Docker `healthcheck`, and return the problem if it fails.

        This runs even if straybit normally uses another check for that container.
        """
        if reason := self._try(name, self._healthcheck_of(name)):
            return Problem(ProblemKind.UNHEALTHY, f"{name} is unhealthy: {reason}", name)
        return None

    def describe_failure(self, name: str) -> str:
        """Run a container's health check, and return a sentence on its failure, or ""."""
        return str(self.failure_of(name) or "")

    def _try(self, name: str, command: UserCommand | None) -> str:
        if command is None:
            return ""
        if command.key != "healthcheck":
            return self._run_once(name, command)
        services = self._services
        runner = HealthcheckRunner(
            run=partial(self._run_once, name, command),
            is_running=partial(services.running, name),
            patience_s=max(command.timeout_s, HEALTH_TIMEOUT_S),
        )
        was_healthy = services.details[name].state.health.status == "healthy"
        return services.heartbeats.check(service_of(name), runner, was_healthy=was_healthy)

    def _run_once(self, name: str, command: UserCommand) -> str:
        try:
            self._services.run(name, command)
        except BackendError as error:
            return str(error)
        return ""

    def _command_of(self, name: str) -> UserCommand | None:
        if script := self._services.description.healthy.get(service_of(name)):
            # A short `timeout` was chosen for another command, which may do much less.
            timeout_s = _timeout_of(self._config_of(name))
            return UserCommand("healthy", script, max(timeout_s, HEALTH_TIMEOUT_S))
        return self._healthcheck_of(name)

    def _config_of(self, name: str) -> Config:
        services = self._services
        return services.details[name].config if name in services.names else Config()

    def _healthcheck_of(self, name: str) -> UserCommand | None:
        config = self._config_of(name)
        timeout_s = _timeout_of(config)
        match config.healthcheck.test:
            case ["CMD", *words]:
                return UserCommand("healthcheck", words, timeout_s)
            case ["CMD-SHELL", line]:
                shell = config.shell or ("/bin/sh", "-c")
                return UserCommand("healthcheck", [*shell, line], timeout_s)
        return None


def _timeout_of(config: Config) -> float:
    return config.healthcheck.timeout_ns / 1e9 or HEALTH_TIMEOUT_S
