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
from straybit.quoting import gate
from straybit.targets.compose.services import ComposeServices

MAX_COMMANDS_AT_ONCE = 8
"""The Docker SDK keeps ten connections to the engine."""


class ContainerHealth:
    """Runs each container's `healthy` command, or else its `healthcheck`."""

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._commands: dict[str, Callable[[], object]] = {}
        # A node that is meant to be healthy counts even if it has exited before the first test.
        for name in dict.fromkeys([*services.names, *services.hints.healthy]):
            if command := self._find_command(name):
                self._commands[name] = command

    def absent(self) -> list[str]:
        """Return a line for each container that is not running. Raises BackendError."""
        lines = []
        for name in self._services.names:
            status = self._services.inspect(name)["State"]["Status"]
            if status != "running":
                lines.append(f"{name} is {status}")
        return lines

    def failures(self) -> list[str]:
        """Return a line for each command that fails."""
        calls = [partial(self._run, name) for name in self._commands]
        results = LIVE.together(calls, at_once=MAX_COMMANDS_AT_ONCE)
        return [failure for failure in results if failure]

    def _run(self, name: str) -> str:
        services = self._services
        if name not in services.names and service_of(name) not in services.hints.healthy:
            return ""  # a job that has finished
        try:
            self._commands[name]()
        except BackendError as error:
            if not services.running(name):
                return f"{name} is not running"
            return gate.mask(f"{name} is unhealthy: {error}").rstrip(": ")
        return ""

    def _find_command(self, name: str) -> Callable[[], object] | None:
        services = self._services
        if command := services.hints.healthy.get(service_of(name)):
            return partial(services.shell, name, command)
        healthcheck = services.inspect(name)["Config"].get("Healthcheck") or {}
        match healthcheck.get("Test"):
            case ["CMD", *words]:
                return partial(services.execute, name, words)
            case ["CMD-SHELL", line]:
                shell = services.inspect(name)["Config"].get("Shell") or ["/bin/sh", "-c"]
                return partial(services.execute, name, [*shell, line])
        return None
